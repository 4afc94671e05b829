package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// This file lets status and describe ask the machines if no daemon does.

// source is the kind of daemon that answers a command.
type source int

const (
	servingDaemon source = iota // it probes by itself
	ownDaemon
	otherCommand // it probes on request, and knows which nodes its job is changing
)

func findSource(ctx context.Context, d session.Daemon) source {
	if d.Own() {
		return ownDaemon
	}

	runs, _ := d.Remote.Runs(ctx) // the daemon of a command always has them
	if slices.ContainsFunc(runs, func(r api.RunInfo) bool { return r.Attended }) {
		return otherCommand
	}

	return servingDaemon
}

// observer asks the machines of the command's inventory.
type observer struct {
	s *session.Session

	// tree is nil until the inventory is read, and after readErr.
	tree     *inventory.Tree
	findings inventory.Findings
	readErr  error
}

// readInventory reads it once. A mistake in it must not hide the state, so errors are only kept.
func (o *observer) readInventory() {
	if o.tree == nil && o.readErr == nil {
		o.tree, o.findings, o.readErr = session.ReadInventory(o.s.App, o.s.Config)
	}
}

var errNotInInventory = errors.New("it is not in the inventory")

// checkInventory says why the machines of a cluster cannot be asked, or returns nil.
func (o *observer) checkInventory(cluster string) error {
	if o.readErr != nil {
		return o.readErr
	}

	nodes := slices.DeleteFunc(slices.Clone(o.tree.Nodes), func(n inventory.Node) bool { return n.Cluster != cluster })
	read := isolation.Inventory{Folder: o.s.Config.Inventory, Nodes: o.tree.Nodes, Findings: o.findings}

	switch {
	case !read.Allows(isolation.Running, nodes):
		return fmt.Errorf("the inventory has errors, which `%s` shows", o.s.Flags.Propose(string(advice.Validate)))
	case len(nodes) == 0:
		return errNotInInventory
	}

	return nil
}

// observation is what a serving daemon would say about some clusters.
type observation struct {
	// failures has an entry for each of the clusters. It says why its machines were not asked, or is nil.
	failures map[string]error
	// isInterim means that the machines are still being asked, and that only statuses are known.
	isInterim bool

	statuses   []api.NodeStatus
	verdicts   []api.ClusterHealth
	conditions []api.Condition
}

// covers reports whether the machines of a cluster were asked.
func (seen observation) covers(cluster string) bool {
	err, isWanted := seen.failures[cluster]

	return isWanted && err == nil
}

func (seen observation) listCovered() (clusters []string) {
	for cluster := range seen.failures {
		if seen.covers(cluster) {
			clusters = append(clusters, cluster)
		}
	}

	return clusters
}

// lacksMembers reports whether neither the state nor an answer shows an installed node of a cluster.
func (seen observation) lacksMembers(cluster string) bool {
	return seen.covers(cluster) && !slices.ContainsFunc(seen.verdicts, func(h api.ClusterHealth) bool { return h.Cluster == cluster })
}

// isYetToBeInstalled reports whether a condition only says that nodes are silent which have no reason to respond yet.
func (seen observation) isYetToBeInstalled(c api.Condition) bool {
	isMarked := slices.ContainsFunc(seen.statuses, func(n api.NodeStatus) bool { return n.Cluster == c.Cluster && n.Health.Machine.Install })
	needsPerson := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool { return b.Cause != causes.NeverSeen || !isMarked })

	return seen.lacksMembers(c.Cluster) && c.Running == "" && !needsPerson
}

// replaceConditions puts the observed conditions in place of those that follow from the state alone.
func (seen observation) replaceConditions(stored []api.Condition) []api.Condition {
	all := slices.DeleteFunc(slices.Clone(stored), func(c api.Condition) bool { return seen.covers(c.Cluster) })

	for _, c := range seen.conditions {
		if seen.covers(c.Cluster) && !seen.isYetToBeInstalled(c) {
			all = append(all, c)
		}
	}

	slices.SortStableFunc(all, func(a, b api.Condition) int { return strings.Compare(a.Cluster, b.Cluster) })

	return all
}

// observe asks the machines of some clusters. If that takes long, it calls interim with what they have answered so far, unless
// that is nil. It only fails if ctx ends.
func (o *observer) observe(ctx context.Context, clusters []string, interim func(observation)) (observation, error) {
	seen := observation{failures: map[string]error{}}
	for _, cluster := range clusters {
		seen.failures[cluster] = nil
	}

	if len(clusters) == 0 {
		return seen, ctx.Err()
	}

	need := session.Need{Duty: daemon.Plans, Detached: true, Read: func() error { return o.useInventory(seen) }}

	err := o.s.WithDaemon(ctx, need, func(ctx context.Context, d session.Daemon) error {
		if err := o.askClusters(ctx, d, seen, interim); err != nil {
			return err
		}

		return o.readResults(ctx, d, &seen)
	})
	for _, cluster := range seen.listCovered() {
		seen.failures[cluster] = err
	}

	return seen, ctx.Err()
}

// useInventory notes the clusters that the inventory does not allow to ask, and fails if none is left.
func (o *observer) useInventory(seen observation) error {
	o.readInventory()
	o.s.Tree = o.tree

	for cluster := range seen.failures {
		seen.failures[cluster] = o.checkInventory(cluster)
	}

	if len(seen.listCovered()) == 0 {
		return errNotInInventory
	}

	return nil
}

// nodesAtOnce stays well below the 1,024 neighbours that Linux keeps.
const nodesAtOnce = 512

// askClusters asks several clusters at a time, and notes their failures.
func (o *observer) askClusters(ctx context.Context, d session.Daemon, seen observation, interim func(observation)) error {
	fleet, err := d.Fleet(ctx, o.s.Flags.Cluster)
	if err != nil {
		return err
	}

	sizes := map[string]int{}
	for _, n := range fleet {
		sizes[n.Cluster]++
	}

	if interim != nil {
		soFar := observation{failures: maps.Clone(seen.failures), isInterim: true}

		stop := o.s.IfLate(func() {
			soFar.statuses, _ = d.Statuses(ctx, o.s.Flags.Cluster) // without them, no node has answered yet
			interim(soFar)
		})
		defer stop()
	}

	shared, end := memo.Share(ctx)
	defer end()

	clusters := seen.listCovered()
	failures := make([]error, len(clusters))
	turns := semaphore.NewWeighted(nodesAtOnce)

	var asking sync.WaitGroup

	for i, cluster := range clusters {
		asking.Go(func() {
			weight := int64(min(sizes[cluster], nodesAtOnce/2))
			if failures[i] = turns.Acquire(shared, weight); failures[i] != nil {
				return
			}
			defer turns.Release(weight)

			failures[i] = o.askCluster(shared, d, cluster, sizes[cluster])
		})
	}

	asking.Wait()

	for i, cluster := range clusters {
		seen.failures[cluster] = failures[i]
	}

	return nil
}

// askCluster compares after the sweep, because rendering the configs could make the nodes miss their timeouts.
func (o *observer) askCluster(ctx context.Context, d session.Daemon, cluster string, size int) error {
	if _, err := d.Diagnose(ctx, cluster); err != nil {
		return err
	}

	if !d.Own() { // a comparison would write to the state of the other command's job
		return nil
	}

	verdicts, err := d.ClusterHealths(ctx, cluster)
	if err != nil || len(verdicts) == 0 { // it has no member to compare
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(size)*time.Second)
	defer cancel()

	// All nodes are compared, because every view has the same condition of the cluster (I23).
	if _, err := d.Compare(ctx, cluster, api.NodeSelection{}); err != nil { // the health stands, and the sync status is Unknown
		o.s.Log.Info("the nodes were not compared with the inventory", "cluster", cluster, "error", err)
	}

	return nil
}

func (o *observer) readResults(ctx context.Context, d session.Daemon, seen *observation) (err error) {
	cluster := o.s.Flags.Cluster

	if seen.statuses, err = d.Statuses(ctx, cluster); err != nil {
		return err
	}

	if seen.verdicts, err = d.ClusterHealths(ctx, cluster); err != nil {
		return err
	}

	seen.conditions, err = o.s.AllConditions(ctx, d, cluster)

	return err
}
