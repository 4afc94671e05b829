package diagnosis

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
)

// Diagnosis is one cause with all the nodes that one command cures.
type Diagnosis struct {
	Cause Cause
	Nodes []string
	// Summary is the cause in one short line, and Evidence are sentences that support it.
	Summary  string
	Evidence []string
	// Detail is the raw error of the first node.
	Detail string
	// Since is when it began, and Seen the time of its oldest fact.
	Since, Seen time.Time
	Next        advice.Step
	Instead     []advice.Step
}

// Hint returns all steps as one text, for events and for clients that know no steps.
func (d Diagnosis) Hint() string {
	parts := make([]string, 0, 1+len(d.Instead))
	parts = append(parts, d.Next.Sentence())

	for _, step := range d.Instead {
		parts = append(parts, step.Sentence())
	}

	return advice.JoinHints(parts...)
}

// IsUrgent reports whether a cause lies in a machine or in etcd, and so comes before every job.
func (c Cause) IsUrgent() bool { return slices.Contains(urgentCauses, c) }

// IsOfMachines reports whether Diagnose finds a cause.
func (c Cause) IsOfMachines() bool { return c.IsUrgent() || c == HoldBlocksJob || c == OnHold }

// examination has the facts, and what follows from all nodes together.
type examination struct {
	Facts

	planes controlPlanes
	// hasOutage means that some machine is known to be off, which explains a silent site better than its network does.
	hasOutage bool
}

func examine(f Facts) examination {
	hasOutage := slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Power == Off })

	return examination{Facts: f, planes: f.countControlPlanes(), hasOutage: hasOutage}
}

// Diagnose returns the causes in the order of Causes. A node has at most one.
func Diagnose(f Facts) []Diagnosis {
	e := examine(f)
	byCause := map[Cause][]Node{}

	for _, n := range f.Nodes {
		if cause := e.findCause(n); cause != "" {
			byCause[cause] = append(byCause[cause], n)
		}
	}

	if e.isQuorumExplained(byCause) {
		delete(byCause, NoQuorum)
	}

	attributeSilenceToQuorum(byCause)

	var all []Diagnosis

	for _, cause := range Causes() {
		for _, nodes := range groupByCommand(cause, byCause[cause]) {
			all = append(all, e.describe(cause, nodes))
		}
	}

	return all
}

// findCause returns "" for a node that works, or that is left to a job.
func (e examination) findCause(n Node) Cause {
	switch {
	case n.Reach == Foreign && n.SameName && n.Job != Owns: // its cure needs the hold
		return NewHardware
	case n.Swapped != "": // every other command refuses that machine
		return NewHardware
	case n.Hold != nil:
		return e.findCauseOfHeld(n)
	case n.ControlPlane && e.Restoring: // one that the restore takes for lost must stay off
		return ""
	case n.StaleEtcd != "":
		return StaleEtcd
	case n.Job == Owns:
		return ""
	case n.isSilent():
		return e.findCauseOfSilent(n)
	case n.Reach == Foreign:
		return OtherMachine
	}

	return e.findCauseOfResponding(n)
}

func (e examination) findCauseOfResponding(n Node) Cause {
	switch {
	case n.Reach == Maintenance && e.acceptsNetworkBoot(n):
		return UpgradeNotBooted
	case n.Reach == Unhealthy && n.stall().IsAtVolume():
		return VolumeFailed
	case n.Reach == Unhealthy && n.stall().Clock != "":
		return NoTimeSync
	case n.Reach == Unhealthy && n.stall().IsAtPull():
		return PullFailed
	case n.ControlPlane && e.Quorum == QuorumLost && n.Reach != Unknown && !n.NeverReady:
		return NoQuorum
	case n.Reach == Maintenance:
		return NoConfig
	}

	return ""
}

func (e examination) findCauseOfHeld(n Node) Cause {
	othersLackMajority := 2*(e.planes.all-e.planes.held) <= e.planes.all
	isMissed := n.isMissingMember() && !e.Restoring

	switch {
	case isMissed && othersLackMajority:
		return HoldBlocksQuorum
	case n.Job != NoJob:
		return HoldBlocksJob
	case n.isDown(), n.Reach == Unhealthy, n.StaleEtcd != "":
		return OnHold
	}

	return ""
}

func (e examination) findCauseOfSilent(n Node) Cause {
	switch {
	case n.WipedBy != "" && n.Job == NoJob:
		return Wiped
	case n.report().Update != "": // some boards are off while their BIOS is written
		return FirmwareUpdate
	case n.Power == Off:
		return PoweredOff
	case n.isInPOST() && (n.isStuckInPOST() || !n.Starting):
		return InPOST
	case n.BMCKey != "" && !n.Heartbeat: // a node that runs needs no BMC
		return BMCKey
	case len(n.OldMACs) > 0 && !n.Heartbeat:
		return OldMAC
	case n.Starting:
		return Starting
	case n.Reach == Isolated && !e.hasOutage:
		return NoNetwork
	case e.acceptsNetworkBoot(n):
		return UpgradeNotBooted
	case n.Heartbeat:
		return TalosUnreachable
	case n.Power == PowerUnknown:
		return NoPowerState
	}

	return NoResponse
}

// isQuorumExplained reports whether a cause before NoQuorum has a control plane.
func (e examination) isQuorumExplained(byCause map[Cause][]Node) bool {
	earlier := urgentCauses[:slices.Index(urgentCauses, NoQuorum)]

	return slices.ContainsFunc(earlier, func(c Cause) bool {
		return slices.ContainsFunc(byCause[c], func(n Node) bool {
			return n.isMissingMember() || n.ControlPlane && (n.stall().HasCause() || c == NoTimeSync)
		})
	})
}

// attributeSilenceToQuorum keeps workers that are silent for no known reason from hiding a lost quorum. After a boot, their
// Talos API waits for a certificate from a control plane (Talos: controllers/secrets/api.go).
func attributeSilenceToQuorum(byCause map[Cause][]Node) {
	if len(byCause[NoQuorum]) == 0 {
		return
	}

	for _, cause := range []Cause{NoPowerState, NoResponse} {
		byCause[NoQuorum] = append(byCause[NoQuorum], byCause[cause]...)
		delete(byCause, cause)
	}
}

// groupByCommand keeps the nodes of a cause together, unless its command is for one machine.
func groupByCommand(cause Cause, nodes []Node) [][]Node {
	if cause == InPOST {
		return splitByWait(nodes, func(n Node) bool { return !n.isStuckInPOST() })
	}

	if cause == TalosUnreachable {
		return splitByWait(nodes, func(n Node) bool { return n.PortClosed })
	}

	size := max(len(nodes), 1)
	if slices.Contains([]Cause{UpgradeNotBooted, StaleEtcd, Wiped, NewHardware, OldMAC}, cause) {
		size = 1
	}

	return slices.Collect(slices.Chunk(nodes, size))
}

// splitByWait puts the nodes that need an operator before those that may recover by themselves.
func splitByWait(nodes []Node, mayRecover func(Node) bool) [][]Node {
	stuck := slices.DeleteFunc(slices.Clone(nodes), mayRecover)
	others := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !mayRecover(n) })

	return slices.DeleteFunc([][]Node{stuck, others}, func(group []Node) bool { return len(group) == 0 })
}
