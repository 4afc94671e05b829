package upgrade

import (
	"github.com/talos-provision/provision/internal/util/release"
	"github.com/talos-provision/provision/provisioner/talos"
)

// API is the call that upgrades a node.
type API = talos.UpgradeAPI

// With Lifecycle, the call only writes the boot assets, and this program does the rest. With Legacy, the node drains
// itself, installs and reboots.
const (
	Lifecycle = talos.Lifecycle
	Legacy    = talos.Legacy
)

// lastLegacy is the last version without the LifecycleService. talosctl uses the same limit.
var lastLegacy = release.Version{Major: 1, Minor: 13, Pre: "alpha.2"}

// ChooseAPI chooses the API for a node that runs a version of Talos, and says why. dropsArgs is true if the newer API
// would drop kernel arguments of the node (siderolabs/talos#13967).
func ChooseAPI(running release.Version, dropsArgs bool) (API, string) {
	switch {
	case running.Compare(lastLegacy) <= 0 || running.Major > 1:
		return Legacy, "Talos " + running.String() + " has no other API"
	case dropsArgs:
		return Legacy, "the lifecycle API would drop machine.install.extraKernelArgs (siderolabs/talos#13967)"
	}
	return Lifecycle, "Talos " + running.String() + " has this API"
}
