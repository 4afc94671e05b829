# The Service is headless so that every controller is scraped, including the standby.
apiVersion: v1
kind: Service
metadata:
  name: provision
  labels: {app.kubernetes.io/name: provision, app.kubernetes.io/component: admin}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: provision}
  ports:
    - {name: admin, port: 9090, targetPort: admin, protocol: TCP}
