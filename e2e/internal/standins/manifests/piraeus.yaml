{{define "of-linstor"}}ownerReferences: [{apiVersion: piraeus.io/v1, kind: LinstorCluster, name: linstorcluster, uid: OWNER_UID, controller: true}]{{end}}
{{define "linstor-labels" -}}
app.kubernetes.io/name: piraeus-datastore, app.kubernetes.io/instance: linstorcluster, app.kubernetes.io/component: {{.}}
{{- end}}
{{crd "piraeus.io" "v1" "LinstorCluster" "Cluster"}}
{{crd "piraeus.io" "v1" "LinstorSatellite" "Cluster"}}
---
apiVersion: piraeus.io/v1
kind: LinstorCluster
metadata: {name: linstorcluster}
spec: {}
status: {conditions: [{type: Applied, status: "True"}, {type: Available, status: "True"}, {type: Configured, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata:
  name: linstor-controller
  labels: &labels { {{- template "linstor-labels" "linstor-controller"}}}
  {{template "of-linstor"}}
spec: {selector: *labels, ports: [{name: api, port: 3370}]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: linstor-controller
  labels: &labels { {{- template "linstor-labels" "linstor-controller"}}}
  {{template "of-linstor"}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: *labels}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - {name: linstor-controller, image: "example.test/linstor:1", ports: [{containerPort: 3370}], readinessProbe: {tcpSocket: {port: 3370}}}
{{- range .}}
---
apiVersion: piraeus.io/v1
kind: LinstorSatellite
metadata: {name: {{.}}, {{template "of-linstor"}}}
spec: {clusterRef: {name: linstorcluster}}
---
# The operator makes a DaemonSet for each node (satellite/patches/common-node.yaml).
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: linstor-satellite.{{.}}
  labels: &labels { {{- template "linstor-labels" "linstor-satellite"}}, piraeus.io/linstor-satellite: {{.}}}
  ownerReferences: [{apiVersion: piraeus.io/v1, kind: LinstorSatellite, name: {{.}}, uid: OWNER_UID, controller: true}]
spec:
  selector: {matchLabels: *labels}
  template:
    metadata: {labels: *labels}
    spec:
      {{template "unprobed"}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [{{.}}]}]}]
{{- end}}
