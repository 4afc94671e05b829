package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A repair is the turn of a node that a config or a Talos version may have broken. The health of the cluster and the user's checks do not delay
// it, because they may fail for that very reason. Repairs go first and one at a time, and the gates hold again for every
// other node. A hold, the approval, the window and the quorum of etcd count as always.

// Repairs reports whether the plan begins with the repair of a node.
func (p Plan) Repairs() bool { return len(p.repaired()) > 0 }

// resumesRelief reports whether the plan begins with an interrupted turn that makes room in etcd.
func (p Plan) resumesRelief() bool {
	return slices.ContainsFunc(p.with(ActionResume), func(n PlanNode) bool { return n.machine.Last.Relieves })
}

// repairsAPI reports whether the plan begins with a repair while the Kubernetes API is down or takes no writes.
func (p Plan) repairsAPI() bool {
	return (p.Repairs() || p.resumesRelief()) && (p.survey.KubernetesErr != nil || p.survey.Etcd.NoSpace())
}

// repaired names the nodes to repair. Those that are down come first, because the quorum may need the others. The leader of
// a full etcd comes last.
func (p Plan) repaired() []string {
	var down, up, leader []string
	for _, n := range p.with(ActionUpgrade) {
		switch {
		case !slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeRepair }):
		case n.Leader && n.machine.relieves:
			leader = append(leader, n.Node)
		case p.survey.ails(n.machine), n.machine.recovers:
			down = append(down, n.Node)
		default:
			up = append(up, n.Node)
		}
	}
	return slices.Concat(down, up, leader)
}

// putRepairsFirst also covers a node that is a version ahead, and so in none of the batches. The gates are open while a
// repair is planned, so no healthy node may go before it.
func putRepairsFirst(batches [][]string, repaired []string) (ordered [][]string) {
	for _, name := range repaired {
		ordered = append(ordered, []string{name})
	}
	for _, batch := range batches {
		if others := namesExcept(batch, repaired); len(others) > 0 {
			ordered = append(ordered, others)
		}
	}
	return ordered
}

// checkRepair announces a repair.
func checkRepair(p planner, m Machine, _ *PlanNode) []finding.Finding {
	if !m.repair {
		return nil
	}
	if m.relieves {
		f := finding.Find(finding.CodeRepair, m.Name, "etcd takes no writes, so the node is not drained, and only the quorum is checked; NOSPACE is disarmed when every member has room")
		f.Hint = "" // to exclude a member would keep the alarm
		return []finding.Finding{f}
	}
	text := "this is a repair: it goes first and alone, even if the cluster is unhealthy or a check fails; other nodes wait until the cluster is healthy"
	if m.repairsQuorum {
		text = "etcd has no leader, so this change without a reboot goes to each control plane in turn; other nodes wait until the cluster is healthy"
	}
	if m.recovers {
		text = "it has not come back from an upgrade, so its BMC power cycles it into a network boot, and it installs that version again; it keeps its config and its data"
	}
	if p.NoDrain && m.Last.Cordoned {
		text += "; with --no-drain it stays cordoned"
	}
	return []finding.Finding{finding.Find(finding.CodeRepair, m.Name, "%s", text)}
}

// repairAlone completes the hint for a node that the gates keep from its new config.
func repairAlone(cluster string, m Machine) string {
	if m.Installing {
		return "; it was never seen Ready, so send its config with " + advice.Install.Of(cluster).Inline()
	}
	return "; if its config is the cause, repair it alone with " + advice.ConfigApply.Of(cluster, m.Name).Inline()
}

// allowRepairs turns the findings about health into notes if the plan begins with a repair. Otherwise it says how to ask for one.
func (p planner) allowRepairs(plan *Plan) {
	for i, n := range plan.Nodes {
		if n.machine.recovers && n.Action == ActionHold { // the note would promise a network boot
			plan.Nodes[i].Findings = slices.DeleteFunc(n.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeRepair })
		}
	}
	repaired := plan.repaired()
	if len(repaired) == 0 {
		for _, n := range plan.with(ActionUpgrade) {
			p.offerRepair(n)
		}
		return
	}
	waive := func(found []finding.Finding) {
		for i, f := range found {
			if f.Blocks == finding.ScopeRun && (transient[f.Code] || f.Code == finding.CodeEtcdAlarm || f.Code == finding.CodeEtcdTwo) {
				found[i].Blocks, found[i].Hint = finding.ScopeNote, ""
			}
		}
	}
	waive(plan.Findings)
	for _, n := range plan.Nodes {
		waive(n.Findings)
	}
	if first, _ := plan.node(repaired[0]); first.Role == ControlPlane && !first.machine.repairsQuorum {
		plan.Findings = append(plan.Findings, quorumFindings(p.Survey, p.Cluster, first.Node, first.machine.Running, len(first.Stops) > 0, p.MaxRaftLag)...)
	}
}

// offerRepair adds the command for a repair to the finding that a node is unhealthy.
func (p planner) offerRepair(n PlanNode) {
	i := slices.IndexFunc(n.Findings, func(f finding.Finding) bool {
		return f.Code == finding.CodeNotRunning || f.Code == finding.CodeNotReady
	})

	switch {
	case i < 0:
	case p.lacksLeader() && n.machine.mayRepairQuorum():
		n.Findings[i].Hint += "; if their config is the cause, repair the control planes with " + advice.ConfigApply.Of(p.Cluster).Inline()
	case len(n.Keys) > 0:
		n.Findings[i].Hint += repairAlone(p.Cluster, n.machine)
	case p.Software == SoftwareTalos && len(n.Stops) > 0:
		upgrade := advice.Upgrade.Of(p.Cluster, n.Node).With("--to", p.Target.String())
		n.Findings[i].Hint += "; if its Talos version is the cause, upgrade it alone with " + upgrade.Inline()
	}
}

// quorumFindings returns the reason not to repair a control plane now (I13). There is none if its etcd is known to be down,
// or if the others have a quorum without it. A member that only fails to answer us may still vote (I14).
func quorumFindings(s Survey, cluster, name string, seen talos.Running, reboots bool, maxLag uint64) []finding.Finding {
	usual := s.findEtcdProblems(cluster, maxLag)
	if s.Etcd.NoSpace() { // a full member still votes
		usual = slices.DeleteFunc(usual, func(f finding.Finding) bool { return f.Code == finding.CodeEtcdAlarm })
	}
	if !reboots {
		usual = withoutTwoMembers(usual)
	}
	crashed := slices.ContainsFunc(seen.Crashes, func(c talos.Crash) bool { return c.Service == "etcd" })
	down := s.Etcd.Status[name].Err != nil && (crashed || seen.Etcd.State != "" && seen.Etcd.State != "Running")
	voters, others := 0, 0
	for _, m := range s.Etcd.Members {
		if m.Learner {
			continue
		}
		voters++
		if node := s.Etcd.NodeOf(m.ID); node != "" && node != name && s.Etcd.Status[node].Leader != 0 {
			others++
		}
	}
	needed := voters/2 + 1
	if reboots && s.isWorkingMember(name, seen) { // nothing is urgent enough to give up the margin of a larger etcd
		needed = max(needed, voters-1)
	}
	knowsAllRoles := !slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Running.Role == "" })
	isAlone := voters == 1 || voters == 0 && knowsAllRoles && len(s.controlPlanes()) == 1
	if len(usual) == 0 || down || isAlone || others >= needed {
		return nil
	}
	return []finding.Finding{finding.Find(finding.CodeQuorum, name, "etcd may need its member for the quorum: %s known to be healthy", english.Plural(others, "other member is", "other members are"))}
}

// isWorkingMember reports whether a control plane shows no sign of the failure for which it is repaired.
func (s Survey) isWorkingMember(name string, seen talos.Running) bool {
	etcdWorks := s.Etcd.Status[name].Err == nil && !s.Etcd.NoSpace()
	return etcdWorks && verdict.Unready(seen) == "" && len(verdict.Unconverged(advice.Subject{Node: name}, seen)) == 0
}

// asRepair completes the first record of a turn. A repair takes over the cordon of the turn that has failed.
func (r *Runner) asRepair(m Machine, record *Record) {
	if record.Repair = m.repair; !m.repair {
		return
	}
	record.Message = "repair: " + record.Message
	if last := r.lastRecord(m); last.State != lifecycle.Upgraded && !m.relieves {
		record.Probes = last.Probes
		record.Workloads = last.Workloads
	}
	switch k := m.Kubernetes; {
	case m.relieves: // a cordon is a write
		record.Relieves, record.KubernetesName = true, ""
	case r.o.NoDrain:
	case k != nil && k.Ours:
		record.KubernetesName, record.Cordoned = k.Name, true
	case m.repairsQuorum && !r.lastRecord(m).Cordoned: // it is not drained
	case k == nil && !m.Running.Kubernetes.Unregistered: // the API may be down, and an uncordon only removes our own cordon
		record.KubernetesName, record.Cordoned = m.Running.Kubernetes.Name, m.Running.Kubernetes.Name != ""
	}
}

// unhealthy is Runner.unhealthy for a step in the middle of a turn.
func (n *node) unhealthy(ctx context.Context, finishing string) ([]finding.Finding, error) {
	if n.record.Repair {
		return nil, nil
	}
	return n.r.unhealthy(ctx, finishing)
}

// ifEvictable skips a step of the drain if the node of a repair cannot end its pods, or Kubernetes is down.
func ifEvictable(step handler, next lifecycle.State) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if !n.record.Repair || n.record.KubernetesName == "" {
			return step(ctx, n)
		}
		switch object, err := n.r.nodeObject(ctx, n.record.KubernetesName); {
		case err != nil && next == lifecycle.Cordoned:
			return transition{State: next, Message: fmt.Sprintf("%s: %v", kinds.NotCordoned, err)}, ctx.Err()
		case err != nil:
			return transition{State: next, Message: fmt.Sprintf("%s: %v", kinds.NotDrained, err)}, ctx.Err()
		case !object.Ready && next == lifecycle.Drained:
			return transition{State: next, Message: kinds.NotDrained + ", because it is not Ready"}, nil
		}
		return step(ctx, n)
	}
}

// endRepair uncordons the node when it has its whole config. It reports whether a further repair follows, before which the
// cluster cannot be expected to be healthy.
func (n *node) endRepair(ctx context.Context) (more bool, err error) {
	if !n.record.Repair || n.record.More {
		return n.record.Repair, nil
	}
	if n.record.Cordoned {
		if err := n.uncordon(ctx); err != nil {
			return false, err
		}
		if err := n.enterStep(ctx, stepNone, "it is schedulable again", func(r *Record) { r.Cordoned = false }); err != nil {
			return false, err
		}
	}
	if n.record.Relieves {
		if full, err := n.disarm(ctx); full || err != nil {
			return full, err
		}
	}
	plan, err := n.r.plan(ctx, n.record.Node)
	return plan.Repairs(), err
}

// resume finishes what an earlier process has begun, unless a repair must come first. The Lease is only taken after the
// repairs, because it needs an etcd that takes writes.
func (e *rollout) resume(ctx context.Context) (repairing bool, err error) {
	if len(e.unlocked) > 0 || e.o.Software.kind().Configures && slices.ContainsFunc(e.records(), Record.touched) {
		plan, err := e.plan(ctx, "")
		if err == nil && plan.resumesRelief() {
			if err = e.finishBegun(ctx, func(r Record) bool { return r.Relieves }); err == nil {
				plan, err = e.plan(ctx, "")
			}
		}
		switch {
		case err != nil || plan.Repairs():
			return true, err
		case len(e.unlocked) > 0 && plan.survey.Etcd.NoSpace():
			return false, Parked(e.o.Cluster, plan.Blocked())
		}
	}
	for _, locker := range e.unlocked {
		if err := e.lock(ctx, locker); err != nil {
			return false, err
		}
	}
	if err := e.endOutdatedTurns(ctx); err != nil {
		return false, err
	}
	return false, e.finishBegun(ctx, func(Record) bool { return true })
}

// repairHint completes the hint of a failure that the new config may have caused.
func (r Record) repairHint() string {
	if !r.mayRunConfig() || !slices.Contains([]Verdict{VerdictNotReady, VerdictUnfit, VerdictStranded, VerdictWorkloads, VerdictStorage}, r.Verdict) {
		return ""
	}
	return "; if the new config is the cause, revert or fix it, and " + advice.ConfigApply.Of(r.Cluster).Inline() + " repairs the node"
}
