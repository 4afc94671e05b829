{{define "of-ceph"}}ownerReferences: [{apiVersion: ceph.rook.io/v1, kind: CephCluster, name: rook-ceph, uid: OWNER_UID, controller: true}]{{end}}
{{crd "ceph.rook.io" "v1" "CephCluster" "Namespaced"}}
---
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph}
spec:
  mon: {count: {{len .Hosts}}}
  disruptionManagement: {managePodBudgets: {{.ManagePodBudgets}}}
status:
  phase: Ready
  state: Created
  {{- if .Health}}
  ceph:
    health: {{.Health}}
    lastChecked: "{{.LastChecked}}"
    {{- if .Details}}
    details:
      {{- range $name, $message := .Details}}
      {{$name}}: {severity: HEALTH_WARN, message: "{{$message}}"}
      {{- end}}
    {{- end}}
  {{- end}}
{{- range $id, $_ := .Hosts}}
---
# cluster/osd/labels.go, and controller/spec.go
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-osd-{{$id}}
  labels: &labels
    app: rook-ceph-osd
    rook_cluster: rook-ceph
    ceph_daemon_type: osd
    ceph_daemon_id: "{{$id}}"
    osd: "{{$id}}"
    ceph-osd-id: "{{$id}}"
    failure-domain: {{.Node}}
    topology-location-host: {{.Node}}
  {{template "of-ceph"}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: *labels}
  template: {metadata: {labels: *labels}, spec: {nodeSelector: {kubernetes.io/hostname: {{.Node}}}, {{template "unprobed"}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-mon-{{.Monitor}}
  labels: &labels {app: rook-ceph-mon, rook_cluster: rook-ceph, ceph_daemon_type: mon, ceph_daemon_id: {{.Monitor}}, mon: {{.Monitor}}}
  {{template "of-ceph"}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: *labels}
  template: {metadata: {labels: *labels}, spec: {nodeSelector: {kubernetes.io/hostname: {{.Node}}}, {{template "unprobed"}}}}
{{- if lt $id 2}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-mgr-{{.Monitor}}
  labels: &labels {app: rook-ceph-mgr, rook_cluster: rook-ceph, ceph_daemon_type: mgr, ceph_daemon_id: {{.Monitor}}, mgr: {{.Monitor}}}
  {{template "of-ceph"}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: *labels}
  template: {metadata: {labels: *labels}, spec: { {{- template "unprobed"}}}}
{{- end}}
{{- if .HasCephPods}}
---
# cluster/nodedaemon/crash.go
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-crashcollector-{{.Node}}
  labels: &labels
    {app: rook-ceph-crashcollector, rook_cluster: rook-ceph, ceph_daemon_id: crash, crashcollector: crash,
     node_name: {{.Node}}, kubernetes.io/hostname: {{.Node}}}
  {{template "of-ceph"}}
spec:
  selector: {matchLabels: *labels}
  template: {metadata: {labels: *labels}, spec: {nodeSelector: {kubernetes.io/hostname: {{.Node}}}, {{template "unprobed"}}}}
---
# cluster/nodedaemon/exporter.go
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-exporter-{{.Node}}
  labels: &labels
    {app: rook-ceph-exporter, rook_cluster: rook-ceph, ceph_daemon_id: exporter, node_name: {{.Node}}, kubernetes.io/hostname: {{.Node}}}
  {{template "of-ceph"}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: *labels}
  template: {metadata: {labels: *labels}, spec: {nodeSelector: {kubernetes.io/hostname: {{.Node}}}, {{template "unprobed"}}}}
{{- end}}
{{- if and $.Draining (ne $.Draining .Node)}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rook-ceph-osd-host-{{.Node}}, {{template "of-ceph"}}}
spec: {maxUnavailable: 0, selector: {matchLabels: {topology-location-host: {{.Node}}}}}
{{- end}}
{{- end}}
{{- range .Forgotten}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rook-ceph-osd-host-{{.}}, {{template "of-ceph"}}}
spec: {maxUnavailable: 0, selector: {matchLabels: {topology-location-host: {{.}}}}}
{{- end}}
{{- if .ManagePodBudgets}}
---
# Rook gives this one no owner.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rook-ceph-mon-pdb}
spec: {maxUnavailable: {{.MonitorsAllowed}}, selector: {matchLabels: {app: rook-ceph-mon}}}
{{- if not .Draining}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rook-ceph-osd, {{template "of-ceph"}}}
spec: {maxUnavailable: 1, selector: {matchExpressions: [{key: app, operator: In, values: [rook-ceph-osd]}]}}
{{- end}}
{{- end}}
