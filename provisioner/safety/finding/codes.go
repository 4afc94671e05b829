package finding

// The codes. Their comments are the text of docs/reference/rollouts.md.
const (
	CodeHeld              Code = "held"                       // the machine is on hold; the message says by whom, since when and why. If an unfinished rollout has started on the node, this blocks the job
	CodeUnreachable       Code = "unreachable"                // the node does not respond, or does not accept the talosconfig
	CodeMaintenance       Code = "in-maintenance"             // a machine without a config responds at the address, so it is not a node of the cluster
	CodeWrongCluster      Code = "wrong-cluster"              // the node belongs to a different cluster than the talosconfig
	CodeWrongMachine      Code = "wrong-machine"              // the machine at the address cannot be verified as the node: its serial, UUID and MACs, or else its Talos node ID, belong to another node, to several nodes, or to none
	CodeAddressShared     Code = "address-shared"             // two nodes in the inventory have the same address
	CodeRoleUnknown       Code = "role-unknown"               // the node does not report whether it is a control plane
	CodeVersionUnknown    Code = "version-unknown"            // the node reports an invalid Talos version
	CodeNotRunning        Code = "not-running"                // the stage of the node is not `running`, it is not ready, or a static pod of a control plane is not
	CodeDetailsUnknown    Code = "details-unknown"            // the node does not report its boot ID, or how it was installed
	CodeContainer         Code = "container"                  // the change needs a reboot, which Talos refuses in container mode
	CodePath              Code = "path"                       // the target is more than one minor version away; the message lists the intermediate versions
	CodePatchFirst        Code = "patch-first"                // the target belongs to the next minor version, and there is a newer patch of the current one
	CodePathUnknown       Code = "path-unknown"               // no release is known of a minor version between the node and the target, or the public Image Factory lacks the target
	CodeReleasesBuiltIn   Code = "releases-built-in"          // the Image Factory could not be queried, so the intermediate versions come from a built-in list; the message says how old the list is
	CodeReleasesKept      Code = "releases-kept"              // the Image Factory could not be queried, so the intermediate versions come from the last list that it returned; the message says how old the list is
	CodeDowngrade         Code = "downgrade"                  // the node runs a newer version than the target
	CodeIncompatible      Code = "talos-incompatible"         // the installer of the target or an intermediate version refuses to replace the version before it
	CodeTalosTooNew       Code = "talos-too-new"              // a node runs a Talos that is newer than the target and than this version of provision; or the target, or in a Kubernetes upgrade the Talos of a node, is two minor versions newer than those that provision knows
	CodeUntested          Code = "version-untested"           // the target is one minor version newer than those that provision knows, and no control plane runs it yet; no daemon starts this upgrade
	CodeNotChecked        Code = "not-checked"                // the message lists the checks that cannot be made for an untested version
	CodeNotCompared       Code = "not-compared"               // the machine config of the node has a document, key or value of a newer Talos; this only blocks a change of secrets
	CodeKubernetes        Code = "kubernetes-unsupported"     // the target or an intermediate version does not support the current Kubernetes version
	CodeKubernetesAPI     Code = "kubernetes-unreachable"     // the Kubernetes API does not respond, or no control plane returned a kubeconfig
	CodeKubernetesUnsure  Code = "kubernetes-version-unknown" // the Kubernetes version is unknown, for example with `--no-drain`
	CodeSchematic         Code = "schematic-unknown"          // neither the node nor the inventory names a schematic
	CodeSchematicChanges  Code = "schematic-changes"          // the inventory's schematic differs from the running one
	CodeSecureBootSwitch  Code = "secure-boot-switch"         // the node booted with Secure Boot and the inventory says that it does not, or the reverse
	CodeSecureBootUnsure  Code = "secure-boot-unknown"        // the node does not report whether it booted with Secure Boot
	CodeKernelArgs        Code = "kernel-args"                // the node is upgraded with the legacy API, because the lifecycle API drops `machine.install.extraKernelArgs`
	CodeRunsFromNetwork   Code = "runs-from-network"          // the node runs a Talos from the network or a medium, and its disk may have another one
	CodeKernelArgsFatal   Code = "kernel-args-fatal"          // a kernel argument would make the installed Talos wipe its disk, or halt, at every boot
	CodeKernelArgsIgnored Code = "kernel-args-ignored"        // the schematic adds kernel arguments, but the node boots with GRUB, and its installer would not write them
	CodeExtensionUnknown  Code = "extension-unknown"          // the Image Factory does not have an extension of the schematic for a version on the way
	CodeKernelArgsDrop    Code = "kernel-args-dropped"        // `--api lifecycle` would drop `machine.install.extraKernelArgs` (siderolabs/talos#13967)
	CodeConfigRefused     Code = "config-refused"             // the machine config of the node does not work with the target or an intermediate version. A flag that this version reserves, that conflicts with one of its own or that its etcd lacks blocks the job, and so does a document or key that it needs or does not know; the message names the patch and the replacement
	CodeEtcdImage         Code = "etcd-image"                 // `cluster.etcd.image` names an etcd that the target, an intermediate version or, in a config change, the running Talos does not start: one before 3.6 on Talos 1.14 or newer, or one after 3.6 on older versions
	CodeEtcdDowngrade     Code = "etcd-downgrade"             // the target, an intermediate version or a config change would start an etcd that is older than the storage version of its data, and so cannot open it
	CodeEtcdUnreachable   Code = "etcd-unreachable"           // etcd does not report its members, or a member does not report its status
	CodeEtcdMembers       Code = "etcd-members"               // the etcd members are not the control planes
	CodeEtcdTwo           Code = "etcd-two-members"           // etcd has two members, and stops when one of them reboots
	CodeEtcdLearner       Code = "etcd-learner"               // an etcd member is a learner, and does not vote yet
	CodeEtcdAlarm         Code = "etcd-alarm"                 // etcd has raised the alarm NOSPACE or CORRUPT
	CodeEtcdErrors        Code = "etcd-errors"                // an etcd member reports errors
	CodeEtcdNoLeader      Code = "etcd-no-leader"             // an etcd member has no leader
	CodeEtcdLeaders       Code = "etcd-leaders-differ"        // the etcd members follow different leaders
	CodeEtcdLag           Code = "etcd-lag"                   // an etcd member is more than 1000 entries behind
	CodeNotRegistered     Code = "node-not-registered"        // Kubernetes has no Node object for the node
	CodeNotReady          Code = "node-not-ready"             // the Node object of the node is not Ready
	CodeNodeDoubled       Code = "node-doubled"               // a second Node object has the address of the node
	CodeNodeForeign       Code = "node-foreign"               // Kubernetes has a node that is not in the inventory. It is skipped, and does not block other nodes
	CodeCordoned          Code = "cordoned-by-others"         // someone else cordoned the node
	CodeBudget            Code = "disruption-budget"          // a PodDisruptionBudget currently blocks the eviction of some pods; the message names them. Pods that can never be evicted, such as those without a controller or the only instance of a database, hold their node
	CodeServesAPI         Code = "serves-kubernetes-api"      // provision reaches the Kubernetes API at this node
	CodeDowntime          Code = "downtime"                   // these workloads have one Ready pod, have all their pods on one node, are VMs that do not migrate, are StatefulSets that will lose their majority, or are not awaited. In a result, they have not come back
	CodeHardwareFault     Code = "hardware-fault"             // the BMC of the node reports a faulty part; the message names it
	CodeBIOSPending       Code = "bios-settings-pending"      // the BIOS of the node has settings that take effect in its next POST, which a kexec skips
	CodeStorageDegraded   Code = "storage-degraded"           // data of Rook, Longhorn, Piraeus or CloudNativePG lacks a copy, or its state cannot be read. A job that has begun waits for it
	CodeSingleNode        Code = "single-node"                // the node is the only control plane
	CodeCanaryUnknown     Code = "canary-unknown"             // a canary is not a node of the cluster, or would be skipped
	CodeCanaryHeld        Code = "canary-held"                // a canary has pods that cannot be evicted
	CodeNetBoot           Code = "network-boot"               // `--method pxe` cannot boot the node from the network, or the node would lose its data
	CodeUnbooted          Code = "unbooted-installation"      // the node has installed a version without booting it, so an installer would delete the version that it runs. This is only a note if provision has installed the target there, or if nothing is to be installed. If an unfinished rollout has started on the node, it blocks the job
	CodeInstallUnapplied  Code = "install-unapplied"          // the inventory changes a key of the machine config that only the installer reads, and the node does not have it yet
	CodeAccessExpires     Code = "talosconfig-expires"        // the client certificate of the talosconfig expires within 30 days; the message has the command that generates a new one
	CodeNoClientAuth      Code = "talosconfig-client-auth"    // the client certificate of the talosconfig is missing the key usage that the target or an intermediate version (1.12.4 or newer) requires; the message has the command that generates a new one
	CodeHealth            Code = "health"                     // the Talos health check fails
	CodeFailing           Code = "controller-failing"         // a Talos controller keeps failing on the node, or a boot task has failed. The node is not rebooted or upgraded. It is only a note for a config change without a reboot, and blocks the job if the rollout has caused it
	CodeRetrying          Code = "controller-retrying"        // a Talos controller has failed, and has not retried with the node's current config yet. It blocks the job before a reboot of the node
	CodeDiagnostic        Code = "diagnostic"                 // Talos reports a diagnostic on the node. A config change treats it like `controller-failing`, and it blocks every other job
	CodeEtcdSize          Code = "etcd-size"                  // an etcd database has more than 80% of its quota; in a defragmentation, the size of each
	CodeEtcdFull          Code = "etcd-full"                  // etcd has raised NOSPACE, and a defragmentation would not free enough
	CodeExpires           Code = "certificate-expires"        // a CA of the cluster expires within 30 days
	CodeExpired           Code = "certificate-expired"        // a CA of the cluster has expired
	CodeCheckPassed       Code = "check-passed"               // a custom check passes, or the rollout will wait for this storage
	CodeCheckFailed       Code = "check-failed"               // a custom check did not pass within its timeout. In a plan this blocks nothing, because the rollout waits for the check
	CodeHookFailed        Code = "hook-failed"                // a custom hook failed
	CodeSnapshot          Code = "snapshot-failed"            // the etcd snapshot failed, or its storage is full or unreachable, so no control plane is changed. It is only a note if backups are not configured
	CodeNoSnapshot        Code = "no-snapshot"                // --no-snapshot has waived the etcd snapshot
	CodeUnfinished        Code = "upgrade-unfinished"         // a rollout of another kind or to another target is unfinished. This is only a note if a config change goes before it
	CodeBusy              Code = "busy"                       // another job of this daemon is working on the cluster
	CodeStillExcluded     Code = "still-excluded"             // the unfinished rollout excludes some nodes, and continuing it cannot add them
	CodeNeedsUncordon     Code = "needs-uncordon"             // the unfinished rollout has cordoned the node, and cannot uncordon it with `--no-drain`

	// These codes only appear in an upgrade of Kubernetes.
	CodeKubernetesPath      Code = "kubernetes-path"        // the target is more than one Kubernetes minor version away; the message lists the intermediate versions
	CodeKubernetesDowngrade Code = "kubernetes-downgrade"   // a node runs a newer Kubernetes version than the target
	CodeTalosUnsupported    Code = "talos-unsupported"      // the Talos version of a node does not support the target Kubernetes version
	CodeComponentsUnknown   Code = "components-unknown"     // a node does not report which Kubernetes version it runs
	CodeComponentImage      Code = "component-image"        // a machine config names a Kubernetes image whose tag is not a release version, or pins the target to the digest that runs now. A digest pin that is dropped is only a note
	CodeKubeletSkew         Code = "kubelet-skew"           // a kubelet would be more than three minor versions older than the API server
	CodeControlPlaneLeftOut Code = "control-plane-left-out" // a control plane is excluded or held
	CodeObsolete            Code = "obsolete"               // a component has a flag, admission plugin or feature gate that is removed or locked in the target, or a client uses an API that was removed in it
	CodeObsoleteUnknown     Code = "obsolete-unknown"       // the API server does not report which deprecated APIs are in use. Feature gates that cannot be checked are only a note
	CodeManifest            Code = "manifest"               // an object of the Talos bootstrap manifests will be created, changed or deleted, or is skipped. An object that the dry run rejects blocks a Kubernetes upgrade
	CodeVIPMoves            Code = "vip-moves"              // the node holds the VIP, and its kubelet is restarted to hand it over before its API server restarts

	// These codes only appear in a change of machine configs.
	CodeConfigUnknown   Code = "config-unknown"   // the machine config of the node cannot be read, or the inventory's cannot be generated
	CodeConfigForbidden Code = "config-forbidden" // the new machine config changes the role, the secrets, or the encryption of a system volume
	CodeConfigInvalid   Code = "config-invalid"   // validation finds an error in the new machine config, for the running Talos version; or a new address cannot be applied in try mode
	CodeConfigWarning   Code = "config-warning"   // validation gives a warning that the running machine config does not have
	CodeConfigUndone    Code = "config-undone"    // the node has rolled back the same machine config before
	CodeAddressTaken    Code = "address-taken"    // another node still has the address that the node would move to

	// These codes concern the trial of a machine config, and the repair of a node.
	CodeHoldsVIP    Code = "holds-vip"           // the node holds the VIP, so it is the last control plane unless it is a canary
	CodeAPIRestarts Code = "api-server-restarts" // the API server of the only control plane restarts
	CodeNeverReady  Code = "never-ready"         // the node has not been seen Ready since its installation
	CodeRepair      Code = "repair"              // a config or a version of Talos has broken the node, so it gets the fixed or the previous one even if the cluster is unhealthy
	CodeQuorum      Code = "etcd-quorum"         // a control plane is not repaired, because etcd may need its member for the quorum

	// These codes are about the breaking changes of machine configs.
	CodeConfigBreaking Code = "config-breaking"      // the new machine config changes something that the running cluster depends on, such as the endpoint or a subnet
	CodeEndpointDead   Code = "endpoint-unreachable" // the Kubernetes API does not respond at the endpoint in the new machine config

	// These codes are about a change of the cluster's secrets.
	CodeMemberLeftOut Code = "member-left-out" // the cluster's CAs, keys or tokens change, but a member is held, excluded, has no machine config, or is not in the inventory
	CodeStalePods     Code = "stale-pods"      // these pods started before a rotation's new Kubernetes CA or service account key issued, and may still hold the old one

	// These codes say what a change of machine configs has left without an effect.
	CodePending          Code = "pending"           // nodes have a key of their machine config, but it has had no effect yet; the message says what it needs
	CodeNotVerified      Code = "not-verified"      // try mode has no check for the effect of these keys, the probe pod cannot run, or nothing checks some storage
	CodeProbed           Code = "probed"            // what the nodes could still do after their new config
	CodeNotProbed        Code = "not-probed"        // what no probe has tried after the new config
	CodeTwoCommits       Code = "manifests-last"    // the rollout changes both the kubelet and the manifests, which reach the cluster after the workers
	CodeManifestsSkipped Code = "manifests-skipped" // the rollout does not apply the manifests, so their changes stay pending
)
