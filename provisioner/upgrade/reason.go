package upgrade

import (
	"fmt"
	"maps"
	"slices"
)

// Code names a reason not to upgrade. Codes are stable, so that programs can read them.
type Code string

// Scope says what a reason prevents.
type Scope string

// The scopes.
const (
	ScopeRun  Scope = "run"  // the whole run does not begin
	ScopeNode Scope = "node" // this node is held, and the others are upgraded
	ScopeNote Scope = "note" // nothing is prevented
)

// Finding is a reason that applies to a cluster or a node.
type Finding struct {
	Code   Code  `json:"code"`
	Blocks Scope `json:"blocks"`
	// Node names the node. It is empty if the finding concerns the whole cluster.
	Node string `json:"node,omitempty"`
	// Text is what was found, and Hint what a person can do.
	Text string `json:"text"`
	Hint string `json:"hint,omitempty"`
}

// String formats the finding for people.
func (f Finding) String() string {
	blocks := map[Scope]string{ScopeRun: "refused", ScopeNode: "held", ScopeNote: "note"}
	text := f.Text
	if f.Node != "" {
		text = f.Node + ": " + text
	}
	text = fmt.Sprintf("%s (%s): %s", blocks[f.Blocks], f.Code, text)
	if f.Hint != "" {
		text += "\n  -> " + f.Hint
	}
	return text
}

// The codes.
const (
	CodeHeld             Code = "held"
	CodeUnreachable      Code = "unreachable"
	CodeMaintenance      Code = "in-maintenance"
	CodeWrongCluster     Code = "wrong-cluster"
	CodeAddressShared    Code = "address-shared"
	CodeRoleUnknown      Code = "role-unknown"
	CodeVersionUnknown   Code = "version-unknown"
	CodeNotRunning       Code = "not-running"
	CodeDetailsUnknown   Code = "details-unknown"
	CodePath             Code = "path"
	CodePatchFirst       Code = "patch-first"
	CodePathUnknown      Code = "path-unknown"
	CodeReleasesBuiltIn  Code = "releases-built-in"
	CodeReleasesKept     Code = "releases-kept"
	CodeDowngrade        Code = "downgrade"
	CodeIncompatible     Code = "talos-incompatible"
	CodeKubernetes       Code = "kubernetes-unsupported"
	CodeKubernetesAPI    Code = "kubernetes-unreachable"
	CodeKubernetesUnsure Code = "kubernetes-version-unknown"
	CodeSchematic        Code = "schematic-unknown"
	CodeSchematicChanges Code = "schematic-changes"
	CodeSecureBootSwitch Code = "secure-boot-switch"
	CodeSecureBootUnsure Code = "secure-boot-unknown"
	CodeKernelArgs       Code = "kernel-args"
	CodeKernelArgsDrop   Code = "kernel-args-dropped"
	CodeConfigRefused    Code = "config-refused"
	CodeEtcdImage        Code = "etcd-image"
	CodeEtcdUnreachable  Code = "etcd-unreachable"
	CodeEtcdMembers      Code = "etcd-members"
	CodeEtcdTwo          Code = "etcd-two-members"
	CodeEtcdLearner      Code = "etcd-learner"
	CodeEtcdAlarm        Code = "etcd-alarm"
	CodeEtcdErrors       Code = "etcd-errors"
	CodeEtcdNoLeader     Code = "etcd-no-leader"
	CodeEtcdLeaders      Code = "etcd-leaders-differ"
	CodeEtcdLag          Code = "etcd-lag"
	CodeNotRegistered    Code = "node-not-registered"
	CodeNotReady         Code = "node-not-ready"
	CodeNodeDoubled      Code = "node-doubled"
	CodeNodeForeign      Code = "node-foreign"
	CodeCordoned         Code = "cordoned-by-others"
	CodeBudget           Code = "disruption-budget"
	CodeServesAPI        Code = "serves-kubernetes-api"
	CodeSingleNode       Code = "single-node"
	CodeCanaryUnknown    Code = "canary-unknown"
	CodeCanaryHeld       Code = "canary-held"
	CodeNetBoot          Code = "network-boot"
	CodeAccessExpires    Code = "talosconfig-expires"
	CodeNoClientAuth     Code = "talosconfig-client-auth"
	CodeHealth           Code = "health"
	CodeCheckPassed      Code = "check-passed"
	CodeCheckFailed      Code = "check-failed"
	CodeHookFailed       Code = "hook-failed"
	CodeSnapshot         Code = "snapshot-failed"

	// These codes only appear in an upgrade of Kubernetes.
	CodeKubernetesPath      Code = "kubernetes-path"
	CodeKubernetesDowngrade Code = "kubernetes-downgrade"
	CodeTalosUnsupported    Code = "talos-unsupported"
	CodeComponentsUnknown   Code = "components-unknown"
	CodeComponentImage      Code = "component-image"
	CodeKubeletSkew         Code = "kubelet-skew"
	CodeControlPlaneLeftOut Code = "control-plane-left-out"
	CodeObsolete            Code = "obsolete"
	CodeObsoleteUnknown     Code = "obsolete-unknown"
	CodeManifest            Code = "manifest"
)

// reason says what a code prevents, and what a person can do.
type reason struct {
	blocks Scope
	hint   string
}

// transient are the codes of conditions that may pass by themselves. A run waits for that, for a limited time.
var transient = map[Code]bool{
	CodeUnreachable: true, CodeRoleUnknown: true, CodeNotRunning: true, CodeKubernetesAPI: true,
	CodeEtcdUnreachable: true, CodeEtcdMembers: true, CodeEtcdLearner: true, CodeEtcdErrors: true,
	CodeEtcdNoLeader: true, CodeEtcdLeaders: true, CodeEtcdLag: true,
	CodeComponentsUnknown: true, CodeNotRegistered: true, CodeNotReady: true, CodeBudget: true, CodeCanaryHeld: true, CodeHealth: true,
}

// reasons explains every code, in the same order.
var reasons = map[Code]reason{
	CodeHeld:             {ScopeNode, "release it with `provision release NODE --cluster NAME` when the machine may be changed again"},
	CodeUnreachable:      {ScopeRun, "look at the machine's console and its network, or leave it out with --exclude"},
	CodeMaintenance:      {ScopeNode, "the machine has no config: install it with `provision --cluster NAME`, or remove it from the inventory"},
	CodeWrongCluster:     {ScopeNode, "correct its address in the inventory, or use the talosconfig of its cluster"},
	CodeAddressShared:    {ScopeRun, "give each node its own address in the inventory; a virtual address belongs to no node (siderolabs/talos#11830)"},
	CodeRoleUnknown:      {ScopeRun, "run the command again; if that does not help, look at `talosctl get machinetypes` of the node"},
	CodeVersionUnknown:   {ScopeNode, "run the command again; if that does not help, look at `talosctl version` of the node"},
	CodeNotRunning:       {ScopeRun, "wait until `talosctl get machinestatus` shows the node as running and ready"},
	CodeDetailsUnknown:   {ScopeNode, "run the command again; the talosconfig needs the role os:admin to read how the node was installed"},
	CodePath:             {ScopeRun, "take the stops one after the other, each with --to, or all of them with --stops"},
	CodePatchFirst:       {ScopeNote, "use --stops to install that patch first"},
	CodePathUnknown:      {ScopeRun, "name each stop yourself with --to; the Image Factory lists its versions under /versions"},
	CodeReleasesBuiltIn:  {ScopeNote, "compare the stops with the Image Factory's list under /versions; if that has newer ones, name each stop with --to"},
	CodeReleasesKept:     {ScopeNote, "there may be newer patches; to use them, let this host reach the Image Factory (assets.factory)"},
	CodeDowngrade:        {ScopeRun, "name a version that is not older than that of any node, or take the nodes back with --downgrade"},
	CodeIncompatible:     {ScopeRun, "upgrade to a version in between first"},
	CodeKubernetes:       {ScopeRun, "first upgrade Kubernetes with --kubernetes to a version that the target supports, or choose another target"},
	CodeKubernetesAPI:    {ScopeRun, "give a --kubeconfig that reaches the Kubernetes API, or use --no-drain to upgrade without evicting pods"},
	CodeKubernetesUnsure: {ScopeRun, "name the version with --kubernetes-version"},
	CodeSchematic:        {ScopeNode, "give the node a schematic or schematicID in the inventory; otherwise it would lose its extensions"},
	CodeSchematicChanges: {ScopeNote, "the inventory asks for it; remove schematicID there to keep the schematic that runs"},
	CodeSecureBootSwitch: {ScopeNode, "an upgrade cannot switch Secure Boot (siderolabs/talos#9245): correct secureBoot in the inventory, or reinstall the node"},
	CodeSecureBootUnsure: {ScopeNode, "run the command again; if that does not help, look at `talosctl get securitystate` of the node"},
	CodeKernelArgs:       {ScopeNote, "put the arguments into the schematic, because Talos will remove the legacy API"},
	CodeKernelArgsDrop:   {ScopeNode, "put the arguments into the schematic, or leave out --api"},
	CodeConfigRefused:    {ScopeNode, "before the upgrade, put the arguments into the schematic, or set grubUseUKICmdline: false in the machine config"},
	CodeEtcdImage:        {ScopeRun, "before the upgrade, remove cluster.etcd.image from the machine config or name an etcd 3.6 there, and wait until etcd runs it"},
	CodeEtcdUnreachable:  {ScopeRun, "wait until `talosctl etcd members` answers on a control plane"},
	CodeEtcdMembers:      {ScopeRun, "only the control planes may be members, and all of them must be: look at `talosctl etcd members`, and remove other members with `talosctl etcd remove-member`"},
	CodeEtcdTwo:          {ScopeRun, "two members cannot lose one: add a third control plane, or remove one with `talosctl etcd leave`"},
	CodeEtcdLearner:      {ScopeRun, "wait until the member is promoted; it does not vote yet"},
	CodeEtcdAlarm:        {ScopeRun, "look at `talosctl etcd alarm list`; against NOSPACE, run `talosctl etcd defrag`; against CORRUPT, remove the member and add it again"},
	CodeEtcdErrors:       {ScopeRun, "look at `talosctl etcd status` and the log of etcd"},
	CodeEtcdNoLeader:     {ScopeRun, "etcd has no quorum: look at the etcd logs of the control planes before anything else"},
	CodeEtcdLeaders:      {ScopeRun, "wait until the election ends; if the leaders still differ, look at the network between the control planes"},
	CodeEtcdLag:          {ScopeRun, "wait until the member has caught up; if it does not, look at its disk and its network"},
	CodeNotRegistered:    {ScopeRun, "look at the node's kubelet with `talosctl service kubelet`, or leave the node out with --exclude"},
	CodeNotReady:         {ScopeRun, "look at `kubectl describe node`, or leave the node out with --exclude"},
	CodeNodeDoubled:      {ScopeNote, "delete the old Node object with `kubectl delete node`; a changed host name leaves one behind (siderolabs/talos#10760)"},
	CodeNodeForeign:      {ScopeNote, "add it to the inventory if it should be upgraded too"},
	CodeCordoned:         {ScopeNote, "it stays cordoned, because this program only uncordons what it cordoned itself"},
	CodeBudget:           {ScopeNote, "nothing, if an operator lifts the budget after the cordon; otherwise let it allow a disruption, with more replicas or another minAvailable, or the drain will fail"},
	CodeServesAPI:        {ScopeNote, "to reach Kubernetes during its turn, give a --kubeconfig with an address that several control planes share"},
	CodeSingleNode:       {ScopeRun, "use --single-node to accept that etcd and the Kubernetes API are unavailable while it reboots"},
	CodeCanaryUnknown:    {ScopeRun, "with --canary, name nodes of this cluster that can be upgraded"},
	CodeCanaryHeld:       {ScopeRun, "delete these pods, or choose another canary"},
	CodeNetBoot:          {ScopeNode, "upgrade it by its disk, without --method pxe, or correct in the inventory what the reason names"},
	CodeAccessExpires:    {ScopeNote, "name the new talosconfig in the inventory"},
	CodeNoClientAuth:     {ScopeRun, "name the new talosconfig in the inventory; otherwise nobody could reach the upgraded nodes"},
	CodeHealth:           {ScopeRun, "run `talosctl health` to see more"},
	CodeCheckPassed:      {ScopeNote, "nothing; the check runs again before and after each node"},
	CodeCheckFailed:      {ScopeRun, "repair what the check reports, then run the upgrade again; the check is in upgrade.checks"},
	CodeHookFailed:       {ScopeRun, "run this step of upgrade.hooks by hand to see why it fails, then use --continue"},
	CodeSnapshot:         {ScopeRun, "look at the folder upgrade.snapshots and at `talosctl etcd status`, then use --continue"},

	CodeKubernetesPath:      {ScopeRun, "take the stops one after the other, each with --kubernetes, or all of them with --stops"},
	CodeKubernetesDowngrade: {ScopeRun, "name a version that is not older than that of any node; Kubernetes cannot be downgraded"},
	CodeTalosUnsupported:    {ScopeRun, "first upgrade Talos to a version that supports this Kubernetes, or choose another target"},
	CodeComponentsUnknown:   {ScopeRun, "run the command again; the talosconfig needs the role os:admin to read the images of Kubernetes"},
	CodeComponentImage:      {ScopeRun, "in the machine config, name the image by a tag that is only the version, such as v1.36.3, without a digest"},
	CodeKubeletSkew:         {ScopeRun, "first upgrade the kubelet of this node to a version that the API server supports"},
	CodeControlPlaneLeftOut: {ScopeRun, "leave out workers only; release a held control plane with `provision release NODE --cluster NAME`"},
	CodeObsolete:            {ScopeRun, "before the upgrade, remove it from the machine config, or move the objects to the newer kind"},
	CodeObsoleteUnknown:     {ScopeRun, "run the command again; the kubeconfig needs a user who may read the metrics of the API server"},
	CodeManifest:            {ScopeNote, "to delete nothing, use --manifests apply; to leave all these objects alone, use --manifests skip"},
}

// Find makes a finding. Its scope and hint follow from the code.
func Find(code Code, node, format string, args ...any) Finding {
	r := reasons[code]
	return Finding{Code: code, Blocks: r.blocks, Node: node, Text: fmt.Sprintf(format, args...), Hint: r.hint}
}

// blocking returns the findings of a scope.
func blocking(findings []Finding, scope Scope) []Finding {
	var found []Finding
	for _, f := range findings {
		if f.Blocks == scope {
			found = append(found, f)
		}
	}
	return found
}

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(reasons)) }
