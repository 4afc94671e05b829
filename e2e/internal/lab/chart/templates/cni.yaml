apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}, namespace: {{ .Release.Namespace }}}
data:
  conflist: |
    {"cniVersion": "1.0.0", "name": "lab", "plugins": [
      {"type": "bridge", "ipam": {"type": "host-local", "subnet": "{{ .Values.subnet }}", "dataDir": "/run/cni-ipam"}}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: {{ .Release.Name }}, namespace: {{ .Release.Namespace }}}
spec:
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata: {labels: {app: {{ .Release.Name }}}}
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      tolerations: [{operator: Exists}]
      containers:
      - name: install
        image: {{ .Values.image }}
        command: [sh, -c, 'echo "$CONFLIST" >/host/10-lab.conflist && exec pause']
        env: [{name: CONFLIST, valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}, key: conflist}}}]
        volumeMounts: [{name: config, mountPath: /host}]
      volumes: [{name: config, hostPath: {path: /etc/cni/net.d}}]
