package standins

import (
	"context"
	"fmt"
	"testing"
	"time"
)

const runnerNamespace = "ci"

// Runners keeps each node busy with a job of GitLab and one of GitHub, and has an idle runner of GitHub.
// It follows executors/kubernetes/kubernetes.go of gitlab.com/gitlab-org/gitlab-runner, and
// controllers/actions.github.com of github.com/actions/actions-runner-controller.
type Runners struct {
	cluster   *Cluster
	remaining time.Duration
	jobs      []*job

	begun, finished, killed int
}

type job struct {
	Node     string
	IsGitHub bool
	// Pod is "" between two jobs.
	Pod string
	ID  int

	hasStarted bool
	end        time.Time
}

// StartRunners returns when the jobs run. A job goes on until its node has been cordoned for the given time.
func (c *Cluster) StartRunners(t testing.TB, remaining time.Duration, nodes ...string) *Runners {
	t.Helper()
	r := &Runners{cluster: c, remaining: remaining}
	for _, node := range nodes {
		r.jobs = append(r.jobs, &job{Node: node}, &job{Node: node, IsGitHub: true})
	}

	c.run(t, &operator{namespace: runnerNamespace, manifest: loadManifest(t, "runners.yaml"), state: r.jobs, step: r.step})
	c.AwaitReady(t, runnerNamespace, len(r.jobs)+len(nodes))

	return r
}

// Count returns how many jobs have finished, and how many have lost their pods before that.
func (r *Runners) Count() (finished, killed int) {
	r.cluster.change(func() { finished, killed = r.finished, r.killed })

	return finished, killed
}

func (r *Runners) step(_ context.Context, v view) {
	for _, j := range r.jobs {
		isRunning := v.isServing(v.findPod(runnerNamespace, j.Pod))

		switch {
		case j.Pod == "" && v.isSchedulable(j.Node):
			r.begun++
			j.ID, j.Pod = r.begun, fmt.Sprint("runner-", r.begun)
		case !j.hasStarted:
			j.hasStarted = isRunning
		case !isRunning:
			r.killed++
			*j = job{Node: j.Node, IsGitHub: j.IsGitHub}
		case v.isSchedulable(j.Node):
			j.end = v.now.Add(r.remaining)
		case v.now.After(j.end):
			r.finished++
			*j = job{Node: j.Node, IsGitHub: j.IsGitHub}
		}
	}
}
