package api

import (
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/talos"
)

// RolloutCommand returns the command line that makes a request. It keeps every flag, so that a selection never grows (I16).
func RolloutCommand(kind kinds.Kind, r UpgradeRequest) string {
	if r.Method == "disk" { // the default
		r.Method = ""
	}
	return format(advice.Verb(kind.Command).Of(r.Cluster), map[string]string{
		"node": r.Nodes, "selector": r.Selector, "exclude": r.Exclude, "to": r.To, "kubernetes": r.ToKubernetes, "method": r.Method, "api": r.API,
		"max-unavailable": r.MaxUnavailable, "canary": r.Canary, "order": r.Order, "running-kubernetes": r.KubernetesVersion,
		"allow-breaking": r.AllowBreaking, "manifests": r.Manifests, "gate-timeout": r.GateTimeout, "pull-timeout": r.PullTimeout,
		"drain-timeout": r.DrainTimeout, "install-timeout": r.InstallTimeout, "reboot-timeout": r.RebootTimeout,
		"verify-timeout": r.VerifyTimeout, "try-timeout": r.TryTimeout,
	}, map[string]bool{
		"stops": r.Stops, "no-drain": r.NoDrain, "evict-bare-pods": r.EvictBarePods, "keep-emptydir": r.KeepEmptyDir, "no-health": r.NoHealth,
		"single-node": r.SingleNode, "bmc-rescue": r.BMCRescue, "powercycle": r.PowerCycle, "retry": r.Retry, "downgrade": r.Downgrade,
		"outside-window": r.OutsideWindow, "continue": r.Continue, "no-snapshot": r.NoSnapshot, "accept-degraded-storage": r.AcceptDegradedStorage,
	}).String()
}

// RotationCommand returns the command that continues a rotation whose passes are rolled out with a request. The secrets bundle says
// what is rotated.
func RotationCommand(r UpgradeRequest) advice.Command {
	values := map[string]string{
		"max-unavailable": r.MaxUnavailable, "gate-timeout": r.GateTimeout, "drain-timeout": r.DrainTimeout,
		"reboot-timeout": r.RebootTimeout, "verify-timeout": r.VerifyTimeout,
	}
	switches := map[string]bool{
		"evict-bare-pods": r.EvictBarePods, "keep-emptydir": r.KeepEmptyDir, "no-health": r.NoHealth, "single-node": r.SingleNode,
		"bmc-rescue": r.BMCRescue, "powercycle": r.PowerCycle, "no-snapshot": r.NoSnapshot, "outside-window": r.OutsideWindow,
		"accept-degraded-storage": r.AcceptDegradedStorage,
	}

	return format(advice.Rotate.Of(r.Cluster), values, switches)
}

// RemovalCommand is RolloutCommand for a removal.
func RemovalCommand(r RemovalRequest) string {
	return format(advice.Remove.Of(r.Cluster, r.Node), map[string]string{"drain-timeout": r.DrainTimeout, "wipe-volumes": r.WipeVolumes}, map[string]bool{
		"dead": r.Dead, "to-maintenance": r.ToMaintenance, "accept-dhcp": r.AcceptDHCP, "accept-data-loss": r.AcceptDataLoss,
		"evict-bare-pods": r.EvictBarePods, "outside-window": r.OutsideWindow, "no-snapshot": r.NoSnapshot,
		"wipe-data-disks=" + r.WipeDataDisks: r.WipeDataDisks != "", "accept-degraded-storage": r.AcceptDegradedStorage,
	}).String()
}

// WipeCommand is RolloutCommand for a wipe.
func WipeCommand(r WipeRequest) string {
	if r.Method == string(talos.WipeFast) {
		r.Method = ""
	}
	return format(advice.Wipe.Of(r.Cluster, r.Node), map[string]string{
		"disk": strings.Join(r.Disks, ","), "method": r.Method, "wipe-volumes": r.WipeVolumes, "drain-timeout": r.DrainTimeout,
	}, map[string]bool{
		"reboot": r.Reboot, "skip-checks": r.SkipChecks, "outside-window": r.OutsideWindow, "no-drain": r.NoDrain, "no-health": r.NoHealth,
		"no-snapshot": r.NoSnapshot, "single-node": r.SingleNode, "evict-bare-pods": r.EvictBarePods,
		"accept-degraded-storage": r.AcceptDegradedStorage,
	}).String()
}

// InstallCommand is RolloutCommand for an installation.
func InstallCommand(r RunRequest) string {
	return format(advice.Install.Of(r.Cluster), map[string]string{
		"node": r.Nodes, "selector": r.Selector, "exclude": r.Exclude, "reinstall": r.Reinstall, "drain-timeout": r.DrainTimeout,
		"wipe-volumes": r.WipeVolumes, "until": r.Until, "max-failures": r.MaxFailures,
	}, map[string]bool{
		"accept-data-loss": r.AcceptDataLoss, "outside-window": r.OutsideWindow, "no-drain": r.NoDrain, "evict-bare-pods": r.EvictBarePods,
		"all-at-once": r.AllAtOnce, "wipe-data-disks=" + r.WipeDataDisks: r.WipeDataDisks != "", "accept-degraded-storage": r.AcceptDegradedStorage,
	}).String()
}

// RestoreCommand is RolloutCommand for an etcd restore. It lacks --identity, because the request has the key and not its file.
func RestoreCommand(r RestoreRequest) string {
	command := format(advice.Restore.Of(r.Cluster), map[string]string{
		"snapshot": r.Snapshot, "lost": strings.Join(r.Lost, ","), "wipe-volumes": r.WipeVolumes,
	}, map[string]bool{"accept-data-loss": r.AcceptDataLoss, "no-save": r.NoSave, "skip-hash-check": r.SkipHashCheck})
	for _, recipient := range r.SaveRecipients {
		command = command.With("--save-recipient", recipient)
	}
	return command.String()
}

// format adds the flags that are neither empty nor false.
func format(command advice.Command, values map[string]string, switches map[string]bool) advice.Command {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		command = command.WithValue("--"+name, values[name])
	}
	for _, name := range slices.Sorted(maps.Keys(switches)) {
		if switches[name] {
			command = command.With("--" + name)
		}
	}
	return command
}
