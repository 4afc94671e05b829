{{/* GetInstanceManagerLabels in types/types.go */}}
{{define "manager-labels" -}}
{longhorn.io/component: instance-manager, longhorn.io/node: {{.}}, longhorn.io/instance-manager-type: aio,
      longhorn.io/managed-by: longhorn-manager, longhorn.io/data-engine: v1}
{{- end}}
{{crd "longhorn.io" "v1beta2" "Setting" "Namespaced"}}
{{crd "longhorn.io" "v1beta2" "InstanceManager" "Namespaced"}}
{{crd "longhorn.io" "v1beta2" "Volume" "Namespaced"}}
{{crd "longhorn.io" "v1beta2" "Replica" "Namespaced"}}
{{crd "longhorn.io" "v1beta2" "Node" "Namespaced"}}
---
{apiVersion: longhorn.io/v1beta2, kind: Setting, metadata: {name: node-drain-policy}, value: {{.Policy}}, status: {applied: true}}
{{- range $node, $_ := .Managers}}
---
# CreateDefaultNode in datastore/longhorn.go
apiVersion: longhorn.io/v1beta2
kind: Node
metadata: {name: {{$node}}}
spec:
  name: {{$node}}
  allowScheduling: true
  tags: []
  disks: {default-disk: {path: /var/lib/longhorn/, diskType: filesystem, allowScheduling: true, tags: []}}
---
apiVersion: longhorn.io/v1beta2
kind: InstanceManager
metadata: {name: {{.Name}}, labels: {{template "manager-labels" $node}}}
spec: {nodeID: {{$node}}, type: aio, dataEngine: v1}
status: {currentState: {{.State}}, ownerID: {{$node}}}
{{- if .HasPod}}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{.Name}}
  labels: {{template "manager-labels" $node}}
  ownerReferences: [{apiVersion: longhorn.io/v1beta2, kind: InstanceManager, name: {{.Name}}, uid: OWNER_UID, controller: true}]
spec: {nodeName: {{$node}}, restartPolicy: Never, {{template "unprobed"}}}
{{- end}}
{{- if .HasBudget}}
---
# Longhorn gives it neither an owner nor labels.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{.Name}}}
spec: {minAvailable: 1, selector: {matchLabels: {{template "manager-labels" $node}}}}
{{- end}}
{{- end}}
{{- range $volume := .Volumes}}
---
apiVersion: longhorn.io/v1beta2
kind: Volume
metadata: {name: {{.Name}}, labels: {longhornvolume: {{.Name}}}}
spec: {numberOfReplicas: {{.Wanted}}, nodeID: "{{.AttachedTo}}", accessMode: rwo, dataEngine: v1, size: "1073741824"}
status:
  state: {{if .AttachedTo}}attached{{else}}detached{{end}}
  robustness: {{.Robustness}}
  currentNodeID: "{{.AttachedTo}}"
  kubernetesStatus:
    {namespace: longhorn-clients, pvcName: {{.Name}}, pvName: {{.Name}}, pvStatus: Bound,
     workloadsStatus: [{{with .Pod}}{podName: {{.}}, podStatus: Running, workloadType: ReplicaSet}{{end}}]}
{{- range $i := .Unscheduled}}
---
apiVersion: longhorn.io/v1beta2
kind: Replica
metadata: {name: {{$volume.Name}}-r-{{$i}}, labels: {longhornvolume: {{$volume.Name}}}}
spec: {volumeName: {{$volume.Name}}, nodeID: "", active: true, desireState: stopped, healthyAt: "", failedAt: ""}
status: {currentState: stopped}
{{- end}}
{{- range .Replicas}}
{{- $state := "stopped"}}{{if and $volume.AttachedTo (not .IsAway)}}{{$state = "running"}}{{end}}
---
# A failed replica keeps healthyAt. A rebuild clears both times (k8s/pkg/apis/longhorn/v1beta2/replica.go).
apiVersion: longhorn.io/v1beta2
kind: Replica
metadata:
  name: {{$volume.Name}}-r-{{.Node}}
  labels: {longhornvolume: {{$volume.Name}}, longhornnode: {{.Node}}}
  ownerReferences: [{apiVersion: longhorn.io/v1beta2, kind: Volume, name: {{$volume.Name}}, uid: OWNER_UID}]
spec:
  volumeName: {{$volume.Name}}
  nodeID: {{.Node}}
  active: true
  evictionRequested: {{eq .Node $volume.Leaving}}
  desireState: {{$state}}
  healthyAt: "{{if or .IsCurrent .IsAway}}{{.HealthyAt}}{{end}}"
  failedAt: "{{if .IsAway}}{{.FailedAt}}{{end}}"
  lastHealthyAt: "{{.HealthyAt}}"
  lastFailedAt: "{{.FailedAt}}"
status:
  currentState: {{$state}}
  instanceManagerName: "{{if eq $state "running"}}{{(index $.Managers .Node).Name}}{{end}}"
{{- end}}
{{- end}}
