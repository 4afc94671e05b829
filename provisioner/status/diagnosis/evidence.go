package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the causes that a BMC or Talos itself has named.

// BootTime is how long a server may take from its power-on to Talos. The self-test of much memory needs most of it.
const BootTime = 10 * time.Minute

func (n Node) report() bmcreport.Reading {
	if n.Report == nil {
		return bmcreport.Reading{}
	}

	return *n.Report
}

func (n Node) stall() talos.Stall {
	if n.Stall == nil {
		return talos.Stall{}
	}

	return *n.Stall
}

// isInPOST believes a heartbeat more than the BMC, which may show an old stage.
func (n Node) isInPOST() bool { return n.report().IsBeforeBoot() && !n.Heartbeat }

// isStuckInPOST reports whether waiting will not help a node that is in POST. One that has just got its power may boot in spite
// of a fault.
func (n Node) isStuckInPOST() bool {
	isOverdue := !n.Since.IsZero() && n.Seen.Sub(n.Since) > BootTime

	return n.report().Stage == bmcreport.Halted || !n.Starting && (isOverdue || n.report().HasCritical())
}

// quoteNodes returns the evidence of the first nodes as sentences. Nodes with the same evidence share one.
func quoteNodes(nodes []Node, listEvidence func(Node) []string) (sentences []string) {
	const mostSentences = 6

	var clauses []string

	nodesOf := map[string][]Node{}

	for _, n := range nodes {
		for _, clause := range listEvidence(n) {
			if nodesOf[clause] == nil {
				clauses = append(clauses, clause)
			}

			nodesOf[clause] = append(nodesOf[clause], n)
		}
	}

	for _, clause := range clauses[:min(len(clauses), mostSentences)] {
		sentences = append(sentences, choose(nodes, strings.ToUpper(clause[:1])+clause[1:], fold(nodesOf[clause])+": "+clause)+".")
	}

	return sentences
}

func quoteBMCs(nodes []Node) []string {
	return quoteNodes(nodes, func(n Node) []string { return n.report().ListEvidence() })
}

func quoteTalos(nodes []Node) []string {
	return quoteNodes(nodes, func(n Node) []string { return n.stall().ListEvidence() })
}

func (e examination) describeFirmwareUpdate(nodes []Node) Diagnosis {
	override := func(n Node) advice.Step {
		return advice.PowerCycle.Of(e.Cluster, n.Name).Run().Noting("that can ruin the mainboard, so it must be confirmed at a terminal")
	}

	isOff := func(n Node) bool { return n.Power == Off }
	powerOn := func(n Node) advice.Step { return advice.PowerOn.Of(e.Cluster, n.Name).Run() }

	evidence := append(quoteBMCs(nodes), "That can take an hour, and no job cuts the power meanwhile.")
	if i := slices.IndexFunc(nodes, isOff); i >= 0 {
		evidence = append(evidence, nodes[i].Name+" is powered off. Some boards are, while their BIOS is written.")
	}

	return Diagnosis{
		Summary:  say(nodes, "is updating its firmware", "are updating their firmware"),
		Evidence: evidence,
		Next:     e.awaitHealth(),
		Instead: slices.Concat(
			[]advice.Step{e.openConsole(nodes).If("to watch it")},
			offer(nodes, isOff, "has lost its power, and the update makes no progress", powerOn),
			offer(nodes, Node.acceptsPowerCycle, "makes no progress for hours", override),
		),
	}
}

// describeInPOST offers nothing that reinstalls or boots another Talos, because the firmware has not got that far.
func (e examination) describeInPOST(nodes []Node) Diagnosis {
	d := Diagnosis{Summary: say(nodes, "is in POST", "are in POST"), Evidence: quoteBMCs(nodes)}

	mayHang := func(n Node) bool { return n.acceptsPowerCycle() && !n.report().HasCritical() }
	d.Instead = e.offerPowerCycle(nodes, mayHang)

	if !nodes[0].isStuckInPOST() {
		d.Evidence = append(d.Evidence, "The self-test of a large server can take ten minutes.")
		d.Next = e.awaitHealth()
		d.Instead = slices.Concat([]advice.Step{e.openConsole(nodes).If("if that takes longer")}, d.Instead, e.offerDeadRemoval(nodes))

		return d
	}

	d.Summary = say(nodes, "has not got through its POST", "have not got through their POST")
	d.Next = e.openConsole(nodes)
	d.Instead = slices.Concat(d.Instead, e.offerHold(nodes, "needs a repair", "need a repair"), e.offerDeadRemoval(nodes))

	return d
}

func (e examination) describeVolumeFailed(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  say(nodes, "cannot finish its boot, because a volume has failed", "cannot finish their boot, because a volume has failed"),
		Evidence: append(quoteTalos(nodes), quoteBMCs(nodes)...),
		Next:     e.replaceDisk(),
		Instead:  []advice.Step{e.correctDisk(nodes[:1], "correct it, and name the disk by its path in /dev/disk/by-id")},
	}
}

func (e examination) describeNoTimeSync(nodes []Node) Diagnosis {
	evidence := quoteNodes(nodes, func(n Node) []string { return []string{n.stall().Clock} })
	evidence = append(evidence, "Since Talos 1.14, the default server is asked by NTS, which needs TCP port 4460.")

	work := "set " + advice.NameTimeSetting(nodes[0].OwnNetwork) + " to a time server that the nodes can reach"

	return Diagnosis{
		Summary:  say(nodes, "waits for time sync", "wait for time sync"),
		Evidence: evidence,
		Next:     advice.ConfigApply.Of(e.Cluster).Run().After(work),
		Instead:  []advice.Step{e.awaitHealth().If("after a boot or an outage of the server")},
	}
}

func (e examination) describePullFailed(nodes []Node) Diagnosis {
	const work = "make the registry or its mirror reachable from the node"

	n := nodes[0]
	d := Diagnosis{Summary: say(nodes, "cannot pull an image", "cannot pull an image"), Evidence: quoteTalos(nodes), Next: e.awaitHealth().After(work)}

	// A control plane that only lacks its kubelet still votes in etcd.
	mayGoDown := n.stall().Pull.Service == "etcd" || e.canSpare(n)
	if n.stall().Pull.GaveUp && n.BMC != "" && mayGoDown {
		d.Next = advice.PowerCycle.Of(e.Cluster, n.Name).Run().After(work)
	}

	if n.stall().Pull.GaveUp {
		d.Evidence = append(d.Evidence, "Talos only tries again in its next boot.")
	}

	correction := advice.ConfigApply.Of(e.Cluster, n.Name).Run().After("correct it")
	d.Instead = []advice.Step{correction.If("if the machine config names the wrong mirror or image")}

	return d
}
