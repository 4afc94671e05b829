package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/internal/approval"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/upgrade/components"
	"github.com/talos-provision/provision/provisioner/web"
)

// requestedUpgrade is an upgrade that a person or a commit requested, and that has not ended. It is
// stored, so that it continues when the daemon restarts, or when another controller leads the site.
type requestedUpgrade struct {
	Request web.UpgradeRequest `json:"request"`
	By      string             `json:"by"`
	// Automatic means that a change of the inventory requested it, and not a person.
	Automatic bool `json:"automatic,omitempty"`
	// Run is the ID of the upgrade after it has begun. An unfinished upgrade of the cluster with another
	// ID belongs to a person.
	Run string `json:"run,omitempty"`
	// Confirmed is the plan that a person has confirmed. An upgrade only stores its approval when its first
	// node begins, which may be windows later. It is nil for automatic requests and those of earlier releases.
	Confirmed *approval.Plan `json:"confirmed,omitempty"`

	// The following fields belong to this process.
	waits string // the reason for the wait, for people
	// problem is the error whose end it waits for, and obstacles are the findings behind it.
	problem   string
	obstacles []web.Obstacle
	backoff   backoff // the upgrade waits until its end
	working   bool    // the request of a person is being executed
}

const (
	waitsForWindow  = "the next maintenance window"
	waitsForProblem = "the end of this problem: "
	maxUpgradePause = 15 * time.Minute
)

// requestMark is the name of the mark that keeps the requested upgrade of a cluster.
func (d *Daemon) requestMark(cluster string) string {
	return "upgrade asked in site " + d.opts.Site + ": " + cluster
}

// loadRequested takes the requested upgrades of this site from the state.
func (d *Daemon) loadRequested() {
	requested, err := d.openRequests()
	if err != nil {
		d.opts.Log.Error("interrupted upgrades cannot be read, and are not continued", "error", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requested = map[string]*requestedUpgrade{}
	maps.Copy(d.requested, requested)
}

// openRequests reads the requested upgrades of this site. If one cannot be read, a person must request it
// again. It removes those whose upgrade has ended, because a command may have finished or abandoned it
// while no daemon ran.
func (d *Daemon) openRequests() (map[string]*requestedUpgrade, error) {
	marks, err := d.opts.Store.Marks()
	if err != nil {
		return nil, err
	}
	requested, removed := map[string]*requestedUpgrade{}, map[string]string{}
	for name, text := range marks {
		cluster, found := strings.CutPrefix(name, d.requestMark(""))
		if !found || text == "" {
			continue
		}
		r := &requestedUpgrade{}
		var run upgrade.Run
		_, err := d.opts.Store.UpgradeRun(cluster, &run)
		switch err = errors.Join(err, json.Unmarshal([]byte(text), r)); {
		case err != nil:
			d.opts.Log.Error("an interrupted upgrade cannot be read, and is not continued", "cluster", cluster, "error", err)
		case run.ID == r.Run && !run.Finished.IsZero():
			removed[name] = ""
		default:
			requested[cluster] = r
		}
	}
	return requested, d.opts.Store.SetMarks(removed)
}

// forgetRequested leaves all upgrades to the controller that leads the site.
func (d *Daemon) forgetRequested() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		d.requested = map[string]*requestedUpgrade{}
	}
}

// saveRequested stores a requested upgrade. The upgrade then continues until
// it has ended, even if this process dies.
func (d *Daemon) saveRequested(r *requestedUpgrade) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	marks := map[string]string{d.requestMark(r.Request.Cluster): string(text)}
	if err := d.opts.Store.SetMarks(marks); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requested[r.Request.Cluster] = r
	return nil
}

// dropRequested removes the requested upgrade of a cluster, if there is one. Only a person can continue
// it then.
func (d *Daemon) dropRequested(cluster string) error {
	d.mu.Lock()
	found := d.requested[cluster] != nil
	delete(d.requested, cluster)
	d.changes[cluster]++
	d.mu.Unlock()
	if !found {
		return nil
	}
	return d.opts.Store.SetMarks(map[string]string{d.requestMark(cluster): ""})
}

// retryUpgrades ends the pause of every waiting upgrade, because the reason for it may be gone.
func (d *Daemon) retryUpgrades() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.requested {
		r.backoff = backoff{}
	}
}

// continueUpgrade plans a requested upgrade, and executes it if nothing prevents this. After an error, the
// upgrade has not begun.
func (d *Daemon) continueUpgrade(l *leading, r *requestedUpgrade) error {
	request, err := d.nextRequest(r)
	if _, g := d.current(); err == nil && !request.Continue && len(nodesIn(g, request.Cluster)) == 0 {
		d.announce(request.Cluster, "", lifecycle.Pending, "the upgrade that waited is dropped, because the inventory no longer has the cluster", nil)
		return d.dropRequested(request.Cluster)
	}
	if err == nil && r.Automatic {
		err = d.refuseSuspended(request.Cluster)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	u, plan, err := d.planFollowing(ctx, request, r.Automatic)
	if err != nil {
		return err
	}
	if r.Confirmed != nil && !request.Continue {
		if refusal := approval.AuthorizePlan(*r.Confirmed, plan.Approval()); refusal != nil { // I18
			d.announce(request.Cluster, r.Run, lifecycle.Held, "the upgrade that waited is dropped, because "+refusal.Text+": request it again", nil)
			return d.dropRequested(request.Cluster)
		}
	}
	// A half upgraded node, a step "after" and the end of a withdrawn upgrade do not wait for the window.
	urgent := plan.Has(upgrade.ActionResume) || len(plan.Owed) > 0 || plan.Withdrawn != ""
	switch {
	case r.Automatic && (cluster.Admit(plan, request.Continue) != nil || !urgent && d.blockedUpgrades()[request.Cluster] != "" && stillBlocked(plan)):
		return blockedPlan{plan}
	case !plan.Opens.IsZero() && !urgent:
		d.wait(r, nil, plan.Opens)
		return nil
	}
	return d.runRequested(ctx, l, r, d.rolloutJob(u, request, plan, r.By, cancel), plan)
}

// runRequested carries out the job of a requested upgrade. After an error, it has not begun.
func (d *Daemon) runRequested(ctx context.Context, l *leading, r *requestedUpgrade, j *job, plan upgrade.Plan) (err error) {
	if j.automatic = r.Automatic; j.automatic {
		if j.machines, err = d.budgetReboots(plan); err != nil {
			return err
		}
	}
	j.begun = func() {
		if err := d.saveRun(r, j.past.ID); err != nil {
			d.opts.Log.Error("the ID of an upgrade is not stored, so it would not continue after a restart", "run", j.past.ID, "error", err)
		}
	}
	if err := d.start(ctx, l, j); err != nil {
		return err
	}
	<-j.ended
	d.settleRequested(l, r, j.result, j.err)
	if errors.Is(j.err, upgrade.ErrWithdrawn) || errors.Is(j.err, upgrade.ErrClosed) {
		_ = clock.Sleep(l.ctx, retryInterval) // the next plan follows at once, and may end in the same way
	}
	return nil
}

// blockedPlan is the error of a plan whose findings keep it from beginning.
type blockedPlan struct{ plan upgrade.Plan }

func (b blockedPlan) Error() string { return cluster.Explain(b.plan) }

// stillBlocked reports whether an upgrade that was blocked would only wait and stop again. Each such attempt
// would fill the history, and hide the block from the metric meanwhile.
func stillBlocked(plan upgrade.Plan) bool {
	return len(plan.Blocked()) > 0 || slices.ContainsFunc(plan.Findings, func(f upgrade.Finding) bool { return f.Code == upgrade.CodeCheckFailed })
}

// saveRun stores the ID of an upgrade that has begun. Another process recognises the upgrade by it.
func (d *Daemon) saveRun(r *requestedUpgrade, run string) error {
	d.mu.Lock()
	r.Run = run
	if r.waits == waitsForWindow {
		r.waits = ""
	}
	d.mu.Unlock()
	if !d.isRequested(r) {
		return nil
	}
	return d.saveRequested(r)
}

// isRequested returns false if a person has stopped the upgrade meanwhile.
func (d *Daemon) isRequested(r *requestedUpgrade) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.requested[r.Request.Cluster] == r
}

// errManual means that the daemon may not continue an unfinished upgrade, because a person started it.
var errManual = errors.New("an earlier upgrade of the cluster is unfinished: carry it on with --continue, or end it with --abandon")

// nextRequest returns the request for an upgrade. If the upgrade has begun, the request continues it.
func (d *Daemon) nextRequest(r *requestedUpgrade) (web.UpgradeRequest, error) {
	request := r.Request
	if r.Automatic && request.ToKubernetes != "" && request.Manifests == "" { // schema 4 stored it so
		request.Manifests = string(components.ManifestsApply)
	}
	var run upgrade.Run
	found, err := d.opts.Store.UpgradeRun(request.Cluster, &run)
	switch {
	case err != nil:
		return request, err
	case !found || !run.Finished.IsZero():
		return request, nil
	case run.ID != r.Run:
		return request, errManual
	}
	request.Continue, request.To, request.ToKubernetes = true, "", "" // the stored upgrade has its target
	return request, nil
}

// settleRequested decides whether the daemon continues an upgrade that has just ended or was
// interrupted.
func (d *Daemon) settleRequested(l *leading, r *requestedUpgrade, result upgrade.Result, err error) {
	switch {
	case !d.isRequested(r), l.ctx.Err() != nil: // a person stopped it, or the next leader continues it
		return
	case errors.Is(err, upgrade.ErrHook) && (errors.Is(err, upgrade.ErrClosed) || errors.Is(err, upgrade.ErrWithdrawn)):
		d.retryLater(r, err)
		return
	case errors.Is(err, upgrade.ErrClosed):
		d.retryUpgrades() // the next plan says when the maintenance window opens
		return
	case err != nil && r.Automatic && !errors.Is(err, upgrade.ErrFailed) && !errors.Is(err, upgrade.ErrHeld) && !errors.Is(err, upgrade.ErrWithdrawn):
		d.retryLater(r, cmp.Or(d.refuseSuspended(r.Request.Cluster), err))
		return
	}
	// The upgrade is complete, or a person must look at the failure.
	name := r.Request.Cluster
	if r.Automatic {
		d.announceEnd(r.Request, result, err)
	}
	if err := d.dropRequested(name); err != nil {
		d.opts.Log.Error("the end of an upgrade is not stored, so the daemon may start it again", "cluster", name, "error", err)
	}
}

// announceEnd tells how an upgrade ended that no person watches. The next comparison says what is left.
func (d *Daemon) announceEnd(r web.UpgradeRequest, result upgrade.Result, err error) {
	target := result.Software.At(result.Target)
	if rollout.Of(result.Software).Configures {
		target = "the machine config of the inventory"
	}
	switch {
	case slices.ContainsFunc(result.Nodes, func(n upgrade.Record) bool { return n.Verdict == upgrade.VerdictUndone }):
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "a node has undone its new machine config, and no further node gets it: commit a correction", err)
	case err == nil && r.Nodes == "":
		d.announce(r.Cluster, result.Run, lifecycle.Upgraded, "every node runs "+target, nil)
	case err == nil:
		d.announce(r.Cluster, result.Run, lifecycle.Upgraded, "these nodes run "+target+": "+strings.ReplaceAll(r.Nodes, ",", ", "), nil)
	case errors.Is(err, upgrade.ErrFailed):
		d.announce(r.Cluster, result.Run, lifecycle.Failed, "the daemon does not continue the upgrade: look at the node that failed, then continue it with `provision upgrade --cluster "+r.Cluster+" --continue`", err)
	case errors.Is(err, upgrade.ErrWithdrawn):
		d.announce(r.Cluster, result.Run, lifecycle.Pending, "the upgrade to "+target+" has ended, because the inventory no longer asks for it", nil)
	}
}

// retryLater lets an upgrade wait after an error. Each pause is longer than the previous one.
func (d *Daemon) retryLater(r *requestedUpgrade, err error) {
	d.mu.Lock()
	r.backoff = r.backoff.next(10*retryInterval, maxUpgradePause)
	until := r.backoff.until
	d.mu.Unlock()
	d.wait(r, err, until)
}

// wait lets an upgrade wait for the end of a problem, or else for its window, and announces a new reason.
func (d *Daemon) wait(r *requestedUpgrade, problem error, until time.Time) {
	state, why := lifecycle.Pending, waitsForWindow
	if problem != nil {
		state, why = lifecycle.Held, waitsForProblem+problem.Error()
	}
	blocked, _ := errors.AsType[blockedPlan](problem)
	d.mu.Lock()
	r.problem, r.obstacles = errorText(problem), cluster.Summary(blocked.plan).Findings
	isNew := r.waits != why
	r.waits, r.backoff.until = why, until
	d.mu.Unlock()
	if isNew {
		d.announce(r.Request.Cluster, r.Run, state, "until "+until.UTC().Format("2006-01-02 15:04 MST")+" the upgrade waits for "+why, nil)
	}
}

// announce stores an event about a whole cluster.
func (d *Daemon) announce(cluster, run string, state lifecycle.State, text string, err error) {
	d.tell(store.Event{Run: run, Cluster: cluster, State: string(state), Message: text, Error: errorText(err)})
}

func (d *Daemon) tell(e store.Event) {
	e.Time = time.Now().UTC()
	if err := d.opts.Store.Tell(e); err != nil {
		d.opts.Log.Error("an event is not stored", "cluster", e.Cluster, "event", e.Message, "error", err)
		return
	}
	d.published(e)
}
