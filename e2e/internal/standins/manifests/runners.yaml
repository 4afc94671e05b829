{{define "runner-pod"}}
apiVersion: v1
kind: Pod
metadata:
  name: {{.}}
  labels: {actions-ephemeral-runner: "True"}
  ownerReferences: [{apiVersion: actions.github.com/v1alpha1, kind: EphemeralRunner, name: {{.}}, uid: OWNER_UID, controller: true}]
{{- end}}
{{crd "actions.github.com" "v1alpha1" "EphemeralRunner" "Namespaced"}}
{{- range .}}
{{- if .IsGitHub}}
---
apiVersion: actions.github.com/v1alpha1
kind: EphemeralRunner
metadata: {name: idle-{{.Node}}}
status: {phase: Running, ready: true}
---
{{- template "runner-pod" (print "idle-" .Node)}}
spec: {restartPolicy: Never, {{template "unprobed"}}}
{{- end}}
{{- if and .Pod .IsGitHub}}
---
apiVersion: actions.github.com/v1alpha1
kind: EphemeralRunner
metadata: {name: {{.Pod}}}
status: {phase: Running, ready: true, jobId: "{{.ID}}", jobRequestId: {{.ID}}, jobRepositoryName: example/app}
---
{{- template "runner-pod" .Pod}}
spec: {nodeName: {{.Node}}, restartPolicy: Never, {{template "unprobed"}}}
{{- else if .Pod}}
---
# GitLab's pod has no owner, and the runner deletes it when the job has ended.
apiVersion: v1
kind: Pod
metadata:
  name: {{.Pod}}
  labels: {job.runner.gitlab.com/pod: {{.Pod}}, project.runner.gitlab.com/id: "7", manager.runner.gitlab.com/name: runner}
  annotations: {job.runner.gitlab.com/id: "{{.ID}}", job.runner.gitlab.com/timeout: 1h0m0s, project.runner.gitlab.com/id: "7"}
spec: {nodeName: {{.Node}}, restartPolicy: Never, {{template "unprobed"}}}
{{- end}}
{{- end}}
