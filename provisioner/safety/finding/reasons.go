package finding

import (
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// reason says what a code prevents, and what a person can do.
type reason struct {
	blocks Scope
	hint   advice.Hint
}

// reasons explains every code, in the same order.
var reasons = map[Code]reason{
	CodeHeld:              {ScopeNode, advice.Format("release it with %s when the machine may be changed again", advice.Release.OnNode())},
	CodeUnreachable:       {ScopeRun, advice.Text(kinds.UnreachableHint.String())},
	CodeMaintenance:       {ScopeNode, advice.Format("the machine has no config: install it with %s, or remove it from the inventory", advice.Install.OnCluster())},
	CodeWrongCluster:      {ScopeNode, advice.Format("fix its address in the inventory, or use the talosconfig of its cluster; after `talosctl rotate-ca`, run %s", advice.Rotate.OnCluster("--from-cluster", "--talosconfig", "FILE"))},
	CodeWrongMachine:      {ScopeRun, advice.Text("fix ip, serial, uuid, mac or nodeID of the node in the inventory; `provision inventory list` shows which values identify each node")},
	CodeAddressShared:     {ScopeRun, advice.Text("give each node its own address in the inventory; a VIP belongs to no node (siderolabs/talos#11830)")},
	CodeRoleUnknown:       {ScopeRun, advice.Text("retry; if that does not help, check `talosctl get machinetypes` of the node")},
	CodeVersionUnknown:    {ScopeNode, advice.Text("retry; if that does not help, check `talosctl version` of the node")},
	CodeNotRunning:        {ScopeRun, advice.Text("wait until `talosctl get machinestatus` shows the node as running and ready, and `talosctl get staticpodstatus` the static pods of a control plane")},
	CodeDetailsUnknown:    {ScopeNode, advice.Text("retry; the talosconfig needs the role os:admin to read how the node was installed")},
	CodeContainer:         {ScopeRun, advice.Text("restart the container with its runtime, such as `docker restart`")},
	CodePath:              {ScopeRun, advice.Text("upgrade to each intermediate version with --to, or through all of them with --stops")},
	CodePatchFirst:        {ScopeNote, advice.Text("use --stops to install that patch first")},
	CodePathUnknown:       {ScopeRun, advice.Text("correct the target, or specify each intermediate version with --to; the Image Factory lists its versions under /versions")},
	CodeReleasesBuiltIn:   {ScopeNote, advice.Text("compare the intermediate versions with the Image Factory's list under /versions; if that has newer ones, specify each with --to")},
	CodeReleasesKept:      {ScopeNote, advice.Text("there may be newer patches; to use them, let this host reach the Image Factory (assets.factory)")},
	CodeDowngrade:         {ScopeRun, advice.Text("choose a version that is not older than that of any node, or downgrade the nodes with --downgrade")},
	CodeIncompatible:      {ScopeRun, advice.Text("upgrade to an intermediate version first")},
	CodeTalosTooNew:       {ScopeRun, advice.Text("update provision when a release supports that version, and restart the daemon; until then, the node stays as it is")},
	CodeUntested:          {ScopeNote, advice.Text("read the release notes of that version before you confirm")},
	CodeNotChecked:        {ScopeNote, advice.Text("the nodes make these checks themselves, and the rollout stops at the first node that fails")},
	CodeNotCompared:       {ScopeNote, advice.Text("the node keeps it; change it with `talosctl edit machineconfig`")},
	CodeKubernetes:        {ScopeRun, advice.Text("first upgrade Kubernetes with --kubernetes to a version that the target supports, or choose another target")},
	CodeKubernetesAPI:     {ScopeRun, advice.Text("check the Kubernetes endpoint and the route to it, or use --no-drain to proceed without evicting pods")},
	CodeKubernetesUnsure:  {ScopeRun, advice.Text("specify the version with --running-kubernetes")},
	CodeSchematic:         {ScopeNode, advice.Text("give the node a schematic or schematicID in the inventory; otherwise it would lose its extensions")},
	CodeSchematicChanges:  {ScopeNote, advice.Text("the inventory asks for it; remove schematic and schematicID there to keep the running schematic")},
	CodeSecureBootSwitch:  {ScopeNode, advice.Text("an upgrade cannot switch Secure Boot (siderolabs/talos#9245): fix secureBoot in the inventory, or reinstall the node")},
	CodeSecureBootUnsure:  {ScopeNode, advice.Text("retry; if that does not help, check `talosctl get securitystate` of the node")},
	CodeKernelArgs:        {ScopeNote, advice.Text("put the arguments into the schematic, because Talos will remove the legacy API")},
	CodeRunsFromNetwork:   {ScopeNote, advice.Text("nothing: the upgrade installs Talos to its disk, and boots that")},
	CodeKernelArgsFatal:   {ScopeRun, advice.Format("remove it from the schematic; or from machine.install.extraKernelArgs, and run %s", advice.ConfigApply.OnCluster())},
	CodeKernelArgsIgnored: {ScopeRun, advice.Format("set machine.install.grubUseUKICmdline: true in a patch, and run %s before the upgrade", advice.ConfigApply.OnCluster())},
	CodeExtensionUnknown:  {ScopeRun, advice.Text("correct its name in the schematic, or remove it")},
	CodeKernelArgsDrop:    {ScopeNode, advice.Text("put the arguments into the schematic, or omit --api")},
	CodeConfigRefused:     {ScopeNode, advice.Text("before the upgrade, put the arguments into the schematic, or set grubUseUKICmdline: false in the machine config")},
	CodeEtcdImage:         {ScopeRun, advice.Text("before the upgrade, remove cluster.etcd.image from the machine config or set an etcd 3.6 image there, and wait until etcd runs it; to downgrade from 3.7, first run `talosctl etcd downgrade enable 3.6`")},
	CodeEtcdDowngrade:     {ScopeRun, advice.Text("lower the storage version first with `talosctl etcd downgrade enable`; on the way to Talos 1.10, you can pin cluster.etcd.image instead")},
	CodeEtcdUnreachable:   {ScopeRun, advice.Text("wait until `talosctl etcd members` succeeds on a control plane")},
	CodeEtcdMembers:       {ScopeRun, verdict.EtcdMembers.Hint()},
	CodeEtcdTwo:           {ScopeRun, advice.Text("two members cannot lose one: add a third control plane first")},
	CodeEtcdLearner:       {ScopeRun, verdict.EtcdLearner.Hint()},
	CodeEtcdAlarm:         {ScopeRun, verdict.EtcdAlarm.Hint()},
	CodeEtcdErrors:        {ScopeRun, verdict.EtcdErrors.Hint()},
	CodeEtcdNoLeader:      {ScopeRun, verdict.EtcdNoLeader.Hint()},
	CodeEtcdLeaders:       {ScopeRun, verdict.EtcdLeaders.Hint()},
	CodeEtcdLag:           {ScopeRun, verdict.EtcdLag.Hint()},
	CodeNotRegistered:     {ScopeRun, advice.Text(kinds.NotRegisteredHint.String())},
	CodeNotReady:          {ScopeRun, advice.Text(kinds.NotReadyHint.String())},
	CodeNodeDoubled:       {ScopeNote, advice.Text("delete the old Node object with `kubectl delete node`; a changed hostname leaves one behind (siderolabs/talos#10760)")},
	CodeNodeForeign:       {ScopeNote, advice.Text("add it to the inventory to include it in rollouts")},
	CodeCordoned:          {ScopeNote, advice.Text("it stays cordoned, because provision only uncordons what it cordoned itself")},
	CodeBudget:            {ScopeNote, advice.Text("nothing, if an operator lifts the budget after the cordon; otherwise the drain is undone after upgrade.drainTimeout; the budget may be protecting data, so wait until its application has recovered or has another replica, or add a check to upgrade.checks")},
	CodeServesAPI:         {ScopeNote, advice.Text("to reach Kubernetes during its turn, change the cluster endpoint to an address that several control planes share")},
	CodeHardwareFault:     {ScopeNote, advice.Text("this blocks nothing, but a server with a faulty part may stop in its POST")},
	CodeBIOSPending:       {ScopeNote, advice.Text("only a reboot with --powercycle applies them")},
	CodeDowntime:          {ScopeNote, advice.Text("nothing, if they may be down; otherwise first give them a Ready replica on another node, or let them migrate there")},
	CodeStorageDegraded:   {ScopeRun, advice.Text("wait until it has recovered, or repair it; --accept-degraded-storage accepts that a node may take the last copy down")},
	CodeSingleNode:        {ScopeRun, advice.Text("use --single-node to accept that etcd and the Kubernetes API are unavailable while it reboots")},
	CodeCanaryUnknown:     {ScopeRun, advice.Text("with --canary, name nodes of this cluster that are part of the rollout")},
	CodeCanaryHeld:        {ScopeRun, advice.Text("delete these pods, or choose another canary")},
	CodeNetBoot:           {ScopeNode, advice.Text("upgrade it without --method pxe, or fix the reported problem in the inventory")},
	CodeUnbooted:          {ScopeNode, advice.Format("%s; then "+RepeatHint, DiscardHint)},
	CodeInstallUnapplied:  {ScopeNote, advice.Format("first run %s; otherwise the key only takes effect in the following upgrade", advice.ConfigApply.OnCluster())},
	CodeAccessExpires:     {ScopeNote, advice.Text("set the new talosconfig in the inventory")},
	CodeNoClientAuth:      {ScopeRun, advice.Text("set the new talosconfig in the inventory; otherwise the upgraded nodes would be unreachable")},
	CodeHealth:            {ScopeRun, advice.Format("run %s to see more; --no-health skips it", advice.Talosctl("health"))},
	CodeFailing:           {ScopeNode, advice.Format("%s; --no-health ignores it", verdict.Failing.Hint())},
	CodeRetrying:          {ScopeNode, verdict.Retrying.Hint()},
	CodeDiagnostic:        {ScopeNode, advice.Format("%s; --no-health ignores it", verdict.Diagnostic.Hint())},
	CodeEtcdSize:          {ScopeNote, verdict.EtcdSize.Hint()},
	CodeEtcdFull:          {ScopeRun, verdict.QuotaHint},
	CodeExpires:           {ScopeNote, advice.Format("rotate it with %s, unless it is the etcd CA", advice.Rotate.OnCluster())},
	CodeExpired:           {ScopeNote, advice.Format("%s has the remedy for each CA", advice.Health.OnCluster())},
	CodeCheckPassed:       {ScopeNote, advice.Text("nothing; the check runs again before and after each node")},
	CodeCheckFailed:       {ScopeRun, advice.Text("fix what the check reports, then retry; the check is in upgrade.checks")},
	CodeHookFailed:        {ScopeRun, advice.Format("run this step of upgrade.hooks manually to see why it fails, then run %s", ResumeHint)},
	CodeSnapshot:          {ScopeRun, advice.Format("check the backup storage and `talosctl etcd status`, then run %s; its --no-snapshot goes on without one", ResumeHint)},
	CodeNoSnapshot:        {ScopeNote, advice.Text("nothing; a restore would lose all changes since the latest backup")},
	CodeUnfinished:        {ScopeRun, advice.Format("%s continues it, or ends it if the inventory no longer asks for it", ResumeHint)},
	CodeBusy:              {ScopeRun, advice.Format("wait for it to finish, or stop it with %s", advice.Stop.OnCluster())},
	CodeStillExcluded:     {ScopeNote, advice.Text("finish this rollout, then start another one for these nodes")},
	CodeNeedsUncordon:     {ScopeRun, advice.Text("continue without --no-drain")},

	CodeKubernetesPath:      {ScopeRun, advice.Text("upgrade to each intermediate version with --kubernetes, or through all of them with --stops")},
	CodeKubernetesDowngrade: {ScopeRun, advice.Text("choose a version that is not older than that of any node; Kubernetes cannot be downgraded")},
	CodeTalosUnsupported:    {ScopeRun, advice.Text("first upgrade Talos to a version that supports this Kubernetes, or choose another target")},
	CodeComponentsUnknown:   {ScopeRun, advice.Text("retry; the talosconfig needs the role os:admin to read the Kubernetes images")},
	CodeComponentImage:      {ScopeRun, advice.Text("in the machine config, give the image a tag that is a release version, such as v1.36.3")},
	CodeKubeletSkew:         {ScopeRun, advice.Text("first upgrade the kubelet of this node to a version that the API server supports")},
	CodeControlPlaneLeftOut: {ScopeRun, advice.Format("exclude workers only; release a held control plane with %s", advice.Release.OnNode())},
	CodeObsolete:            {ScopeRun, advice.Text("before the upgrade, remove it from the machine config, or migrate to the newer API")},
	CodeObsoleteUnknown:     {ScopeRun, advice.Text("retry; the kubeconfig needs a user who may read the metrics of the API server")},
	CodeManifest:            {ScopeNote, advice.Text("to delete nothing, use --manifests apply; to change none of these objects, use --manifests skip")},
	CodeVIPMoves:            {ScopeNote, advice.Text("nothing; its pods keep running, and clients of the VIP reconnect")},

	CodeConfigUnknown:   {ScopeRun, advice.Text(kinds.ConfigUnknownHint.String())},
	CodeConfigForbidden: {ScopeRun, advice.Format("pull, or fix the node's role, secretsBundle or patches; %s replaces secrets, and only --reinstall changes a role or the disk encryption", advice.Rotate.OnCluster())},
	CodeConfigInvalid:   {ScopeRun, advice.Text("fix the config; if it needs a newer Talos, upgrade first")},
	CodeConfigWarning:   {ScopeNote, advice.Text("`provision inventory validate` shows where it is set")},
	CodeConfigUndone:    {ScopeRun, advice.Format("fix the patch; if the cause was elsewhere, %s tries it again", ResumeHint)},
	CodeAddressTaken:    {ScopeNode, advice.Text("give the node a free address; it follows when the other node has moved")},
	CodeHoldsVIP:        {ScopeNote, advice.Text("nothing; as a canary, choose another control plane")},
	CodeAPIRestarts:     {ScopeNote, advice.Text("nothing; pods keep running")},
	CodeNeverReady:      {ScopeNote, advice.Format("finish its installation with %s, which also sends a corrected config or Kubernetes version", advice.Install.OnCluster())},
	CodeRepair:          {ScopeNote, advice.Text("if its config or version is not the cause, skip the node with --exclude")},
	CodeQuorum:          {ScopeRun, advice.Text("bring the other members back first; `talosctl etcd status` shows them")},

	CodeConfigBreaking: {ScopeRun, advice.Text("revert it, or accept it by name with `provision config apply --allow-breaking`; the daemon never makes such a change")},
	CodeEndpointDead:   {ScopeRun, advice.Text("fix the endpoint, or first set up its DNS name, load balancer or VIP; a new VIP needs a rollout of its own")},

	CodeMemberLeftOut: {ScopeRun, advice.Text("release or include the node, add it to the inventory, or remove it from the cluster; then retry")},
	CodeStalePods:     {ScopeNote, advice.Text("restart them; a pod that reloads its CA and its token needs nothing")},

	CodePending:          {ScopeNote, advice.Format("%s shows it until then", advice.ConfigDiff.OnCluster())},
	CodeProbed:           {ScopeNote, advice.Text("nothing")},
	CodeNotProbed:        {ScopeNote, advice.Text("check what matters to you, or add a check to upgrade.checks")},
	CodeNotVerified:      {ScopeNote, advice.Text("check their effect yourself, or add a check to upgrade.checks")},
	CodeTwoCommits:       {ScopeNote, advice.Text("if the kubelet needs one of the manifests, such as an approver for its certificates, apply that in a commit of its own first")},
	CodeManifestsSkipped: {ScopeNote, advice.Format("apply them later with %s, on all control planes", advice.ConfigApply.OnCluster("--manifests", "apply"))},
}

// RepeatHint ends a remedy after which the refused command can run again.
const RepeatHint = "repeat the command"

var (
	// DiscardHint makes the boot entry that a node runs its default again.
	DiscardHint = verdict.DiscardHint
	// BootHint is the remedy for a node that has to boot the Talos on its disk.
	BootHint = advice.Format("drain it, and boot what is on its disk with %s", advice.TalosctlDirect("reboot"))
)

// ResumeHint is the one command that continues every kind of rollout.
var ResumeHint = advice.Resume.OnCluster()
