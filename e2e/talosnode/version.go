package talosnode

import (
	"fmt"
	"strconv"
	"strings"
)

// mode is the mode in which the node runs.
type mode int

const (
	maintenance mode = iota
	configured
)

func (m mode) String() string {
	if m == configured {
		return "configured"
	}
	return "maintenance"
}

// behaviour describes how a range of Talos versions behaves on port 50000.
type behaviour struct {
	// from is the first minor of 1.x with this behaviour.
	from int
	// apid means that the normal API server also serves maintenance mode: Version works, and calls
	// that a reader may not make return PermissionDenied. Before 1.13 a smaller server answers that
	// they are unimplemented.
	apid bool
	// versionResource means that the COSI resource Versions.runtime.talos.dev exists.
	versionResource bool
	// cmdlineResource means that the COSI resource KernelCmdlines.runtime.talos.dev exists.
	cmdlineResource bool
	// unattended means that the config may have an UnattendedInstallConfig.
	unattended bool
	// persistentResource means that the stored config is the resource MachineConfig "persistent".
	persistentResource bool
	// noRebootMode means that a configured node never reboots for a config. It refuses the mode
	// REBOOT, and takes every change in the others.
	noRebootMode bool
	// wipesInMaintenance means that anybody may call BlockDeviceWipe in maintenance mode.
	wipesInMaintenance bool
	// healthNeedsFlannel means that the health check skips the readiness of the nodes with any other CNI.
	healthNeedsFlannel bool
	// dropsWiped means that a reset of a volume also deletes its partition.
	dropsWiped bool
	// resetsDirectories means that a reset may name a directory volume together with EPHEMERAL.
	resetsDirectories bool
	// removesHolders means that LVMService and MDService exist, and the resources of the namespace storage.
	removesHolders bool
	// etcdController means that etcd only becomes a service, and its image is only pulled, once the node has data, is bootstrapped
	// or joins. Until then, only its EtcdMembershipStatus exists.
	etcdController bool
	// redactsURLs means that the log has a manifest's URL without its password and its query.
	redactsURLs bool
}

// behaviours are sorted from new to old.
var behaviours = []behaviour{
	{
		from: 15, apid: true, versionResource: true, persistentResource: true, cmdlineResource: true, unattended: true, noRebootMode: true,
		wipesInMaintenance: true, healthNeedsFlannel: true, dropsWiped: true, resetsDirectories: true, removesHolders: true, etcdController: true,
		redactsURLs: true,
	},
	{from: 14, apid: true, versionResource: true, persistentResource: true, cmdlineResource: true, unattended: true, noRebootMode: true, wipesInMaintenance: true, healthNeedsFlannel: true, dropsWiped: true, resetsDirectories: true, removesHolders: true},
	{from: 13, apid: true, versionResource: true, persistentResource: true, cmdlineResource: true, wipesInMaintenance: true, dropsWiped: true},
	{from: 12, versionResource: true, persistentResource: true, cmdlineResource: true, wipesInMaintenance: true, dropsWiped: true},
	{from: 11, versionResource: true, persistentResource: true, cmdlineResource: true, wipesInMaintenance: true},
	{from: 10, versionResource: true, persistentResource: true},
	{from: 0},
}

func behaviourOf(version string) (behaviour, error) {
	minor, err := minorOf(version)
	if err != nil {
		return behaviour{}, err
	}
	for _, b := range behaviours {
		if minor >= b.from {
			return b, nil
		}
	}
	return behaviour{}, fmt.Errorf("version %q: no behaviour is known for it", version)
}

// minorOf returns the minor version, such as 13 for "v1.13.9".
func minorOf(version string) (int, error) {
	rest, ok := strings.CutPrefix(version, "v1.")
	minor, _, dotted := strings.Cut(rest, ".")
	n, err := strconv.ParseUint(minor, 10, 16)
	if !ok || !dotted || err != nil {
		return 0, fmt.Errorf("version %q is not a Talos version, want the form v1.14.1", version)
	}
	return int(n), nil
}
