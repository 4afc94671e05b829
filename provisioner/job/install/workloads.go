package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// baselineLife is how long the counts from before a drain stay in force. A workload that is down for longer is taken as it is.
const baselineLife = 24 * time.Hour

// workloadGuard ends the reinstallation of a drained node only when its workloads are back (I27). The counts are in the
// cluster's record, so they outlast a kill, and also keep a later run from draining the next node.
type workloadGuard struct{ n *node }

func (w workloadGuard) isOwn(d record.DrainedNode) bool {
	return d.Site == w.n.run.Site && d.Node == w.n.Name
}

func isExpired(d record.DrainedNode) bool { return time.Since(d.At) > baselineLife }

func (w workloadGuard) listDrained() ([]record.DrainedNode, error) {
	cluster, err := w.n.env.registry().Find(w.n.Cluster)
	return slices.DeleteFunc(slices.Clone(cluster.Drained), isExpired), stateFailure(cluster, err)
}

func (w workloadGuard) forget(gone record.DrainedNode) error {
	return stateFailure(w.n.env.registry().Update(w.n.Cluster, func(c *record.Cluster) {
		c.Drained = slices.DeleteFunc(c.Drained, func(d record.DrainedNode) bool { return d.Site == gone.Site && d.Node == gone.Node })
	}))
}

// recordBaseline keeps the counts of an earlier attempt, whose drain may have lowered them.
func (w workloadGuard) recordBaseline(ctx context.Context, object guard.Node) error {
	n := w.n
	if object.IgnoresWorkloads || object.API.Workloads() == nil || n.goal != api.UntilReady {
		return nil
	}
	drained, err := w.listDrained()
	if err != nil || slices.ContainsFunc(drained, w.isOwn) {
		return err
	}
	before, err := object.RecordWorkloads(ctx, false, n.tell)
	if err != nil || len(before.Workloads) == 0 {
		return err
	}
	own := record.DrainedNode{Site: n.run.Site, Node: n.Name, At: time.Now().UTC(), Before: before}
	return stateFailure(n.env.registry().Update(n.Cluster, func(c *record.Cluster) {
		c.Drained = append(slices.DeleteFunc(c.Drained, isExpired), own)
	}))
}

// findShortages names the workloads that an ended reinstallation of another node has left short. A node that has not come
// back at all only counts for maxUnavailable.
func (w workloadGuard) findShortages(ctx context.Context, g guard.Reinstall, cluster guard.Cluster) ([]finding.Finding, error) {
	api := cluster.Workloads()
	if api == nil || g.NoWorkloadWait {
		return nil, nil
	}
	drained, err := w.listDrained()
	var found []finding.Finding
	for _, d := range drained {
		if w.isOwn(d) || w.n.run.away.has(func(other *node) bool { return other.Name == d.Node }) {
			continue
		}
		switch now, errAPI := api.Compare(ctx, d.Before, false); {
		case errAPI != nil:
			found = append(found, finding.Find(finding.CodeKubernetesAPI, "", "count the Ready pods of %s: %v", d.Node, errAPI))
		case !now.NodeReady:
		case len(now.Shortages) == 0:
			err = errors.Join(err, w.forget(d))
		default:
			withoutReason := func(string) string { return "" } // only the other node could redact it
			f := finding.Find(finding.CodeNotReady, "", "since the drain of %s, %s", d.Node, now.Describe(withoutReason))
			f.Hint = now.Advise()
			found = append(found, f)
		}
	}
	return found, err
}

func (w workloadGuard) awaitReturn(ctx context.Context, returnToService func(context.Context)) error {
	n := w.n
	drained, err := w.listDrained()
	i := slices.IndexFunc(drained, w.isOwn)
	if i < 0 {
		return err
	}
	g, err := n.env.guardsOf(ctx, n.run.Run)
	if err != nil {
		return err
	}
	if !g.NoWorkloadWait {
		returnToService(ctx)
		err = w.awaitPods(ctx, g, drained[i].Before)
	}
	if err == nil && !g.NoWorkloadWait {
		err = w.awaitStorage(ctx, g)
	}
	if short, timedOut := errors.AsType[*guard.WorkloadError](err); timedOut {
		return &Failure{
			Cause: api.CauseWorkloads, Err: fmt.Errorf("it is installed and Ready, but %w", short), Hint: short.Hint + "; " + api.CauseHints[api.CauseWorkloads],
		}
	}
	if err != nil {
		return err
	}
	return w.forget(drained[i])
}

// awaitStorage ends the turn of a node only when the data is as redundant as before, also if no node follows (I27).
func (w workloadGuard) awaitStorage(ctx context.Context, g guard.Reinstall) error {
	n := w.n
	cluster, err := g.Connect(ctx, false)
	if err != nil {
		return err
	}

	var faults string

	wait := guard.Wait{Since: time.Now(), Poll: g.Timeouts.Poll, Tell: n.tell}
	wait.OthersAway = func() bool { return n.run.away.has(isReinstalling) }
	wait.Look = func(ctx context.Context) ([]guard.Obstacle, error) {
		now := guard.NewStorage(cluster, g.Custom.ListChecks()).Read(ctx).Without(n.run.approval().Degraded)
		if faults = now.DescribeFaults(); len(now.Faults) == 0 {
			return nil, nil
		}

		return []guard.Obstacle{{Text: faults, Patience: guard.RecoveryPatience(g.Timeouts.Gate), Left: now.CountMissing()}}, nil
	}

	if _, err := wait.Await(ctx); err != nil || faults == "" {
		return err
	}

	return &guard.WorkloadError{Problem: faults, Hint: "wait until the storage has recovered, or repair it"}
}

func (w workloadGuard) awaitPods(ctx context.Context, g guard.Reinstall, before workloads.Baseline) error {
	n := w.n
	var api workloads.API
	err := guard.Retry(ctx, time.Now().Add(g.Timeouts.Gate), g.Timeouts.Poll, func() error {
		cluster, err := g.Connect(ctx, false)
		if err != nil {
			return err
		}
		if api = cluster.Workloads(); api == nil {
			return &guard.WorkloadError{Problem: "its workloads cannot be read", Hint: "check the Kubernetes API"}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return guard.WorkloadWait{
		API: api, Before: before, Rebooted: true, Timeout: g.Timeouts.Verify, Poll: g.Timeouts.Poll, Tell: n.tell,
		OthersAway: func() bool { return n.run.away.has(isReinstalling) },
		Redact: func(message string) string {
			redacted, _ := n.admin.Redact(ctx, n.host(), message) // the pod is named without its reason
			return redacted
		},
	}.Await(ctx)
}

// isReinstalling is false for a node that waits for its drain or its workloads, or two would wait for each other.
func isReinstalling(n *node) bool { return n.State().Between(lifecycle.Armed, lifecycle.Installed) }
