# The clients of the database, as a Go template. As in traffic.yaml, no drain evicts them, and they need no DNS.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {k8s-app: writer}}
  template:
    metadata: {labels: {k8s-app: writer}}
    spec:
      tolerations: [{operator: Exists}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{range .Clients}}{{.Name}}, {{end}}]}]
      containers:
      - name: writer
        image: {{.Image}}
        command: [app, commit, {{.Table}}]
        env:
        - {name: PGHOST, value: $(PG_RW_SERVICE_HOST)}
        - {name: PGUSER, value: app}
        - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: pg-app, key: password}}}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, hostPath: {path: {{.Folder}}, type: DirectoryOrCreate}}]
