package daemon

import (
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/status/backlog"
)

// This file collects the facts from which package backlog decides about installations.

// describeCluster returns the facts without any node.
func (in *installer) describeCluster(cluster string) (backlog.Cluster, error) {
	pause, err := in.findPause(cluster)

	return backlog.Cluster{AutoInstall: in.settings.get().AutoInstall && !in.own, InstallPause: pause}, err
}

// findPause says why the daemon starts no installation now. A job that a person has stopped, or that a command has left
// unfinished, waits for a person.
func (in *installer) findPause(cluster string) (reason string, err error) {
	suspension := in.suspender.refuseSuspended(cluster)

	switch {
	case errors.Is(suspension, errSuspended):
		return backlog.ReasonSuspended, nil
	case suspension != nil:
		return "", suspension
	case in.jobs.isBusy(cluster):
		return backlog.ReasonOtherJob, nil
	case in.backoffs.pauses(cluster):
		return backlog.ReasonRetry, nil
	}

	_, isUnfinished, err := in.opts.Store.UnfinishedRun(cluster, in.opts.Site)
	if isUnfinished {
		return backlog.ReasonOtherJob, err
	}

	return "", err
}

// describeNode returns what the inventory and the state say about a node with install: true.
func describeNode(n inventory.Node, m machines.Found, isRequested bool) backlog.Node {
	isRemoved := m.Hold != nil && m.Hold.Removed && !m.Hold.ToMaintenance && !m.Removed.IsZero()

	return backlog.Node{Name: n.Name, IsRequested: isRequested, IsHeld: m.Hold != nil, IsRemoved: isRemoved}
}

// nonMembers are the nodes with install: true that the last probe has not found as members.
type nonMembers struct {
	healths map[string]api.NodeHealth // by the node's ID
	// hasMembers is true for each cluster with a healthy node.
	hasMembers map[string]bool
}

func (d *Daemon) findNonMembers(l *leading, nodes []inventory.Node) nonMembers {
	settings := d.settings.get()
	found := nonMembers{healths: map[string]api.NodeHealth{}, hasMembers: map[string]bool{}}

	for _, n := range nodes {
		health := d.prober.healthOf(l, settings, n, false)
		if health.Status == lifecycle.Healthy {
			found.hasMembers[n.Cluster] = true
		}

		if n.Install && !d.ofAnotherSite(n) && !health.Member {
			found.healths[n.ID()] = health
		}
	}

	return found
}

// readBacklogs returns the facts by cluster. It only reads the state if the probes have not found every node as a member.
func (d *Daemon) readBacklogs() (map[string]backlog.Cluster, error) {
	g := d.inventory.newestGeneration()
	l, _ := d.leadership.leader()
	if l == nil || g.Tree == nil || d.own && !l.hasSweptOnce() {
		return nil, nil
	}

	candidates := d.findNonMembers(l, g.Tree.Nodes)
	if len(candidates.healths) == 0 {
		return nil, nil
	}

	known, errKnown := machines.Load(d.opts.Store)
	marks, errMarks := d.opts.Store.Marks()
	if err := errors.Join(errKnown, errMarks); err != nil {
		return nil, err
	}

	all := map[string]backlog.Cluster{}

	for i, m := range known.FindAll(g.Tree.Nodes) {
		n := g.Tree.Nodes[i]
		health, isCandidate := candidates.healths[n.ID()]
		isFirstInstallation := d.own && !candidates.hasMembers[n.Cluster] // the plan of the command says it all
		if !isCandidate || isFirstInstallation {
			continue
		}

		c, isKnown := all[n.Cluster]
		if !isKnown {
			var err error
			if c, err = d.installer.describeCluster(n.Cluster); err != nil {
				return nil, err
			}
		}

		last, err := m.Record(d.opts.Store)
		if err != nil {
			return nil, err
		}

		node := describeNode(n, m, d.installer.isRequested(marks, m, n))
		node.File = g.Locate(n)
		node.IsIncomplete = marks[markName(m)] == markUnfinished+markOf(n) || len(machineconfig.Lacking(n, machineconfig.Config{})) > 0
		node.Presence = judgePresence(m, health, candidates.hasMembers[n.Cluster])

		hasConfig := n.MachineConfig != "" || n.GeneratesConfig()
		if !hasConfig && last.SeenInMaintenance { // nothing more can be done for it
			node.Presence = backlog.Present
		}

		c.Nodes = append(c.Nodes, node)
		all[n.Cluster] = c
	}

	return all, nil
}

// judgePresence is for a node that the last probe has not found as a member. One that has never responded only counts as
// absent beside members that work, because the whole cluster may be off (I14).
func judgePresence(m machines.Found, health api.NodeHealth, hasMembers bool) backlog.Presence {
	isProbed := health.Reason != api.ReasonNotProbed

	switch {
	case m.InstalledInCluster(): // since the probe
		return backlog.Present
	case health.Status == lifecycle.NotMember, isProbed && hasMembers:
		return backlog.Absent
	}

	return backlog.Unknown
}

// retryIfCleared ends the pause of a request when a comparison finds none of the obstacles that it waits for.
func (q *rolloutQueue) retryIfCleared(c api.Comparison) {
	q.mu.Lock()
	defer q.mu.Unlock()

	r := q.requested[c.Cluster]
	if r == nil || len(r.obstacles) == 0 || r.obstacles[0].Code == kinds.CodeImageNotFound { // only a pull finds that
		return
	}

	for _, needed := range c.Rollouts {
		for _, found := range needed.Findings {
			if slices.ContainsFunc(r.obstacles, func(o api.Obstacle) bool { return o.Code == found.Code }) {
				return
			}
		}
	}

	r.backoff.until = time.Time{}
}
