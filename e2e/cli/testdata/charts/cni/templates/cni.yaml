apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {matchLabels: {app: cni}}
  template:
    metadata: {labels: {app: cni}}
    spec:
      hostNetwork: true
      containers: [{name: agent, image: example.com/cni}]
      volumes: [{name: config, hostPath: {path: /etc/cni/net.d}}]
---
apiVersion: example.com/v1
kind: Pool
metadata: {name: pods}
---
apiVersion: v1
kind: Secret
metadata: {name: cni}
stringData: {key: hunter2, drawn: {{ randAlphaNum 16 | quote }}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: pools.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Pool, plural: pools}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
