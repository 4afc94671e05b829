apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-controller}
spec:
  selector: {matchLabels: {app: csi-controller}}
  template: {metadata: {labels: {app: csi-controller}}, spec: { {{- template "probed"}}}}
{{- if .Clients}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: disks, name: disk}
  csi: {driver: disks.example.test, volumeHandle: disk}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: disk}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: "", volumeName: disk}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  replicas: {{.Clients}}
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      {{template "probed"}}
      {{template "prefers" .Node}}
      volumes: [{name: disk, persistentVolumeClaim: {claimName: disk}}]
{{- end}}
{{- if .HasLeftover}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: csi-leftover, finalizers: [external-attacher/disks-example-test]}
spec: {attacher: disks.example.test, nodeName: {{.Node}}, source: {persistentVolumeName: deleted}}
{{- end}}
