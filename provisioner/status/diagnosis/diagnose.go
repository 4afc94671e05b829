package diagnosis

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
)

// Diagnosis is one cause with all the nodes that one command cures.
type Diagnosis struct {
	Cause causes.Cause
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

// Diagnose returns the causes in the order of package causes. A node has at most one.
func Diagnose(f Facts) []Diagnosis {
	e := examine(f)
	byCause := map[causes.Cause][]Node{}

	for _, n := range f.Nodes {
		if cause := e.findCause(n); cause != "" {
			byCause[cause] = append(byCause[cause], n)
		}
	}

	if e.isQuorumExplained(byCause) {
		delete(byCause, causes.NoQuorum)
	}

	attributeSilenceToQuorum(byCause)

	var all []Diagnosis

	for _, cause := range causes.All() {
		for _, nodes := range groupByCommand(cause, byCause[cause]) {
			all = append(all, e.describe(cause, nodes))
		}
	}

	return all
}

// findCause returns "" for a node that works, or that is left to a job.
func (e examination) findCause(n Node) causes.Cause {
	switch {
	case n.Reach == Foreign && n.SameName && n.Job != Owns: // its cure needs the hold
		return causes.NewHardware
	case n.Swapped != "": // every other command refuses that machine
		return causes.NewHardware
	case n.Hold != nil:
		return e.findCauseOfHeld(n)
	case n.ControlPlane && e.Restoring: // one that the restore takes for lost must stay off
		return ""
	case n.StaleEtcd != "":
		return causes.StaleEtcd
	case n.Job == Owns:
		return ""
	case n.isSilent():
		return e.findCauseOfSilent(n)
	case n.Reach == Foreign:
		return causes.OtherMachine
	}

	return e.findCauseOfResponding(n)
}

func (e examination) findCauseOfResponding(n Node) causes.Cause {
	switch {
	case n.Reach == Maintenance && e.acceptsNetworkBoot(n):
		return causes.UpgradeNotBooted
	case n.Reach == Unhealthy && n.stall().IsAtVolume():
		return causes.VolumeFailed
	case n.Reach == Unhealthy && n.stall().Clock != "":
		return causes.NoTimeSync
	case n.Reach == Unhealthy && n.stall().IsAtPull():
		return causes.PullFailed
	case n.ControlPlane && e.Quorum == api.QuorumLost && n.Reach != Unknown && !n.NeverReady:
		return causes.NoQuorum
	case n.Reach == Maintenance:
		return causes.NoConfig
	}

	return ""
}

func (e examination) findCauseOfHeld(n Node) causes.Cause {
	othersLackMajority := 2*(e.planes.all-e.planes.held) <= e.planes.all
	isMissed := n.isMissingMember() && !e.Restoring

	switch {
	case isMissed && othersLackMajority:
		return causes.HoldBlocksQuorum
	case n.Job != NoJob:
		return causes.HoldBlocksJob
	case n.isDown(), n.Reach == Unhealthy, n.StaleEtcd != "":
		return causes.OnHold
	}

	return ""
}

func (e examination) findCauseOfSilent(n Node) causes.Cause {
	switch {
	case n.BMCKey != "" && !n.Heartbeat: // a node that runs needs no BMC
		return causes.BMCKey
	case n.BMCLogin != "" && !n.Heartbeat:
		return causes.BMCLogin
	case n.WipedBy != "" && n.Job == NoJob:
		return causes.Wiped
	case n.report().Update != "": // some boards are off while their BIOS is written
		return causes.FirmwareUpdate
	case n.Power == Off:
		return causes.PoweredOff
	case n.isInPOST() && (n.isStuckInPOST() || !n.Starting):
		return causes.InPOST
	case len(n.OldMACs) > 0 && !n.Heartbeat:
		return causes.OldMAC
	case n.Starting:
		return causes.Starting
	case n.Reach == Isolated && !e.hasOutage:
		return causes.NoNetwork
	case e.acceptsNetworkBoot(n):
		return causes.UpgradeNotBooted
	case n.Heartbeat:
		return causes.TalosUnreachable
	case n.Power == PowerUnknown:
		return causes.NoPowerState
	}

	return causes.NoResponse
}

// isQuorumExplained reports whether a cause before NoQuorum has a control plane.
func (e examination) isQuorumExplained(byCause map[causes.Cause][]Node) bool {
	all := causes.All()
	earlier := all[slices.Index(all, causes.HoldBlocksQuorum):slices.Index(all, causes.NoQuorum)]

	return slices.ContainsFunc(earlier, func(c causes.Cause) bool {
		return slices.ContainsFunc(byCause[c], func(n Node) bool {
			return n.isMissingMember() || n.ControlPlane && (n.stall().HasCause() || c == causes.NoTimeSync)
		})
	})
}

// attributeSilenceToQuorum keeps workers that are silent for no known reason from hiding a lost quorum. After a boot, their
// Talos API waits for a certificate from a control plane (Talos: controllers/secrets/api.go).
func attributeSilenceToQuorum(byCause map[causes.Cause][]Node) {
	if len(byCause[causes.NoQuorum]) == 0 {
		return
	}

	for _, cause := range []causes.Cause{causes.BMCLogin, causes.NoPowerState, causes.NoResponse} {
		byCause[causes.NoQuorum] = append(byCause[causes.NoQuorum], byCause[cause]...)
		delete(byCause, cause)
	}
}

// groupByCommand keeps the nodes of a cause together, unless its command is for one machine.
func groupByCommand(cause causes.Cause, nodes []Node) [][]Node {
	if cause == causes.InPOST {
		return splitByWait(nodes, func(n Node) bool { return !n.isStuckInPOST() })
	}

	if cause == causes.TalosUnreachable {
		return splitByWait(nodes, func(n Node) bool { return n.PortClosed })
	}

	size := max(len(nodes), 1)
	if slices.Contains([]causes.Cause{causes.UpgradeNotBooted, causes.StaleEtcd, causes.Wiped, causes.NewHardware, causes.OldMAC}, cause) {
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
