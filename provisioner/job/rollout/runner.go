// Package rollout rolls a change out to the running nodes of a cluster, without losing the quorum of etcd. One loop, in
// rollout.go, owns every guard. A Change says what is done: an upgrade of Talos, a new machine config, a reboot, a
// defragmentation of etcd, or a kind of another package.
//
// A plan contains the order of the nodes and every reason against an upgrade. Before and after each node, a gate waits
// until the cluster is healthy. In between, the node goes through the states in state.go. What the node then reports
// about itself decides whether its upgrade succeeded. The package reaches nodes, Kubernetes and the state through the
// interfaces in clients.go.
package rollout

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Runner changes one cluster.
type Runner struct {
	o    Options
	kind Change // nil until Plan or Run is called

	// unrecovered has the workloads that turns have left down.
	unrecovered resultNotes
	coverage    coverage
	// continued is the approval of the unfinished run that a plan continues, or nil.
	continued *approval.Plan
	// drains is nil outside of Run.
	drains *drainChecks
	// isRunning is true during Run.
	isRunning bool

	// shown is the approval of the last result of Plan.
	shown *approval.Plan

	// excludedInTurn are the nodes that the inventory excludes, but whose turn an earlier process has begun.
	excludedInTurn []string

	// replaced is the ID of the unfinished run that a recovery takes the place of.
	replaced string
	// preempts is the stopped run that the last result of Plan goes before, or nil.
	preempts *OtherRun
	// former are the records of an earlier run that may have left a node to repair.
	former []Record
	// outdated are the records of this run whose nodes were reinstalled.
	outdated []Record
	// repairsAPI is true if the last result of Plan repairs a node while the Kubernetes API is down or takes no writes. unlocked are the locks
	// that could not be taken then, and are taken before any other node changes.
	repairsAPI bool
	unlocked   []Locker
	unlocks    []func(context.Context) error

	// switchesCA is true once the control planes are known to differ in their Kubernetes CA, now or later in the run.
	switchesCA atomic.Bool

	// passedAtStart has the probes that each worker passed before this process began a task. It is only written while no task runs.
	passedAtStart map[string][]string

	run   Run
	runMu sync.Mutex // guards run while tasks are running

	pulled map[string]bool // "host image" for each image that pullAhead has pulled
	skips  sync.Map        // what was skipped or left out, and whether an event has said so

	mu          sync.Mutex
	roles       map[string]string    // the last known role of each node
	latest      map[string]Record    // of each node in the run
	unavailable map[string]bool      // nodes that this process has begun with, until they take pods again
	sought      map[string]time.Time // when a gate has last searched for each node
}

// New returns an error if a necessary option is missing.
func New(o Options) (*Runner, error) {
	o, err := o.complete()
	if err != nil {
		return nil, err
	}
	return &Runner{
		o: o, pulled: map[string]bool{}, roles: map[string]string{}, latest: map[string]Record{}, unavailable: map[string]bool{},
		sought: map[string]time.Time{},
	}, nil
}

// Options returns the options with their defaults.
func (r *Runner) Options() Options { return r.o }

// RunID names a new run. A run that is continued keeps its own name.
func (r *Runner) RunID() string { return r.o.RunID }

// Unfinished names the unfinished run of the cluster. It is empty if there is none.
func (r *Runner) Unfinished(ctx context.Context) (string, error) {
	run, found, err := r.o.Store.Run(ctx, r.o.Cluster)
	if err != nil || !found || !run.Finished.IsZero() {
		return "", err
	}
	return run.ID, nil
}

// Plan looks at the cluster and returns what Run would do. It changes nothing.
func (r *Runner) Plan(ctx context.Context) (plan Plan, err error) {
	if r.kind, err = r.change(); err != nil {
		return Plan{}, err
	}
	unselected := r.o.Exclude
	run, other, err := r.loadUnfinished(ctx)
	if err == nil {
		plan, err = r.plan(ctx, "")
	}
	if err != nil {
		return plan, err
	}
	r.o.Continue = r.o.Continue || run.ID != "" && !other && plan.Repairs() // a repair needs no --continue
	r.shown, r.repairsAPI = r.approve(plan, run), plan.repairsAPI()
	plan.Opens, plan.Continues, plan.Owed = r.Opens(), run.ID, run.Begun
	plan.Replaces = r.replaced
	plan.Findings = append(plan.Findings, r.checkFindings(ctx, plan)...)
	plan.Findings = append(plan.Findings, r.planProbePod(ctx, plan)...)
	plan.Findings = append(plan.Findings, r.planDowntime(ctx, plan)...)
	plan.Findings = append(plan.Findings, r.planStorage(ctx, plan, run)...)
	if kind := run.Software.kind(); other {
		plan.Findings = append(plan.Findings, unfinishedFinding(run))
	} else if kept := namesExcept(run.Excluded, unselected); len(kept) > 0 {
		plan.Findings = append(plan.Findings, finding.Find(finding.CodeStillExcluded, "", "the unfinished %s excludes %s", kind.Noun, strings.Join(kept, ", ")))
	}
	if r.preempts != nil {
		f := unfinishedFinding(r.preempts.Run)
		f.Blocks = finding.ScopeNote
		f.Text += "; this change goes first, and leaves it open"
		plan.Findings = append(plan.Findings, f)
	}
	if !other {
		plan.Findings = append(plan.Findings, r.findRenamedNodes(run, plan.survey.Machines)...)
	}
	if run.ID != "" && !other && len(plan.tasks) > 0 && r.o.Wanted != nil {
		if err := r.o.Wanted(ctx, plan.tasks[0].Record); err != nil {
			plan.Withdrawn = err.Error()
		}
	}
	r.planSnapshot(&plan, run)
	return plan, nil
}

func unfinishedFinding(run Run) finding.Finding {
	title := kinds.Fill(run.Software.kind().Title, "{cluster}", run.Cluster, "{to}", run.Target.String())
	return finding.Find(finding.CodeUnfinished, "", "the %s is unfinished (%s)", title, run.ID).About(run.Cluster, "")
}

// loadUnfinished returns the cluster's unfinished run, or the zero Run. other is true if it has another kind or target.
func (r *Runner) loadUnfinished(ctx context.Context) (run Run, other bool, err error) {
	r.preempts, r.continued = nil, nil
	run, found, err := r.o.Store.Run(ctx, r.o.Cluster)
	if err == nil {
		err = r.recall(ctx, run)
	}
	if err != nil || !found || !run.Finished.IsZero() {
		return Run{}, false, err
	}
	if replaces, err := r.replacesRun(ctx, run); replaces || err != nil {
		r.replaced = run.ID
		return Run{}, false, err
	}
	if r.preempts, err = r.preempt(ctx, run); r.preempts != nil || err != nil {
		return Run{}, false, err
	}
	if other = run.Software != r.o.Software || run.Target != r.o.Target; !other {
		r.continued = run.Approved
		_, err = r.loadRecords(ctx, run)
	}
	return run, other, err
}

// loadRecords reads the nodes of a run from the store.
func (r *Runner) loadRecords(ctx context.Context, run Run) ([]Record, error) {
	records, err := r.o.Store.Records(ctx, r.o.Cluster, run.ID)
	if err != nil {
		return nil, err
	}
	if records, r.outdated, err = r.splitReinstalled(ctx, run, records); err != nil {
		return nil, err
	}
	r.settleExclusions(run, records)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range records {
		if run.Software.kind().Version == kinds.KubernetesVersion && record.Disruption == DisruptionReboot { // schema 4 had the component only in the step
			record.Disruption, record.Component, record.More = DisruptionNone, cmp.Or(record.Step, record.FailedStep), true
		}
		r.roles[record.Node], r.latest[record.Node] = record.Role, record
	}
	return records, nil
}

// settleExclusions decides which nodes a continued run leaves out. A commit that excludes a node in the middle of its turn
// has the same effect as without the interruption: the node is finished or uncordoned. One that has failed with its change
// can be neither, so it stays out.
func (r *Runner) settleExclusions(run Run, records []Record) {
	for _, n := range records {
		before := n
		before.State, before.Step = n.FailedIn, n.FailedStep
		if broken := n.State == lifecycle.Failed && before.applied(); n.touched() && !broken && slices.Contains(r.o.ExcludedByInventory, n.Node) {
			r.excludedInTurn = append(r.excludedInTurn, n.Node)
		}
	}
	r.o.Exclude = slices.Concat(namesExcept(r.o.Exclude, r.excludedInTurn), run.Excluded)
}

func namesExcept(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// plan makes a plan of the cluster as it is now. The nodes that a run has begun with are in flight, except the one that
// finishing names.
func (r *Runner) plan(ctx context.Context, finishing string) (Plan, error) {
	s, err := r.Survey(ctx)
	if err != nil {
		return Plan{}, err
	}
	approved, policy := r.currentRun().Approved, r.policy()
	var down []finding.Finding
	for i := range s.Machines {
		m := &s.Machines[i]
		m.Last = r.recordOf(m.Name)
		m.InFlight = m.Last.Node != "" && m.Last.touched() && m.Name != finishing
		if m.leftOut = leftOut(approved, policy, *m); m.leftOut && !slices.Contains(r.o.Exclude, m.Name) {
			r.skips.LoadOrStore("skipping "+m.Name+", which the approved plan does not include, or the inventory has excluded since", false)
			// Nobody has told the run to go on without a node that has only joined or was released.
			if k := m.Kubernetes; k != nil && !k.Ready && !slices.Contains(policy.Exclude, m.Name) {
				down = append(down, finding.Find(finding.CodeNotReady, m.Name, "its Node object %s is not Ready", k.Name))
			}
		}
	}
	plan, tasks, err := r.kind.Plan(ctx, s)
	plan.Software, plan.survey, plan.tasks = r.o.Software, s, tasks
	plan.Findings = append(plan.Findings, down...)
	plan.explainUnknownTalos()
	plan.nameHints(r.o.Cluster)
	return plan, err
}

// recordOf returns the record of a node in the run. It is zero if the run has not begun with the node.
func (r *Runner) recordOf(node string) Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest[node]
}

// records returns the records of the run, sorted by name.
func (r *Runner) records() []Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	records := make([]Record, 0, len(r.latest))
	for _, name := range slices.Sorted(maps.Keys(r.latest)) {
		records = append(records, r.latest[name])
	}
	return records
}

// hasFailed says whether a node of the run has failed.
func (r *Runner) hasFailed() bool {
	return slices.ContainsFunc(r.records(), func(n Record) bool { return n.State == lifecycle.Failed && !slices.Contains(r.o.Exclude, n.Node) })
}

// controlPlanes returns the number of control planes.
func (r *Runner) controlPlanes() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := 0
	for _, role := range r.roles {
		if role == ControlPlane {
			count++
		}
	}
	return count
}

// knowsAllRoles reports whether no node may be a further control plane.
func (r *Runner) knowsAllRoles() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.Contains(slices.Collect(maps.Values(r.roles)), "")
}

// track remembers how far a node is.
func (r *Runner) track(record Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest[record.Node] = record
	r.unavailable[record.Node] = record.touched() && record.State != lifecycle.Uncordoned && record.State != lifecycle.Failed
}

// rest notes that nothing more is done to a node. Other nodes would wait in vain for it to make a check pass.
func (r *Runner) rest(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unavailable, node)
}

// othersUnavailable says whether this process has made any nodes unavailable that are not in the list.
func (r *Runner) othersUnavailable(nodes []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, unavailable := range r.unavailable {
		if unavailable && !slices.Contains(nodes, name) {
			return true
		}
	}
	return false
}
