# Choose a storage class that keeps the state if the pod or the node is lost. Without backup.s3, that
# volume also holds the etcd snapshots of each cluster. The cache holds Talos images, about 200 MB for
# each version and schematic.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: provision-state
spec:
  accessModes: [ReadWriteOncePod]
  resources: {requests: {storage: 20Gi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: provision-cache
spec:
  accessModes: [ReadWriteOncePod]
  resources: {requests: {storage: 20Gi}}
