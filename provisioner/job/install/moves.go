package install

import (
	"fmt"
	"strings"
)

// move is one arrow of the state machine.
type move struct {
	from State
	when string // what the handler observes
	does string // what it then does
	to   State
}

// moves is the whole state machine. A move that is not listed is refused. The diagram in
// docs/reference/moves.md is made from this table. In addition, every state can end in Failed or Held.
func moves() []move {
	return []move{
		{Pending, "it was powered on too recently, or the power window is full", "wait for its turn", Pending},
		{Pending, "it is in service and must be wiped", "wait for its checks, run its hooks, and drain it", Pending},
		{Pending, "its BMC shows a firmware update", "wait for its end", Pending},
		{Pending, "its BMC belongs to this node only, and no configured Talos responds", "keep the BMC session until the power-on", Identified},
		{Pending, "it has no BMC, its file identifies it, and nothing shows that it is installed", "continue without a BMC", Identified},

		{Identified, "it may be power cycled", "set the one-time network boot and read it back", Armed},
		{Identified, "its BMC accepts the one-time boot only while the machine is off", "leave that to the power cycle", Armed},
		{Identified, "it has no BMC", "ask an operator to power it on", Armed},
		{Identified, "its power driver may switch its outlet", "count the attempt", Armed},

		{Armed, "it is a control plane that must be wiped, and etcd keeps its quorum without it", "let another control plane remove it from etcd", Armed},
		{Armed, "it is in service, and this process has not run its hooks or drained it", "clear the one-time boot, and start over", Pending},
		{Armed, "a firmware update has begun", "clear the one-time boot, wait for its end, and start over", Pending},
		{Armed, "it may still be power cycled", "power off, arm again and power on, each as a step", Armed},
		{Armed, "the BMC accepted the power-on", "log out of the BMC", PowerCycled},
		{Armed, "an interrupted run may not have switched its outlet", "start over", Pending},
		{Armed, "it has no BMC, requests its script, and may still be installed", "record that this machine gets the script", PowerCycled},
		{Armed, "it has no BMC, and an operator has booted it into maintenance", "confirm the node", Maintenance},

		{PowerCycled, "its firmware or iPXE sends a request", "respond", Booting},
		{PowerCycled, "it requests its script, and must be wiped", "record the wipe, then serve the wipe script", Booting},
		{PowerCycled, "Talos is in maintenance mode, on this machine", "confirm the node and clear its boot override", Maintenance},
		{PowerCycled, "its machine config was served", "wait for its installation", Configured},
		{PowerCycled, "Talos runs from the network over its installation", "confirm it", Installed},
		{PowerCycled, "the boot timed out, and attempts remain", "retry", Pending},
		{PowerCycled, "DHCP reports a problem, or the node sends no requests", "publish it as an event", PowerCycled},

		{Booting, "it sends a later request, or a download makes progress", "respond", Booting},
		{Booting, "it requests its script, and must be wiped", "record the wipe, then serve the wipe script", Booting},
		{Booting, "it has loaded the kernel that wipes its disk, and will reboot", "set the one-time network boot again", Booting},
		{Booting, "Talos is in maintenance mode, on this machine", "confirm the node and clear its boot override", Maintenance},
		{Booting, "its machine config was served", "wait for its installation", Configured},
		{Booting, "Talos runs from the network over its installation", "confirm it", Installed},
		{Booting, "Talos may have halted at an installation", "restart the machine from its own disk", Booting},
		{Booting, "its own disk runs a member of the cluster", "leave the installation as it is", Installed},
		{Booting, "its own disk runs a Talos without a config, or none", "retry", Pending},
		{Booting, "the boot timed out, and attempts remain", "retry", Pending},
		{Booting, "it must be off to be armed after its wipe, and attempts remain", "retry without the wipe", Pending},
		{Booting, "it was told to wipe its disk but runs the old installation, and attempts remain", "retry with the wipe", Pending},

		{Maintenance, "the plan names data disks that are not wiped yet", "identify them again, and wipe them", Maintenance},
		{Maintenance, "the boot override is gone, the disk exists, and a dry run succeeds", "record that the machine config is being sent", Maintenance},
		{Maintenance, "it accepted its machine config, or may have accepted it", "wait for its installation", Configured},

		{Configured, "it boots from the network again", "let it boot its own disk", Configured},
		{Configured, "it is still in maintenance mode, and its response was lost", "send the machine config again", Maintenance},
		{Configured, "it accepts the cluster's certificate, and is installed as requested", "clear a boot override that the BMC kept", Installed},

		{Installed, "every control plane is waiting for a bootstrap, and this node goes first", "bootstrap etcd", Installed},
		{Installed, "only a CNI is missing, which an operator must install", "report it and finish the job", Installed},
		{Installed, "Talos is running, and Kubernetes reports the node as Ready", "finish the job", Ready},
	}
}

// moveSet has the allowed moves, by from and to.
type moveSet map[[2]State]bool

func allowedMoves() moveSet {
	all := moveSet{}
	for _, m := range moves() {
		all[[2]State{m.from, m.to}] = true
	}
	return all
}

// check returns an error for a move that the table does not list. Such a move is a bug in a
// handler, and must not power any machine.
func (a moveSet) check(from State, t transition) error {
	if a[[2]State{from, t.State}] {
		return nil
	}
	return failed(CauseInternal, "the handler of %s asked for %q, which the state machine does not allow", from, t.State)
}

// Diagram returns the state machine as a Mermaid state diagram.
func Diagram() string {
	var b strings.Builder
	b.WriteString("stateDiagram-v2\n    [*] --> Pending\n")
	labels := map[[2]State][]string{}
	var order [][2]State
	for _, m := range moves() {
		arrow := [2]State{m.from, m.to}
		if labels[arrow] == nil {
			order = append(order, arrow)
		}
		labels[arrow] = append(labels[arrow], m.when)
	}
	for _, arrow := range order {
		fmt.Fprintf(&b, "    %s --> %s: %s\n", arrow[0], arrow[1], strings.Join(labels[arrow], "; or "))
	}
	b.WriteString("    note right of Pending: every state can end in Failed (why, and what to do) or Held (not safe to touch)\n")
	for _, end := range []State{Maintenance, Configured, Installed, Ready} {
		fmt.Fprintf(&b, "    %s --> [*]: the job's goal\n", end)
	}
	return b.String()
}

// MovesTable returns the state machine as a Markdown table.
func MovesTable() string {
	var b strings.Builder
	b.WriteString("| state | condition | action | next |\n| --- | --- | --- | --- |\n")
	for _, m := range moves() {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", m.from, m.when, m.does, m.to)
	}
	return b.String()
}
