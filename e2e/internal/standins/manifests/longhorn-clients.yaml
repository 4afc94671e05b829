{{- range .Volumes}}
{{- if not .Detached}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{.Name}}}
spec:
  selector: {matchLabels: {app: {{.Name}}}}
  template:
    metadata: {labels: {app: {{.Name}}}}
    spec:
      {{template "probed"}}
      {{with .PodNode}}nodeSelector: {kubernetes.io/hostname: {{.}}}{{end}}
{{- end}}
{{- end}}
