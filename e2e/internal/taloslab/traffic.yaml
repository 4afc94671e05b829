# The applications of traffic.go, as a Go template.
{{define "pod"}}
      containers:
      - name: app
        image: {{.Image}}
        args: [serve, {{.StartDelay}}]
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
{{- end}}
apiVersion: v1
kind: Namespace
metadata:
  name: traffic
  labels: {pod-security.kubernetes.io/enforce: privileged, pod-security.kubernetes.io/warn: privileged}
{{range .Services}}
---
apiVersion: v1
kind: Service
metadata: {name: {{.}}}
spec:
  selector: {k8s-app: {{.}}}
  ports: [{port: 80, targetPort: 8080}]
{{end}}
{{range .Workers}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: {{.Name}}}
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: {{$.Folder}}, type: DirectoryOrCreate}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Name}}]}]}]
{{end}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {k8s-app: web}}
  template:
    metadata: {labels: {k8s-app: web}}
    spec:
      {{- template "pod" .}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: {{len .Workers}}
  serviceName: db
  podManagementPolicy: Parallel
  selector: {matchLabels: {k8s-app: db}}
  template:
    metadata: {labels: {k8s-app: db}}
    spec:
      {{- template "pod" .}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {k8s-app: agent}}
  template:
    metadata: {labels: {k8s-app: agent}}
    spec:
      {{- template "pod" .}}
---
# No drain evicts a DaemonSet, and its log on the host outlasts a boot.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client}
spec:
  selector: {matchLabels: {k8s-app: client}}
  template:
    metadata: {labels: {k8s-app: client}}
    spec:
      tolerations: [{operator: Exists}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{range .Clients}}{{.Name}}, {{end}}]}]
      containers:
      - name: client
        image: {{.Image}}
        args: [request{{range .Services}}, {{.}}{{end}}]
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, hostPath: {path: {{.Folder}}, type: DirectoryOrCreate}}]
