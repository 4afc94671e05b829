apiVersion: v1
kind: ConfigMap
metadata:
  name: cni
  annotations: {{ toJson .Values.annotations }}
data: {{ toJson .Values.config }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: cni, namespace: {{ .Release.Namespace }}}
spec:
  selector: {matchLabels: {app: cni}}
  template:
    metadata: {labels: {app: cni}}
    spec:
      hostNetwork: true
      containers:
      - name: hunter2
        image: example.com/cni
        env:
        {{- range $name, $value := .Values.config }}
        - {name: {{ $name }}, value: {{ quote $value }}}
        {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: setup, annotations: {helm.sh/hook: pre-install}}
