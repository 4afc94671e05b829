package condition

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// This file joins the probes with the holds and the open jobs, for the diagnosis of the machines.

func (f Facts) describeMachines() diagnosis.Facts {
	facts := diagnosis.Facts{Cluster: f.Cluster, Quorum: f.Health.Quorum, Waiting: f.nameWaitingJob()}
	facts.NeedsBackupKey = f.NeedsBackupKey
	facts.IsOfCommand = f.IsOfCommand
	facts.HadEtcd = !f.Record.EtcdSince.IsZero()
	facts.Restoring = slices.ContainsFunc(f.Restores.Unfinished, func(r api.UnfinishedRestore) bool { return r.Cluster == f.Cluster })
	jobs := f.findJobsOfNodes()

	for _, status := range f.listMachines() {
		n := probe.DescribeNode(status.Node, status.Health, f.findHold(status.Node, status.Health))
		n.Job = max(n.Job, jobs[n.Name])

		if n.ControlPlane && n.Reach != diagnosis.Healthy && facts.Waiting != "" { // no job takes a second one away
			n.Job = max(n.Job, diagnosis.Needs)
		}
		if stale := f.Restores.StaleOf(f.Cluster, n.Name); stale != nil {
			n.StaleEtcd = stale.Text()
			n.Since = stale.Since
		}
		if f.isChangedSinceProbe(n.Name) {
			n.Reach = diagnosis.Unknown
		}
		if n.StaleEtcd != "" && f.isBusy() { // the running job may be its reinstallation
			n.StaleEtcd = ""
			n.Job = diagnosis.Owns
		}
		if status.Health.Restoring || f.hasNeverWorked(status) && !isInFirmware(status.Health) {
			n.Job = diagnosis.Owns
		}
		if n.Reach == diagnosis.Silent && n.NeverReady && f.isHeldAsInstalled(n.Name) {
			n.Job = min(n.Job, diagnosis.Needs)
		}

		facts.Nodes = append(facts.Nodes, n)
	}

	return facts
}

// listMachines returns the members, and the nodes of which only the state has something to say.
func (f Facts) listMachines() []api.NodeStatus {
	var all []api.NodeStatus

	isListed := map[string]bool{}
	for _, n := range f.Nodes {
		if n.Health.Member {
			isListed[n.Node] = true
			all = append(all, n)
		}
	}

	add := func(name string) {
		if !isListed[name] {
			isListed[name] = true
			all = append(all, api.NodeStatus{Node: name})
		}
	}

	for _, hold := range f.Holds {
		add(hold.Node)
	}
	for _, m := range f.Restores.Stale {
		if m.Cluster == f.Cluster {
			add(m.Node)
		}
	}

	return all
}

// findHold believes the state, because the probe may be older than a release. Only the probe follows a renamed node.
func (f Facts) findHold(node string, h api.NodeHealth) *store.Hold {
	i := slices.IndexFunc(f.Holds, func(hold store.Hold) bool { return hold.Node == node })
	if i < 0 && h.Held {
		i = slices.IndexFunc(f.Holds, func(hold store.Hold) bool { return f.findHealth(hold.Node).Status == "" })
	}

	if i < 0 {
		return nil
	}

	return &f.Holds[i]
}

// nameWaitingJob returns "" if no rollout, installation or removal is left to do.
func (f Facts) nameWaitingJob() string {
	switch {
	case f.Rollout.IsStopped():
		return "the " + f.rolloutTitle()
	case len(f.Record.Open) > 0:
		j := f.Record.Open[0]
		return kinds.NameJob(j.Kind, j.Run, j.Nodes)
	case len(f.rollouts()) > 0:
		r := f.rollouts()[0]
		return "the " + title(api.UpgradeInfo{Software: r.Kind, Target: r.Target})
	}

	return ""
}

func (f Facts) findJobsOfNodes() map[string]diagnosis.Job {
	jobs := map[string]diagnosis.Job{}

	if f.Rollout.IsStopped() {
		for _, n := range slices.Concat(f.Rollout.Nodes, f.Rollout.Progress.Waiting) {
			isLeft := n.State != string(lifecycle.Upgraded)
			if f.isInTurn(n.Node) || isLeft && n.Role == rollout.ControlPlane { // a worker that waits is only left out
				jobs[n.Node] = diagnosis.Needs
			}
		}
	}

	for _, j := range f.Record.Open {
		names, _ := inventory.ParseHostlist(j.Nodes) // a rollout names none
		for _, name := range names {
			jobs[name] = max(jobs[name], f.judgeOwnership(j, name))
		}
	}

	return jobs
}

// judgeOwnership leaves a node that still has its installation to the diagnosis, whose steps keep that.
func (f Facts) judgeOwnership(j record.OpenJob, node string) diagnosis.Job {
	if j.Kind == record.KindRemoval {
		return diagnosis.Owns
	}

	h := f.findHealth(node)
	isEmptied := slices.ContainsFunc(j.Targets, func(t record.Target) bool { return t.Node == node && t.Emptied })
	isNew := !slices.ContainsFunc(j.Targets, func(t record.Target) bool { return t.Node == node })
	mayBootItsDisk := h.Power == string(bmc.Off) && h.Machine.WipedBy == ""
	hasNoSystem := !mayBootItsDisk && (isEmptied || isNew || h.Machine.WipedBy != "")

	if j.Kind == record.KindInstall && hasNoSystem && !isInFirmware(h) {
		return diagnosis.Owns
	}

	return diagnosis.Needs
}

// isInFirmware reports whether the BMC shows a POST or an update, which no installation gets a machine past.
func isInFirmware(h api.NodeHealth) bool {
	return h.Machine.Report != nil && h.Machine.Report.IsBeforeBoot()
}

// isInTurn reports whether the newest rollout has begun to change a node, and has not finished it.
func (f Facts) isInTurn(node string) bool {
	return slices.ContainsFunc(f.Rollout.Nodes, func(n api.UpgradeNode) bool {
		return n.Node == node && !slices.Contains([]lifecycle.State{lifecycle.Pending, lifecycle.Held, lifecycle.Upgraded}, lifecycle.State(n.State))
	})
}

func (f Facts) findHealth(node string) api.NodeHealth {
	return first(f.Nodes, func(n api.NodeStatus) bool { return n.Node == node }).Health
}

// findMachines returns a finder for some causes of the diagnosis.
func findMachines(isWanted func(causes.Cause) bool) func(Facts) []api.Blocker {
	return func(f Facts) (found []api.Blocker) {
		for _, d := range f.machines {
			if isWanted(d.Cause) {
				found = append(found, f.describeDiagnosis(d))
			}
		}

		return found
	}
}

func (f Facts) describeDiagnosis(d diagnosis.Diagnosis) api.Blocker {
	b := api.Blocker{
		Cause: d.Cause, Nodes: d.Nodes, Summary: d.Summary, Evidence: d.Evidence, Detail: d.Detail,
		Since: d.Since, Seen: d.Seen, Step: d.Next, Instead: d.Instead,
	}

	switch {
	case d.Cause == causes.StaleEtcd:
		b.Code = api.BlockerStaleEtcd
	case d.Cause.IsUrgent():
		b.Reason = first(f.Health.Findings, func(issue api.HealthIssue) bool { return issue.Node == d.Nodes[0] }).Code
	default:
		b.Reason = string(finding.CodeHeld)
	}

	return b
}

func isHoldOfJob(c causes.Cause) bool { return c == causes.HoldBlocksJob }

// repairs returns the held nodes that do not work. They do not hide a job that goes on without them.
func repairs(f Facts) []api.Blocker {
	if running, _ := f.running(); running != "" {
		return nil
	}

	return findMachines(func(c causes.Cause) bool { return c == causes.OnHold })(f)
}

// isExplained reports whether the diagnosis has a cause for a node.
func (f Facts) isExplained(node string) bool {
	return slices.ContainsFunc(f.machines, func(d diagnosis.Diagnosis) bool { return slices.Contains(d.Nodes, node) })
}

// The findings that follow from a control plane that is down, and those that follow from a lost quorum too.
var (
	symptomsOfMember = []string{
		string(verdict.EtcdMembers), string(verdict.EtcdUnreachable), string(verdict.EtcdNoLeader), string(verdict.EtcdLeaders),
		string(finding.CodeQuorum), string(finding.CodeControlPlaneLeftOut),
	}
	symptomsOfQuorum = []string{string(verdict.NotRunning), string(verdict.NotReady), string(verdict.NotRegistered), string(verdict.APIDown)}
)

// isSymptom reports whether the diagnosis explains a finding of the verdict or of a plan.
func (f Facts) isSymptom(code string, nodes ...string) bool {
	if code == string(finding.CodeKubernetesAPI) && findDeadEndpoint(f) != nil {
		return true
	}

	nodes = slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return name == "" })
	if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(name string) bool { return !f.isExplained(name) }) {
		return true
	}

	lacksMember := slices.ContainsFunc(f.machines, func(d diagnosis.Diagnosis) bool {
		return slices.ContainsFunc(d.Nodes, f.isMissingControlPlane)
	})

	if lacksMember && f.Health.Quorum == api.QuorumLost {
		return strings.HasPrefix(code, "etcd-") || slices.Contains(symptomsOfQuorum, code) || slices.Contains(symptomsOfMember, code)
	}

	return lacksMember && slices.Contains(symptomsOfMember, code)
}

// listUnexplained returns the findings that make the cluster unhealthy, and that neither the diagnosis nor a job accounts for.
func (f Facts) listUnexplained() []api.HealthIssue {
	isLeftToJob := map[string]bool{}
	for _, n := range f.machineFacts.Nodes {
		isRestored := n.ControlPlane && f.machineFacts.Restoring
		isLeftToJob[n.Name] = (n.Job == diagnosis.Owns || isRestored) && (n.NeverReady || n.Reach != diagnosis.Unhealthy)
	}

	return slices.DeleteFunc(slices.Clone(f.Health.Findings), func(issue api.HealthIssue) bool {
		if issue.Node == "" && f.awaitsBootstrap() {
			return true
		}

		return issue.Status != api.ClusterUnhealthy || isLeftToJob[issue.Node] || f.isChangedSinceProbe(issue.Node) || f.isSymptom(issue.Code, issue.Node)
	})
}

// unseenCluster is for a command without a state, which cannot tell a new cluster from one that is off. The power-on comes
// first, because it loses nothing. A daemon keeps probing instead.
func unseenCluster(f Facts) []api.Blocker {
	var names []string
	for _, n := range f.Nodes {
		if probe.IsNeverSeen(n.Health) && n.Health.Machine.BMC != "" {
			names = append(names, n.Node)
		}
	}

	isBlank := len(f.Jobs) == 0 && len(f.Holds) == 0 && len(f.Record.Open) == 0
	if !f.IsOfCommand || !isBlank || len(names) == 0 || len(names) < len(f.Nodes) {
		return nil
	}

	return []api.Blocker{{
		Nodes: names, Summary: "no node responds, and the state does not know whether they are installed",
		Step:    advice.PowerOn.Of(f.Cluster, names...).Run().Noting("if this cluster has run before, its servers may be off"),
		Instead: []advice.Step{advice.Plan.Of(f.Cluster).Run().As(advice.StepInspect).If("if it is not installed yet")},
	}}
}
