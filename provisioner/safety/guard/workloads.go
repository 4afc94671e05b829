package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// DescribeDowntime returns the notes of a plan that takes some Nodes down in turn.
func DescribeDowntime(ctx context.Context, client Kubernetes, nodes []string) []string {
	api := client.Workloads()
	if api == nil || len(nodes) == 0 {
		return nil
	}
	downtime, err := api.FindDowntime(ctx, nodes)
	if err != nil {
		return []string{"it is unknown which workloads will have downtime: " + err.Error()}
	}
	return downtime.Describe()
}

// RecordWorkloads counts the Ready pods before the node's change. A kubeconfig that may not read their owners gets an empty
// baseline, and tell says so.
func (n Node) RecordWorkloads(ctx context.Context, keepsPods bool, tell func(string) error) (workloads.Baseline, error) {
	var before workloads.Baseline
	err := Retry(ctx, time.Now().Add(n.Patience), n.Poll, func() (err error) {
		before, err = n.API.Workloads().Record(ctx, n.Name, keepsPods)
		if errors.Is(err, workloads.ErrForbidden) {
			return Permanent(err)
		}
		return err
	})
	switch {
	case errors.Is(err, workloads.ErrForbidden):
		return workloads.Baseline{Node: n.Name}, tell("not verified: " + err.Error())
	case err != nil:
		return before, fmt.Errorf("count the Ready pods of %s: %w", n.Name, err)
	}
	return before, nil
}

// WorkloadWait is the wait for the workloads of one node (I27).
type WorkloadWait struct {
	API      workloads.API
	Before   workloads.Baseline
	Rebooted bool
	// Timeout begins again whenever a workload comes closer to its count.
	Timeout, Poll time.Duration
	// OthersAway reports whether another node is down. The time does not count meanwhile, unless a pod fails on this node.
	OthersAway func() bool
	Redact     func(string) string
	Tell       func(message string) error
	// NoteSkipped gets each workload that still lacks a pod when the wait ends. It may be nil.
	NoteSkipped func(workloads.Ref)
}

// WorkloadError means that the workloads of a node did not come back in time.
type WorkloadError struct{ Problem, Hint string }

func (e *WorkloadError) Error() string { return e.Problem }

const (
	// The first looks are quick, because most pods start within seconds.
	firstLooksPerPoll = 10
	// quietPolls is the least distance between two messages.
	quietPolls = 6
)

// Await returns nil when one look finds all workloads back, and a *WorkloadError after the timeout.
func (w WorkloadWait) Await(ctx context.Context) error {
	deadline := time.Now().Add(w.Timeout)
	pause := w.Poll / firstLooksPerPoll
	best := progress{}
	var last workloads.Comparison
	var told string
	var nextMessage time.Time
	for {
		now, err := w.compare(ctx, last.Shortages)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && len(now.Shortages) == 0:
			return w.tellSkipped(now.Skipped)
		case best.note(now.Shortages), w.mayBeDueToOthers(now):
			deadline = time.Now().Add(w.Timeout)
		case !time.Now().Before(deadline):
			return &WorkloadError{Problem: w.describe(now, err), Hint: now.Advise()}
		}
		last = now
		if !time.Now().Before(nextMessage) {
			nextMessage = time.Now().Add(quietPolls * w.Poll)
			if message := "waiting: " + w.describe(now, err) + Until(deadline); message != told {
				told = message
				if err := w.Tell(message); err != nil {
					return err
				}
			}
		}
		if err := clock.Sleep(ctx, pause); err != nil {
			return err
		}
		pause = min(pause+pause/firstLooksPerPoll, w.Poll)
	}
}

// compare spares the API server: it only asks about all workloads again when those that were short are back.
func (w WorkloadWait) compare(ctx context.Context, short []workloads.Shortage) (workloads.Comparison, error) {
	if len(short) > 0 {
		few := w.Before
		few.Workloads = slices.DeleteFunc(slices.Clone(few.Workloads), func(c workloads.Count) bool {
			return !slices.ContainsFunc(short, func(s workloads.Shortage) bool { return s.Ref == c.Ref })
		})
		now, err := w.API.Compare(ctx, few, w.Rebooted)
		if err != nil || len(now.Shortages) > 0 {
			return now, err
		}
	}
	return w.API.Compare(ctx, w.Before, w.Rebooted)
}

func (w WorkloadWait) mayBeDueToOthers(now workloads.Comparison) bool {
	failsHere := slices.ContainsFunc(now.Shortages, func(s workloads.Shortage) bool { return s.PodNode == w.Before.Node })
	return !failsHere && w.OthersAway()
}

func (w WorkloadWait) describe(now workloads.Comparison, err error) string {
	if err != nil {
		return "it is unknown whether its workloads are back: " + err.Error()
	}
	return now.Describe(w.Redact)
}

func (w WorkloadWait) tellSkipped(skipped []workloads.Ref) error {
	for _, ref := range skipped {
		if w.NoteSkipped != nil {
			w.NoteSkipped(ref)
		}
		if err := w.Tell(fmt.Sprintf("not waiting for %s, which lacks a Ready pod and has the annotation %s", ref, workloads.SkipAnnotation)); err != nil {
			return err
		}
	}
	return nil
}

// progress has the best result of each workload so far. So a pod that keeps crashing cannot prolong a wait.
type progress map[workloads.Ref]int

// note reports whether a workload has come further than ever.
func (p progress) note(shortages []workloads.Shortage) (advanced bool) {
	for _, s := range shortages {
		best, known := p[s.Ref]
		score := s.Ready + s.Updated
		p[s.Ref] = max(best, score)
		if known && score > best {
			advanced = true
		}
	}
	return advanced
}
