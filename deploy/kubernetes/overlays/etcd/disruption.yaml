# A drain evicts only one of the two pods at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: provision
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: provision}}
