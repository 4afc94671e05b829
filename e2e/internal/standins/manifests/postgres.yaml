{{define "of-postgres"}}ownerReferences: [{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: {{.}}, uid: OWNER_UID, controller: true}]{{end}}
{{crd "postgresql.cnpg.io" "v1" "Cluster" "Namespaced"}}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: {{.Name}}}
spec: {instances: {{len .Nodes}}, enablePDB: {{.EnablePDB}}}
status: {instances: {{len .Nodes}}, readyInstances: {{.Ready}}, currentPrimary: {{.Primary}}, targetPrimary: {{.Primary}}}
{{- range $instance, $node := .Nodes}}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{$instance}}
  labels:
    cnpg.io/cluster: {{$.Name}}
    cnpg.io/podRole: instance
    cnpg.io/instanceName: {{$instance}}
    cnpg.io/instanceRole: {{if eq $instance $.Primary}}primary{{else}}replica{{end}}
  {{template "of-postgres" $.Name}}
spec: {nodeSelector: {kubernetes.io/hostname: {{$node}}}, {{template "probed"}}}
{{- end}}
{{- if .EnablePDB}}
---
# pkg/specs/poddisruptionbudget.go
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{.Name}}-primary, labels: {cnpg.io/cluster: {{.Name}}}, {{template "of-postgres" .Name}}}
spec: {minAvailable: 1, selector: {matchLabels: {cnpg.io/cluster: {{.Name}}, cnpg.io/instanceRole: primary}}}
{{- if gt .MinReplicas 0}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{.Name}}, labels: {cnpg.io/cluster: {{.Name}}}, {{template "of-postgres" .Name}}}
spec: {minAvailable: {{.MinReplicas}}, selector: {matchLabels: {cnpg.io/cluster: {{.Name}}, cnpg.io/instanceRole: replica}}}
{{- end}}
{{- end}}
