package backlog_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/backlog"
)

func work(kind, by, reason string, nodes ...string) api.NodeWork {
	return api.NodeWork{Kind: kind, By: by, Reason: reason, Nodes: nodes}
}

func TestI26AnInstallationIsLeftToTheDaemonOnlyIfACommitAsksForIt(t *testing.T) {
	t.Parallel()

	install := func(by, reason string) []api.NodeWork {
		return []api.NodeWork{work(backlog.KindInstall, by, reason, "n")}
	}
	automatic := backlog.Cluster{AutoInstall: true}
	suspended := backlog.Cluster{AutoInstall: true, InstallPause: backlog.ReasonSuspended}

	for name, tt := range map[string]struct {
		cluster backlog.Cluster
		node    backlog.Node
		want    []api.NodeWork
	}{
		"a member":               {automatic, backlog.Node{Presence: backlog.Present, IsRequested: true}, nil},
		"a new node":             {automatic, backlog.Node{IsRequested: true}, install(api.ByDaemon, "")},
		"during a suspension":    {suspended, backlog.Node{IsRequested: true}, install(api.ByDaemonLater, backlog.ReasonSuspended)},
		"a new node on hold":     {automatic, backlog.Node{IsRequested: true, IsHeld: true}, install(api.ByDaemonLater, backlog.ReasonHeld)},
		"of the first inventory": {automatic, backlog.Node{Presence: backlog.Absent}, install(api.ByOperator, backlog.ReasonNoCommit)},
		"a node that may be off": {automatic, backlog.Node{}, nil},
		"without autoInstall": {
			backlog.Cluster{}, backlog.Node{Presence: backlog.Absent, IsRequested: true}, install(api.ByOperator, backlog.ReasonManual),
		},
		"without an install disk": {
			automatic, backlog.Node{Presence: backlog.Absent, IsIncomplete: true}, install(api.ByOperator, backlog.ReasonIncomplete),
		},
		"a removed node": {
			automatic, backlog.Node{Presence: backlog.Absent, IsRequested: true, IsHeld: true, IsRemoved: true},
			[]api.NodeWork{work(backlog.KindDeleteFile, api.ByOperator, backlog.ReasonRemoved, "n")},
		},
	} {
		tt.node.Name = "n"
		tt.cluster.Nodes = []backlog.Node{tt.node}

		if diff := cmp.Diff(tt.want, backlog.ListWork(tt.cluster)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestI26AFindingAboutOneNodeLeavesOutOnlyThatNode(t *testing.T) {
	t.Parallel()

	held := []api.Obstacle{{Code: "held", Nodes: []string{"b"}, LeavesOut: true}}

	for name, tt := range map[string]struct {
		rollout api.Rollout
		pause   string
		want    []api.NodeWork
	}{
		"a held node": {
			api.Rollout{Automatic: true, Findings: held}, "",
			[]api.NodeWork{work("talos", api.ByDaemon, "", "a"), work("talos", api.ByDaemonLater, backlog.ReasonLeftOut, "b")},
		},
		"a held node without autoUpgrade": {
			api.Rollout{Findings: held}, "",
			[]api.NodeWork{work("talos", api.ByOperator, backlog.ReasonManual, "a"), work("talos", api.ByOperator, backlog.ReasonLeftOut, "b")},
		},
		"a node that blocks all": {
			api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "unreachable", Nodes: []string{"b"}}}}, "",
			[]api.NodeWork{work("talos", api.ByDaemonLater, backlog.ReasonBlocked, "a", "b")},
		},
		"a downgrade": {
			api.Rollout{Automatic: true, Findings: []api.Obstacle{{Code: "downgrade"}}}, "",
			[]api.NodeWork{work("talos", api.ByOperator, backlog.ReasonBlocked, "a", "b")},
		},
		"a closed window": {
			api.Rollout{Automatic: true, Opens: time.Unix(1, 0)}, "",
			[]api.NodeWork{work("talos", api.ByDaemonLater, backlog.ReasonWindow, "a", "b")},
		},
		"a suspension": {
			api.Rollout{Automatic: true, Opens: time.Unix(1, 0)}, backlog.ReasonSuspended,
			[]api.NodeWork{work("talos", api.ByDaemonLater, backlog.ReasonSuspended, "a", "b")},
		},
	} {
		tt.rollout.Kind = "talos"
		tt.rollout.Nodes = []api.RolloutNode{{Node: "a"}, {Node: "b"}}

		got := backlog.ListWork(backlog.Cluster{Rollouts: []api.Rollout{tt.rollout}, RolloutPause: tt.pause})
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
