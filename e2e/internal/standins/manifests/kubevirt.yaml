{{crd "kubevirt.io" "v1" "KubeVirt" "Namespaced"}}
{{crd "kubevirt.io" "v1" "VirtualMachine" "Namespaced"}}
{{crd "kubevirt.io" "v1" "VirtualMachineInstance" "Namespaced"}}
{{crd "kubevirt.io" "v1" "VirtualMachineInstanceMigration" "Namespaced"}}
---
{apiVersion: kubevirt.io/v1, kind: KubeVirt, metadata: {name: kubevirt}, spec: {configuration: {}}, status: {phase: Deployed}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: virt-api-validator}
webhooks:
  - name: virt-launcher-eviction-interceptor.kubevirt.io
    admissionReviewVersions: [v1]
    sideEffects: NoneOnDryRun
    timeoutSeconds: 30
    clientConfig: {url: "{{.WebhookURL}}", caBundle: {{.WebhookCA}}}
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: vms}}
    rules: [{operations: ["*"], apiGroups: [""], apiVersions: [v1], resources: [pods/eviction]}]
{{- range $vm := .VMs}}
---
apiVersion: kubevirt.io/v1
kind: VirtualMachine
metadata: {name: {{.Name}}}
spec:
  runStrategy: {{if .Stopped}}Halted{{else}}Always{{end}}
  template: {spec: { {{- with .Strategy}}evictionStrategy: {{.}}{{end}}}}
status:
  {{- if .Stopped}}
  printableStatus: Stopped
  {{- else if and .Launcher .Launcher.Node}}
  printableStatus: {{if .Target}}Migrating{{else}}Running{{end}}
  ready: true
  {{- else}}
  printableStatus: {{if .Launcher}}Starting{{else}}CrashLoopBackOff{{end}}
  {{- end}}
{{- if .Launcher}}
---
apiVersion: kubevirt.io/v1
kind: VirtualMachineInstance
metadata:
  name: {{.Name}}
  ownerReferences: [{apiVersion: kubevirt.io/v1, kind: VirtualMachine, name: {{.Name}}, uid: OWNER_UID, controller: true}]
spec: { {{- with .Strategy}}evictionStrategy: {{.}}{{end}}}
status:
  {{- with .Launcher.Node}}
  phase: Running
  nodeName: {{.}}
  {{- if $vm.IsEvacuating}}
  evacuationNodeName: {{.}}
  {{- end}}
  {{- if and $vm.Target $vm.Target.Node}}
  migrationState: {sourceNode: {{.}}, targetNode: {{$vm.Target.Node}}}
  {{- end}}
  conditions:
    - {type: Ready, status: "True"}
    - {type: LiveMigratable, status: {{if $vm.CannotMigrate}}"False", reason: DisksNotLiveMigratable{{else}}"True"{{end}}}
  {{- else}}
  phase: Scheduling
  {{- end}}
{{- range .Pods}}
---
# services/template.go
apiVersion: v1
kind: Pod
metadata:
  name: {{.Name}}
  labels: {kubevirt.io: virt-launcher, kubevirt.io/created-by: OWNER_UID, vm.kubevirt.io/name: {{$vm.Name}}}
  annotations: {kubevirt.io/domain: {{$vm.Name}}}
  ownerReferences: [{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, name: {{$vm.Name}}, uid: OWNER_UID, controller: true}]
spec:
  {{- with .FirstNode}}
  nodeName: {{.}}
  {{- end}}
  restartPolicy: Never
  containers: [{name: compute, image: "example.test/virt-launcher:1", resources: {requests: {cpu: 1}}}]
{{- end}}
{{- range .ActivePods}}
{{- if and $vm.HasHotplugDisk .Node}}
---
apiVersion: v1
kind: Pod
metadata:
  name: hp-volume-{{.Suffix}}
  labels: {kubevirt.io: hotplug-disk}
  annotations: {kubevirt.io/owner-vmi-name: {{$vm.Name}}}
  ownerReferences: [{apiVersion: v1, kind: Pod, name: {{.Name}}, uid: OWNER_UID, controller: true}]
spec:
  {{template "unprobed"}}
  tolerations: [{key: node.kubernetes.io/unschedulable, operator: Exists, effect: NoSchedule}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Node}}]}]}]
{{- end}}
{{- end}}
{{- with .Target}}
---
apiVersion: kubevirt.io/v1
kind: VirtualMachineInstanceMigration
metadata: {name: kubevirt-evacuation-{{.Suffix}}}
spec: {vmiName: {{$vm.Name}}}
status: {phase: {{if .Node}}Running{{else}}Scheduling{{end}}}
{{- end}}
{{- end}}
{{- end}}
