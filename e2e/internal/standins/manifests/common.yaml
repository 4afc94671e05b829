{{/* The containers of a pod without a readiness probe, and of one with it. */}}
{{define "unprobed"}}containers: [{name: main, image: "example.test/main:1"}]{{end}}
{{define "probed"}}containers: [{name: main, image: "example.test/main:1", readinessProbe: {tcpSocket: {port: 80}}}]{{end}}

{{/* The fields of a pod that goes to one node whenever it can, even if its siblings are there. */}}
{{define "prefers" -}}
affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [
        {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [{{.}}]}]}}]}}
{{- end}}
