package install

import "github.com/talos-provision/provision/provisioner/state/lifecycle"

// step is how far a node is inside a state.
type step = lifecycle.Step

const (
	stepNone step = ""
	// In Armed: the parts of a power cycle.
	stepLeavingEtcd step = "leaving-etcd"
	stepPoweringOff step = "powering-off"
	stepOff         step = "off"
	stepPoweringOn  step = "powering-on"
	// In Armed: the machine has no BMC, and a person is asked to switch it on.
	stepAsking step = "waiting-for-person"
	// In Armed: the machine has no BMC, and its power driver switches it on.
	stepSwitching step = "switching-outlet"
	// In Maintenance: the machine config is being sent.
	stepApplying step = "applying"
	// In Configured: the node may have taken its machine config, or not.
	stepUnsure step = "unsure"
	// In Installed: the node is bootstrapping the etcd of a new cluster.
	stepBootstrapping step = "bootstrapping"
	// In Installed: the node runs, and waits for a network plug-in that a person installs.
	stepNoNetwork step = "no-network"
)

// settled reports whether the run no longer boots the node from the network.
func settled(s lifecycle.State) bool { return s.GivenUp() || s.Rank() >= lifecycle.Maintenance.Rank() }

// waitsForPower reports whether the run has not powered the node on yet.
func waitsForPower(s lifecycle.State) bool {
	return s.Between(lifecycle.Pending, lifecycle.PowerCycled)
}
