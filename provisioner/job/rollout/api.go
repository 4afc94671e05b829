package rollout

import (
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/talos"
)

// lastLegacy is the last version without the LifecycleService. talosctl uses the same limit.
var lastLegacy = release.Version{Major: 1, Minor: 13, Pre: "alpha.2"}

// ChooseAPI chooses the API for a node that runs a version of Talos, and says why. dropsArgs is true if the newer API
// would drop kernel arguments of the node (siderolabs/talos#13967).
func ChooseAPI(running release.Version, dropsArgs bool) (talos.UpgradeAPI, string) {
	switch {
	case running.Compare(lastLegacy) <= 0 || running.Major > 1:
		return talos.Legacy, "Talos " + running.String() + " has no other API"
	case dropsArgs:
		return talos.Legacy, "the lifecycle API would drop machine.install.extraKernelArgs (siderolabs/talos#13967)"
	}
	return talos.Lifecycle, "Talos " + running.String() + " has this API"
}
