package daemon

import (
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	waitsForWindow  = "the next maintenance window"
	waitsForProblem = "this problem to be resolved: "
	maxUpgradePause = 15 * time.Minute
)

// retryUpgrades ends the pause of every waiting upgrade, because the reason for it may be gone.
func (q *rolloutQueue) retryUpgrades() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.requested {
		r.backoff = backoff{}
	}
}

// retryNow plans a waiting request again, since a cordon or a node that was down may have been its obstacle.
func (q *rolloutQueue) retryNow(name string) {
	q.comparisons.compareSoon(name)
	q.mu.Lock()
	defer q.mu.Unlock()
	if r := q.requested[name]; r != nil {
		r.waits, r.problem, r.backoff = "", "", backoff{}
	}
}

// retryLater lets an upgrade wait after an error. Each pause is longer than the previous one.
func (q *rolloutQueue) retryLater(r *requestedUpgrade, err error) {
	if other := q.jobs.findObstructing(err); other != nil {
		q.waitForJob(r, other)

		return
	}

	q.mu.Lock()
	r.backoff = r.backoff.next(10*retryInterval, maxUpgradePause)
	until := r.backoff.until
	q.mu.Unlock()
	q.wait(r, err, until)
}

// waitForJob lets an upgrade follow a job of this daemon. That needs no operator and no pause, so it is no problem.
func (q *rolloutQueue) waitForJob(r *requestedUpgrade, other *job) {
	q.mu.Lock()
	r.behind = other
	r.waits, r.problem, r.obstacles = "", "", nil
	r.backoff = backoff{}
	q.mu.Unlock()

	if !r.Automatic { // an automatic one is probably overtaken by an operator who has started the same
		q.events.announce(r.Request.Cluster, r.Run, lifecycle.Pending, "the "+kindOf(r.Request).Noun+" is waiting for "+describeEndOf(other), nil)
	}
}

func describeEndOf(j *job) string { return "the end of the " + j.past.What() + " " + j.past.ID }

// listObstacles returns the findings of a blocked plan, that of the hold that has stopped a node's turn, or a missing image.
func listObstacles(problem error) []api.Obstacle {
	if errors.Is(problem, talos.ErrImageNotFound) {
		return []api.Obstacle{{Code: kinds.CodeImageNotFound, Text: problem.Error(), Hint: "revert or correct the version or the schematic"}}
	}

	var stop interface{ Finding() finding.Finding }
	if errors.As(problem, &stop) {
		f := stop.Finding()
		return []api.Obstacle{{Code: string(f.Code), Nodes: []string{f.Node}, Text: f.Node + ": " + f.Text, Hint: f.Hint}}
	}
	blocked, _ := errors.AsType[blockedPlan](problem)
	return cluster.Summary(blocked.plan).Findings
}

// wait lets an upgrade wait for the end of a problem, or else for its window, and announces a new reason.
func (q *rolloutQueue) wait(r *requestedUpgrade, problem error, until time.Time) {
	state, why := lifecycle.Pending, waitsForWindow
	if problem != nil {
		state, why = lifecycle.Held, waitsForProblem+problem.Error()
	}
	q.mu.Lock()
	r.problem, r.obstacles = fault.Text(problem), listObstacles(problem)
	isNew := r.waits != why
	r.waits, r.backoff.until = why, until
	q.mu.Unlock()
	if isNew {
		q.events.announce(r.Request.Cluster, r.Run, state, "until "+until.UTC().Format("2006-01-02 15:04 MST")+" the "+kindOf(r.Request).Noun+" is waiting for "+why, nil)
	}
}

// blockedUpgrades returns why each cluster's requested upgrade cannot go on. A closed window does not count.
func (q *rolloutQueue) blockedUpgrades() map[string]string {
	q.mu.Lock()
	defer q.mu.Unlock()
	blocked := map[string]string{}
	for name, r := range q.requested {
		if r.problem != "" && !hasActive[*rolloutOp](q.jobs, name) {
			blocked[name] = r.waits
		}
	}
	return blocked
}

// findDueRequest returns the request of a cluster if it should be tried now, and otherwise nil.
func (q *rolloutQueue) findDueRequest(cluster string, settings Settings) *requestedUpgrade {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.requested[cluster]
	if r == nil || r.working || r.isBehindJob() || time.Now().Before(r.backoff.until) {
		return nil
	}
	if r.Automatic && !settings.allows(r.Request) {
		return nil
	}
	return r
}

// endWork hands the request of a person over to the reconciler.
func (q *rolloutQueue) endWork(r *requestedUpgrade) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r.working = false
}
