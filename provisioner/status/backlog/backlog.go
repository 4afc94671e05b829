// Package backlog says what each node needs to be as the inventory asks, and whether the daemon does that, waits, or leaves
// it to an operator. The daemon starts its jobs by this answer, and every condition shows it (I26).
package backlog

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// The kinds of api.NodeWork besides the rollouts.
const (
	KindInstall = "install"
	// KindDeleteFile is for a removed node whose file still has install: true.
	KindDeleteFile = "delete-file"
)

// The values of api.NodeWork.Reason. They are part of the API.
const (
	ReasonSuspended = "suspended"
	ReasonOtherJob  = "other-job"
	ReasonRetry     = "retry"
	ReasonWindow    = "window"
	ReasonHeld      = "held"
	// ReasonBlocked is for a finding that stops a whole rollout, and ReasonLeftOut for one that keeps a node out of it.
	ReasonBlocked = "blocked"
	ReasonLeftOut = "left-out"
	// ReasonManual means that the daemon's settings leave this kind of work to an operator.
	ReasonManual = "manual"
	// ReasonNoCommit means that no commit is left that asks for the installation: the daemon has tried it, or the node was in
	// its first inventory (I6).
	ReasonNoCommit   = "no-commit"
	ReasonIncomplete = "incomplete"
	ReasonRemoved    = "removed"
)

// Cluster has the facts about a cluster that differs from its inventory.
type Cluster struct {
	// Nodes may omit those that are known to be members.
	Nodes       []Node
	AutoInstall bool
	// InstallPause is the reason for which the daemon starts no installation now, or "". RolloutPause is the same for rollouts.
	InstallPause, RolloutPause string
	Rollouts                   []api.Rollout
}

// ListWork returns what is left to do. Nodes with the same answer share an entry.
func ListWork(c Cluster) []api.NodeWork {
	var list workList

	for _, n := range c.Nodes {
		if work, isLeft := c.decideInstall(n); isLeft {
			list.add(n.Name, work)
		}
	}

	for _, r := range c.Rollouts {
		for _, n := range r.Nodes {
			list.add(n.Node, c.decideRollout(r, n.Node))
		}
	}

	return list
}

// ListDaemonNodes returns the nodes on which the daemon starts some work now.
func ListDaemonNodes(c Cluster) (names []string) {
	for _, work := range ListWork(c) {
		if work.By == api.ByDaemon {
			names = append(names, work.Nodes...)
		}
	}

	return names
}

type workList []api.NodeWork

func (l *workList) add(node string, work api.NodeWork) {
	i := slices.IndexFunc(*l, func(other api.NodeWork) bool {
		return other.Kind == work.Kind && other.By == work.By && other.Reason == work.Reason
	})
	if i < 0 {
		i = len(*l)
		*l = append(*l, work)
	}

	(*l)[i].Nodes = append((*l)[i].Nodes, node)
}

// forDaemon returns work that the daemon starts as soon as it has no reason to wait.
func forDaemon(kind, waitsFor string) api.NodeWork {
	if waitsFor == "" {
		return api.NodeWork{Kind: kind, By: api.ByDaemon}
	}

	return api.NodeWork{Kind: kind, By: api.ByDaemonLater, Reason: waitsFor}
}

func forOperator(kind, reason string) api.NodeWork {
	return api.NodeWork{Kind: kind, By: api.ByOperator, Reason: reason}
}
