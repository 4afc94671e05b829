# The database of database.go, as a Go template. It has the operator's defaults, so its replication is asynchronous.
apiVersion: v1
kind: Namespace
metadata:
  name: database
  labels: {pod-security.kubernetes.io/enforce: privileged, pod-security.kubernetes.io/warn: privileged}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: pg}
spec:
  instances: {{.Instances}}
  imageName: {{.Image}}
  affinity:
    tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  storage:
    size: 1Gi
    pvcTemplate: {accessModes: [ReadWriteOncePod]}
  bootstrap:
    initdb:
      postInitApplicationSQL:
      - CREATE TABLE {{.Table}} (id bigint PRIMARY KEY)
      - GRANT INSERT ON {{.Table}} TO app
