package provisioner

import (
	"fmt"
	"strings"
)

// handlers has one handler for each state that does not end a run.
func handlers() map[State]handler {
	return map[State]handler{
		Pending:     withTurn(identify),
		Identified:  arm,
		Armed:       withTurn(powerCycle),
		PowerCycled: awaitMaintenance,
		Booting:     awaitMaintenance,
		Maintenance: configure,
		Configured:  awaitInstall,
		Installed:   awaitReady,
	}
}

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
		{Pending, "it works, and must be wiped", "wait for its checks, run its hooks, and drain it", Pending},
		{Pending, "its BMC belongs to this node only, and no configured Talos answers", "keep the BMC session until the power-on", Identified},
		{Pending, "it has no BMC, its file identifies it, and nothing shows that it is installed", "go on without a BMC", Identified},

		{Identified, "it may be power cycled", "set the one-time network boot and read it back", Armed},
		{Identified, "its BMC takes the one-time boot only while the machine is off", "leave that to the power cycle", Armed},
		{Identified, "it has no BMC", "ask a person to switch it on", Armed},

		{Armed, "it is a control plane that must be wiped, and etcd keeps its quorum without it", "let another control plane remove it from etcd", Armed},
		{Armed, "it works, and this process has not run its hooks or drained it", "clear the one-time boot, and start again", Pending},
		{Armed, "it may still be power cycled", "power off, arm again and power on, each as a step", Armed},
		{Armed, "the BMC accepted the power-on", "log out of the BMC", PowerCycled},
		{Armed, "it has no BMC, asks for its script, and may still be installed", "store that this machine gets the script", PowerCycled},
		{Armed, "it has no BMC, and a person has booted it into maintenance", "confirm the node", Maintenance},

		{PowerCycled, "its firmware or iPXE sends a request", "answer it", Booting},
		{PowerCycled, "it asks for its script, and must be wiped", "store that it wipes its disk, then tell it to", Booting},
		{PowerCycled, "Talos is in maintenance, on this machine", "confirm the node and clear its boot override", Maintenance},
		{PowerCycled, "its machine config was handed out", "wait for its installation", Configured},
		{PowerCycled, "Talos runs from the network over its installation", "confirm it", Installed},
		{PowerCycled, "the boot timeout is over, and attempts are left", "start again", Pending},
		{PowerCycled, "DHCP reports a problem, or the node is silent", "publish it as an event", PowerCycled},

		{Booting, "it sends a later request, or a download makes progress", "answer it", Booting},
		{Booting, "it asks for its script, and must be wiped", "store that it wipes its disk, then tell it to", Booting},
		{Booting, "it has loaded the kernel that wipes its disk, and will reboot", "set the one-time network boot again", Booting},
		{Booting, "Talos is in maintenance, on this machine", "confirm the node and clear its boot override", Maintenance},
		{Booting, "its machine config was handed out", "wait for its installation", Configured},
		{Booting, "Talos runs from the network over its installation", "confirm it", Installed},
		{Booting, "the boot timeout is over, and attempts are left", "start again", Pending},
		{Booting, "it must be off to be armed after its wipe, and attempts are left", "start again, without the wipe", Pending},
		{Booting, "it was told to wipe its disk but runs the old installation, and attempts are left", "start again, with the wipe", Pending},

		{Maintenance, "the boot override is gone, the disk exists, and a dry run succeeds", "store that the machine config is being sent", Maintenance},
		{Maintenance, "it took its machine config, or may have taken it", "wait for its installation", Configured},

		{Configured, "it boots from the network again", "let it boot its own disk", Configured},
		{Configured, "it is still in maintenance, and its answer was lost", "send the machine config again", Maintenance},
		{Configured, "it accepts the cluster's certificate, and is installed as asked", "clear a boot override that the BMC kept", Installed},

		{Installed, "every control plane waits for a bootstrap, and this node must begin", "bootstrap etcd", Installed},
		{Installed, "only a network plug-in is missing, which a person must install", "say so and end the run", Installed},
		{Installed, "Talos is running, and Kubernetes reports the node as Ready", "end the run", Ready},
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
		fmt.Fprintf(&b, "    %s --> [*]: the run's goal\n", end)
	}
	return b.String()
}

// MovesTable returns the state machine as a Markdown table.
func MovesTable() string {
	var b strings.Builder
	b.WriteString("| state | what is seen | what is done | next |\n| --- | --- | --- | --- |\n")
	for _, m := range moves() {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", m.from, m.when, m.does, m.to)
	}
	return b.String()
}
