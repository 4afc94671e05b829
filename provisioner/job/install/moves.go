package install

import (
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Move is one arrow of the state machine.
type Move struct {
	From lifecycle.State
	When string // what the handler observes
	Does string // what it then does
	To   lifecycle.State
}

// Moves is the whole state machine. A move that is not listed is refused. The diagram in
// docs/reference/moves.md is made from this table. In addition, every state can end in Failed or Held.
func Moves() []Move {
	return []Move{
		{lifecycle.Pending, "it was powered on too recently, or the power window is full", "wait for its turn", lifecycle.Pending},
		{lifecycle.Pending, "it is in service and must be wiped", "wait for its checks, run its hooks, and drain it", lifecycle.Pending},
		{lifecycle.Pending, "its BMC shows a firmware update", "wait for its end", lifecycle.Pending},
		{lifecycle.Pending, "its BMC belongs to this node only, and no configured Talos responds", "keep the BMC session until the power-on", lifecycle.Identified},
		{lifecycle.Pending, "it has no BMC, its file identifies it, and nothing shows that it is installed", "continue without a BMC", lifecycle.Identified},

		{lifecycle.Identified, "it may be power cycled", "set the one-time network boot and read it back", lifecycle.Armed},
		{lifecycle.Identified, "its BMC accepts the one-time boot only while the machine is off", "leave that to the power cycle", lifecycle.Armed},
		{lifecycle.Identified, "it has no BMC", "ask an operator to power it on", lifecycle.Armed},
		{lifecycle.Identified, "its power driver may switch its outlet", "count the attempt", lifecycle.Armed},

		{lifecycle.Armed, "it is a control plane that must be wiped, and etcd keeps its quorum without it", "let another control plane remove it from etcd", lifecycle.Armed},
		{lifecycle.Armed, "it is in service, and this process has not run its hooks or drained it", "clear the one-time boot, and start over", lifecycle.Pending},
		{lifecycle.Armed, "a firmware update has begun", "clear the one-time boot, wait for its end, and start over", lifecycle.Pending},
		{lifecycle.Armed, "it may still be power cycled", "power off, arm again and power on, each as a step", lifecycle.Armed},
		{lifecycle.Armed, "the BMC accepted the power-on", "log out of the BMC", lifecycle.PowerCycled},
		{lifecycle.Armed, "an interrupted run may not have switched its outlet", "start over", lifecycle.Pending},
		{lifecycle.Armed, "it has no BMC, requests its script, and may still be installed", "record that this machine gets the script", lifecycle.PowerCycled},
		{lifecycle.Armed, "it has no BMC, and an operator has booted it into maintenance", "confirm the node", lifecycle.Maintenance},

		{lifecycle.PowerCycled, "its firmware or iPXE sends a request", "respond", lifecycle.Booting},
		{lifecycle.PowerCycled, "it requests its script, and must be wiped", "record the wipe, then serve the wipe script", lifecycle.Booting},
		{lifecycle.PowerCycled, "Talos is in maintenance mode, on this machine", "confirm the node and clear its boot override", lifecycle.Maintenance},
		{lifecycle.PowerCycled, "its machine config was served", "wait for its installation", lifecycle.Configured},
		{lifecycle.PowerCycled, "Talos runs from the network over its installation", "confirm it", lifecycle.Installed},
		{lifecycle.PowerCycled, "the boot timed out, and attempts remain", "retry", lifecycle.Pending},
		{lifecycle.PowerCycled, "DHCP reports a problem, or the node sends no requests", "publish it as an event", lifecycle.PowerCycled},

		{lifecycle.Booting, "it sends a later request, or a download makes progress", "respond", lifecycle.Booting},
		{lifecycle.Booting, "it requests its script, and must be wiped", "record the wipe, then serve the wipe script", lifecycle.Booting},
		{lifecycle.Booting, "it has loaded the kernel that wipes its disk, and will reboot", "set the one-time network boot again", lifecycle.Booting},
		{lifecycle.Booting, "Talos is in maintenance mode, on this machine", "confirm the node and clear its boot override", lifecycle.Maintenance},
		{lifecycle.Booting, "its machine config was served", "wait for its installation", lifecycle.Configured},
		{lifecycle.Booting, "Talos runs from the network over its installation", "confirm it", lifecycle.Installed},
		{lifecycle.Booting, "Talos may have halted at an installation", "restart the machine from its own disk", lifecycle.Booting},
		{lifecycle.Booting, "its own disk runs a member of the cluster", "leave the installation as it is", lifecycle.Installed},
		{lifecycle.Booting, "its own disk runs a Talos without a config, or none", "retry", lifecycle.Pending},
		{lifecycle.Booting, "the boot timed out, and attempts remain", "retry", lifecycle.Pending},
		{lifecycle.Booting, "it must be off to be armed after its wipe, and attempts remain", "retry without the wipe", lifecycle.Pending},
		{lifecycle.Booting, "it was told to wipe its disk but runs the old installation, and attempts remain", "retry with the wipe", lifecycle.Pending},

		{lifecycle.Maintenance, "the plan names data disks that are not wiped yet", "identify them again, and wipe them", lifecycle.Maintenance},
		{lifecycle.Maintenance, "the boot override is gone, the disk exists, and a dry run succeeds", "record that the machine config is being sent", lifecycle.Maintenance},
		{lifecycle.Maintenance, "it accepted its machine config, or may have accepted it", "wait for its installation", lifecycle.Configured},

		{lifecycle.Configured, "it boots from the network again", "let it boot its own disk", lifecycle.Configured},
		{lifecycle.Configured, "it is still in maintenance mode, and its response was lost", "send the machine config again", lifecycle.Maintenance},
		{lifecycle.Configured, "it accepts the cluster's certificate, and is installed as requested", "clear a boot override that the BMC kept", lifecycle.Installed},

		{lifecycle.Installed, "every control plane is waiting for a bootstrap, and this node goes first", "bootstrap etcd", lifecycle.Installed},
		{lifecycle.Installed, "only a CNI is missing, which an operator must install", "report it and finish the job", lifecycle.Installed},
		{lifecycle.Installed, "Talos is running, and Kubernetes reports the node as Ready", "finish the job", lifecycle.Ready},
	}
}

// moveSet has the allowed moves, by from and to.
type moveSet map[[2]lifecycle.State]bool

func allowedMoves() moveSet {
	all := moveSet{}
	for _, m := range Moves() {
		all[[2]lifecycle.State{m.From, m.To}] = true
	}
	return all
}

// check returns an error for a move that the table does not list. Such a move is a bug in a
// handler, and must not power any machine.
func (a moveSet) check(from lifecycle.State, t transition) error {
	if a[[2]lifecycle.State{from, t.State}] {
		return nil
	}
	return failed(api.CauseInternal, "the handler of %s asked for %q, which the state machine does not allow", from, t.State)
}
