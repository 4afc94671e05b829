package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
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

// The codes. Their comments are the text of docs/reference/rollouts.md.
const (
	CodeHeld             Code = "held"                       // somebody holds the machine; the text says who, since when and why. If an unfinished upgrade has begun with the node, this blocks the run
	CodeUnreachable      Code = "unreachable"                // the node does not answer, or does not accept the talosconfig
	CodeMaintenance      Code = "in-maintenance"             // a machine without a config answers at the address, so it is no node of the cluster
	CodeWrongCluster     Code = "wrong-cluster"              // the node belongs to another cluster than the talosconfig
	CodeWrongMachine     Code = "wrong-machine"              // the machine at the address is not proven to be the node: its serial, UUID and MACs, or else its Talos node ID, belong to another node, to several nodes, or to none
	CodeAddressShared    Code = "address-shared"             // two nodes in the inventory have the same address
	CodeRoleUnknown      Code = "role-unknown"               // the node does not report whether it is a control plane
	CodeVersionUnknown   Code = "version-unknown"            // the node reports something that is no version of Talos
	CodeNotRunning       Code = "not-running"                // the stage of the node is not `running`, it is not ready, or a static pod of a control plane is not
	CodeDetailsUnknown   Code = "details-unknown"            // the node does not report its boot ID, or how it was installed
	CodeContainer        Code = "container"                  // the change needs a reboot, which Talos refuses in container mode
	CodePath             Code = "path"                       // the target is more than one minor version away; the text lists the stops
	CodePatchFirst       Code = "patch-first"                // the target belongs to the next minor version, and there is a newer patch of the current one
	CodePathUnknown      Code = "path-unknown"               // no release is known of a minor version between the node and the target
	CodeReleasesBuiltIn  Code = "releases-built-in"          // the Image Factory could not be asked, so the stops come from a list in the program; the text says how old the list is
	CodeReleasesKept     Code = "releases-kept"              // the Image Factory could not be asked, so the stops come from the last list that it returned; the text says how old the list is
	CodeDowngrade        Code = "downgrade"                  // the node runs a newer version than the target
	CodeIncompatible     Code = "talos-incompatible"         // the installer of a stop refuses to replace the version before it
	CodeKubernetes       Code = "kubernetes-unsupported"     // a stop does not support the current version of Kubernetes
	CodeKubernetesAPI    Code = "kubernetes-unreachable"     // the Kubernetes API does not answer, or no control plane returned a kubeconfig
	CodeKubernetesUnsure Code = "kubernetes-version-unknown" // the version of Kubernetes is unknown, for example with `--no-drain`
	CodeSchematic        Code = "schematic-unknown"          // neither the node nor the inventory names a schematic
	CodeSchematicChanges Code = "schematic-changes"          // the inventory names another schematic than the one that runs
	CodeSecureBootSwitch Code = "secure-boot-switch"         // the node booted with Secure Boot and the inventory says that it does not, or the reverse
	CodeSecureBootUnsure Code = "secure-boot-unknown"        // the node does not report whether it booted with Secure Boot
	CodeKernelArgs       Code = "kernel-args"                // the node is upgraded with the legacy API, because the lifecycle API drops `machine.install.extraKernelArgs`
	CodeKernelArgsDrop   Code = "kernel-args-dropped"        // `--api lifecycle` would drop `machine.install.extraKernelArgs` (siderolabs/talos#13967)
	CodeConfigRefused    Code = "config-refused"             // a stop (1.13.4 or newer) refuses the machine config of the node, which would then boot without a config
	CodeEtcdImage        Code = "etcd-image"                 // `cluster.etcd.image` names an etcd that a stop does not start: one before 3.6 on Talos 1.14 or newer, or one after 3.6 on older versions
	CodeEtcdDowngrade    Code = "etcd-downgrade"             // a stop would start an etcd that is older than the storage version of its data, and so cannot open it
	CodeEtcdUnreachable  Code = "etcd-unreachable"           // etcd does not report its members, or a member does not report its status
	CodeEtcdMembers      Code = "etcd-members"               // the members of etcd are not the control planes
	CodeEtcdTwo          Code = "etcd-two-members"           // etcd has two members, and stops when one of them reboots
	CodeEtcdLearner      Code = "etcd-learner"               // a member of etcd does not vote yet
	CodeEtcdAlarm        Code = "etcd-alarm"                 // etcd has raised the alarm NOSPACE or CORRUPT
	CodeEtcdErrors       Code = "etcd-errors"                // a member of etcd reports errors
	CodeEtcdNoLeader     Code = "etcd-no-leader"             // a member of etcd knows no leader
	CodeEtcdLeaders      Code = "etcd-leaders-differ"        // the members of etcd follow different leaders
	CodeEtcdLag          Code = "etcd-lag"                   // a member of etcd is more than 1000 entries behind
	CodeNotRegistered    Code = "node-not-registered"        // Kubernetes has no Node object for the node
	CodeNotReady         Code = "node-not-ready"             // the Node object of the node is not Ready
	CodeNodeDoubled      Code = "node-doubled"               // a second Node object has the address of the node
	CodeNodeForeign      Code = "node-foreign"               // Kubernetes has a node that is not in the inventory. It is not upgraded, and does not prevent the upgrade of others
	CodeCordoned         Code = "cordoned-by-others"         // somebody else cordoned the node
	CodeBudget           Code = "disruption-budget"          // a budget allows no eviction of some pods now; the text names them. Pods that no drain may evict, such as those without a controller, hold their node
	CodeServesAPI        Code = "serves-kubernetes-api"      // the program reaches the Kubernetes API at this node
	CodeSingleNode       Code = "single-node"                // the node is the only control plane
	CodeCanaryUnknown    Code = "canary-unknown"             // a canary is no node of the cluster, or would not be upgraded
	CodeCanaryHeld       Code = "canary-held"                // a canary has pods that no drain may evict
	CodeNetBoot          Code = "network-boot"               // `--method pxe` cannot boot the node from the network, or the node would lose its data
	CodeInstallUnapplied Code = "install-unapplied"          // the inventory changes a key of the machine config that only the installer reads, and the node does not have it yet
	CodeAccessExpires    Code = "talosconfig-expires"        // the client certificate of the talosconfig expires within 30 days; the text has the command that makes a new one
	CodeNoClientAuth     Code = "talosconfig-client-auth"    // the client certificate of the talosconfig lacks the key usage that a stop (1.12.4 or newer) requires; the text has the command that makes a new one
	CodeHealth           Code = "health"                     // the health check of Talos fails
	CodeCheckPassed      Code = "check-passed"               // a check of your own passes
	CodeCheckFailed      Code = "check-failed"               // a check of your own did not pass in time. In a plan this blocks nothing, because the upgrade waits for the check
	CodeHookFailed       Code = "hook-failed"                // a hook of your own failed
	CodeSnapshot         Code = "snapshot-failed"            // the snapshot of etcd failed, so no control plane is changed
	CodeUnfinished       Code = "upgrade-unfinished"         // a rollout of another kind or to another target is unfinished

	// These codes only appear in an upgrade of Kubernetes.
	CodeKubernetesPath      Code = "kubernetes-path"        // the target is more than one minor version of Kubernetes away; the text lists the stops
	CodeKubernetesDowngrade Code = "kubernetes-downgrade"   // a node runs a newer version of Kubernetes than the target
	CodeTalosUnsupported    Code = "talos-unsupported"      // the Talos of a node does not support the target version of Kubernetes
	CodeComponentsUnknown   Code = "components-unknown"     // a node does not report which version of Kubernetes it runs
	CodeComponentImage      Code = "component-image"        // a machine config names an image of Kubernetes whose tag is not just a version, for example one with a digest
	CodeKubeletSkew         Code = "kubelet-skew"           // a kubelet would be more than three minor versions older than the API server
	CodeControlPlaneLeftOut Code = "control-plane-left-out" // a control plane is excluded or held
	CodeObsolete            Code = "obsolete"               // a component has an argument that the target no longer knows, or somebody asks the API for a kind of objects that the target no longer has
	CodeObsoleteUnknown     Code = "obsolete-unknown"       // the API server does not report which old kinds of objects are in use
	CodeManifest            Code = "manifest"               // an object that Talos keeps in Kubernetes will be created, changed or deleted, or is left alone
	CodeVIPMoves            Code = "vip-moves"              // the node holds the VIP, and its kubelet is restarted to hand it over before its API server restarts

	// These codes only appear in a change of machine configs.
	CodeConfigUnknown   Code = "config-unknown"   // the machine config of the node cannot be read, or the inventory's cannot be made
	CodeConfigForbidden Code = "config-forbidden" // the new machine config has another role, other secrets, or switches the encryption of a system volume
	CodeConfigInvalid   Code = "config-invalid"   // validation finds an error in the new machine config, for the Talos that runs; or a new address cannot be tried
	CodeConfigWarning   Code = "config-warning"   // validation warns of something that the running machine config does not have
	CodeConfigUndone    Code = "config-undone"    // the node has undone the same machine config before
	CodeAddressTaken    Code = "address-taken"    // another node still has the address that the node would move to

	// These codes concern the trial of a machine config, and the repair of a node.
	CodeHoldsVIP    Code = "holds-vip"           // the node holds the VIP, so it is the last control plane unless it is a canary
	CodeAPIRestarts Code = "api-server-restarts" // the API server of the only control plane restarts
	CodeRepair      Code = "repair"              // a config has broken the node, so it gets the corrected one although the cluster is unhealthy
	CodeQuorum      Code = "etcd-quorum"         // a control plane is not repaired, because etcd may need its member for the quorum

	// These codes are about the breaking changes of machine configs.
	CodeConfigBreaking Code = "config-breaking"      // the new machine config changes something that the running cluster depends on, such as the endpoint or a subnet
	CodeEndpointDead   Code = "endpoint-unreachable" // the Kubernetes API does not answer at the endpoint in the new machine config

	// These codes say what a change of machine configs has left without an effect.
	CodePending          Code = "pending"           // nodes have a key of their machine config, but it has had no effect yet; the text says what it needs
	CodeManifestsSkipped Code = "manifests-skipped" // the rollout does not apply the manifests, so their changes stay pending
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
	CodeEtcdNoLeader: true, CodeEtcdLeaders: true, CodeEtcdLag: true, CodeQuorum: true,
	CodeConfigUnknown: true, CodeComponentsUnknown: true, CodeNotRegistered: true, CodeNotReady: true, CodeBudget: true, CodeCanaryHeld: true, CodeHealth: true,
}

// reasons explains every code, in the same order.
var reasons = map[Code]reason{
	CodeHeld:             {ScopeNode, "release it with `provision release NODE --cluster NAME` when the machine may be changed again"},
	CodeUnreachable:      {ScopeRun, "look at the machine's console and its network, or leave it out with --exclude"},
	CodeMaintenance:      {ScopeNode, "the machine has no config: install it with `provision install --cluster NAME`, or remove it from the inventory"},
	CodeWrongCluster:     {ScopeNode, "correct its address in the inventory, or use the talosconfig of its cluster"},
	CodeWrongMachine:     {ScopeRun, "correct ip, serial, uuid, mac or nodeID of the node in the inventory; `provision inventory list` shows which values identify each node"},
	CodeAddressShared:    {ScopeRun, "give each node its own address in the inventory; a virtual address belongs to no node (siderolabs/talos#11830)"},
	CodeRoleUnknown:      {ScopeRun, "run the command again; if that does not help, look at `talosctl get machinetypes` of the node"},
	CodeVersionUnknown:   {ScopeNode, "run the command again; if that does not help, look at `talosctl version` of the node"},
	CodeNotRunning:       {ScopeRun, "wait until `talosctl get machinestatus` shows the node as running and ready, and `talosctl get staticpodstatus` the static pods of a control plane"},
	CodeDetailsUnknown:   {ScopeNode, "run the command again; the talosconfig needs the role os:admin to read how the node was installed"},
	CodeContainer:        {ScopeRun, "restart the container with its runtime, such as `docker restart`, or leave it out with --exclude"},
	CodePath:             {ScopeRun, "take the stops one after the other, each with --to, or all of them with --stops"},
	CodePatchFirst:       {ScopeNote, "use --stops to install that patch first"},
	CodePathUnknown:      {ScopeRun, "name each stop yourself with --to; the Image Factory lists its versions under /versions"},
	CodeReleasesBuiltIn:  {ScopeNote, "compare the stops with the Image Factory's list under /versions; if that has newer ones, name each stop with --to"},
	CodeReleasesKept:     {ScopeNote, "there may be newer patches; to use them, let this host reach the Image Factory (assets.factory)"},
	CodeDowngrade:        {ScopeRun, "name a version that is not older than that of any node, or take the nodes back with --downgrade"},
	CodeIncompatible:     {ScopeRun, "upgrade to a version in between first"},
	CodeKubernetes:       {ScopeRun, "first upgrade Kubernetes with --kubernetes to a version that the target supports, or choose another target"},
	CodeKubernetesAPI:    {ScopeRun, "give a --kubeconfig that reaches the Kubernetes API, or use --no-drain to upgrade without evicting pods"},
	CodeKubernetesUnsure: {ScopeRun, "name the version with --running-kubernetes"},
	CodeSchematic:        {ScopeNode, "give the node a schematic or schematicID in the inventory; otherwise it would lose its extensions"},
	CodeSchematicChanges: {ScopeNote, "the inventory asks for it; remove schematic and schematicID there to keep the schematic that runs"},
	CodeSecureBootSwitch: {ScopeNode, "an upgrade cannot switch Secure Boot (siderolabs/talos#9245): correct secureBoot in the inventory, or reinstall the node"},
	CodeSecureBootUnsure: {ScopeNode, "run the command again; if that does not help, look at `talosctl get securitystate` of the node"},
	CodeKernelArgs:       {ScopeNote, "put the arguments into the schematic, because Talos will remove the legacy API"},
	CodeKernelArgsDrop:   {ScopeNode, "put the arguments into the schematic, or leave out --api"},
	CodeConfigRefused:    {ScopeNode, "before the upgrade, put the arguments into the schematic, or set grubUseUKICmdline: false in the machine config"},
	CodeEtcdImage:        {ScopeRun, "before the upgrade, remove cluster.etcd.image from the machine config or name an etcd 3.6 there, and wait until etcd runs it; to go back from 3.7, first run `talosctl etcd downgrade enable 3.6`"},
	CodeEtcdDowngrade:    {ScopeRun, "lower the storage version first with `talosctl etcd downgrade enable`; on the way to Talos 1.10, you can pin cluster.etcd.image instead"},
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
	CodeInstallUnapplied: {ScopeNote, "first run `provision config apply --cluster NAME`; otherwise the key waits for the upgrade after this one"},
	CodeAccessExpires:    {ScopeNote, "name the new talosconfig in the inventory"},
	CodeNoClientAuth:     {ScopeRun, "name the new talosconfig in the inventory; otherwise nobody could reach the upgraded nodes"},
	CodeHealth:           {ScopeRun, "run `talosctl health` to see more"},
	CodeCheckPassed:      {ScopeNote, "nothing; the check runs again before and after each node"},
	CodeCheckFailed:      {ScopeRun, "repair what the check reports, then run the upgrade again; the check is in upgrade.checks"},
	CodeHookFailed:       {ScopeRun, "run this step of upgrade.hooks by hand to see why it fails, then use --continue"},
	CodeSnapshot:         {ScopeRun, "look at the backup storage and at `talosctl etcd status`, then use --continue"},
	CodeUnfinished:       {ScopeRun, "continue it with `provision upgrade --continue`, or end it with --abandon"},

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
	CodeVIPMoves:            {ScopeNote, "nothing; its pods keep running, and clients of the VIP reconnect"},

	CodeConfigUnknown:   {ScopeRun, "correct what the reason names, or leave the node out with --exclude; the talosconfig needs the role os:admin"},
	CodeConfigForbidden: {ScopeRun, "correct the node's role, secretsBundle or patches; only --reinstall makes such a change"},
	CodeConfigInvalid:   {ScopeRun, "correct the config; if it needs a newer Talos, upgrade first"},
	CodeConfigWarning:   {ScopeNote, "`provision inventory validate` shows where it is set"},
	CodeConfigUndone:    {ScopeRun, "correct the patch; if the cause was elsewhere, use `provision config apply --retry`"},
	CodeAddressTaken:    {ScopeNode, "give the node a free address; it follows when the other node has moved"},
	CodeHoldsVIP:        {ScopeNote, "nothing; as a canary, choose another control plane"},
	CodeAPIRestarts:     {ScopeNote, "nothing; pods keep running"},
	CodeRepair:          {ScopeNote, "if the config is not the cause, leave the node out with --exclude"},
	CodeQuorum:          {ScopeRun, "bring the other members back first; `talosctl etcd status` shows them"},

	CodeConfigBreaking: {ScopeRun, "revert it, or accept it by name with `provision config apply --allow-breaking`; the daemon never makes such a change"},
	CodeEndpointDead:   {ScopeRun, "correct the endpoint, or first set up its DNS name, load balancer or VIP; a new VIP needs a rollout of its own"},

	CodePending:          {ScopeNote, "`provision config diff` shows it until then"},
	CodeManifestsSkipped: {ScopeNote, "apply them later with `provision config apply --cluster NAME --manifests apply`, on all control planes"},
}

// Find makes a finding. Its scope and hint follow from the code.
func Find(code Code, node, format string, args ...any) Finding {
	r := reasons[code]
	return Finding{Code: code, Blocks: r.blocks, Node: node, Text: fmt.Sprintf(format, args...), Hint: r.hint}
}

// in puts the names into the commands of a hint, so that they can be run as they stand.
func (f Finding) in(cluster string) Finding {
	f.Hint = strings.NewReplacer(" NODE ", " "+cmp.Or(f.Node, "NODE")+" ", "--cluster NAME", "--cluster "+cluster).Replace(f.Hint)
	return f
}

// nameHints does so for all findings of the plan.
func (p *Plan) nameHints(cluster string) {
	for i, f := range p.Findings {
		p.Findings[i] = f.in(cluster)
	}
	for _, n := range p.Nodes {
		for i, f := range n.Findings {
			n.Findings[i] = f.in(cluster)
		}
	}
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
