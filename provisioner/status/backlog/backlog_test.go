package backlog_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/web"
)

func work(kind, by, reason string, nodes ...string) web.NodeWork {
	return web.NodeWork{Kind: kind, By: by, Reason: reason, Nodes: nodes}
}

func TestI26AnInstallationIsLeftToTheDaemonOnlyIfACommitAsksForIt(t *testing.T) {
	t.Parallel()

	install := func(by, reason string) []web.NodeWork {
		return []web.NodeWork{work(backlog.KindInstall, by, reason, "n")}
	}
	automatic := backlog.Cluster{AutoInstall: true}
	suspended := backlog.Cluster{AutoInstall: true, InstallPause: backlog.ReasonSuspended}

	for name, tt := range map[string]struct {
		cluster backlog.Cluster
		node    backlog.Node
		want    []web.NodeWork
	}{
		"a member":               {automatic, backlog.Node{Presence: backlog.Present, IsRequested: true}, nil},
		"a new node":             {automatic, backlog.Node{IsRequested: true}, install(web.ByDaemon, "")},
		"during a suspension":    {suspended, backlog.Node{IsRequested: true}, install(web.ByDaemonLater, backlog.ReasonSuspended)},
		"a new node on hold":     {automatic, backlog.Node{IsRequested: true, IsHeld: true}, install(web.ByDaemonLater, backlog.ReasonHeld)},
		"of the first inventory": {automatic, backlog.Node{Presence: backlog.Absent}, install(web.ByOperator, backlog.ReasonNoCommit)},
		"a node that may be off": {automatic, backlog.Node{}, nil},
		"without autoInstall": {
			backlog.Cluster{}, backlog.Node{Presence: backlog.Absent, IsRequested: true}, install(web.ByOperator, backlog.ReasonManual),
		},
		"without an install disk": {
			automatic, backlog.Node{Presence: backlog.Absent, IsIncomplete: true}, install(web.ByOperator, backlog.ReasonIncomplete),
		},
		"a removed node": {
			automatic, backlog.Node{Presence: backlog.Absent, IsRequested: true, IsHeld: true, IsRemoved: true},
			[]web.NodeWork{work(backlog.KindDeleteFile, web.ByOperator, backlog.ReasonRemoved, "n")},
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

	held := []web.Obstacle{{Code: "held", Nodes: []string{"b"}, LeavesOut: true}}

	for name, tt := range map[string]struct {
		rollout web.Rollout
		pause   string
		want    []web.NodeWork
	}{
		"a held node": {
			web.Rollout{Automatic: true, Findings: held}, "",
			[]web.NodeWork{work("talos", web.ByDaemon, "", "a"), work("talos", web.ByDaemonLater, backlog.ReasonLeftOut, "b")},
		},
		"a held node without autoUpgrade": {
			web.Rollout{Findings: held}, "",
			[]web.NodeWork{work("talos", web.ByOperator, backlog.ReasonManual, "a"), work("talos", web.ByOperator, backlog.ReasonLeftOut, "b")},
		},
		"a node that blocks all": {
			web.Rollout{Automatic: true, Findings: []web.Obstacle{{Code: "unreachable", Nodes: []string{"b"}}}}, "",
			[]web.NodeWork{work("talos", web.ByDaemonLater, backlog.ReasonBlocked, "a", "b")},
		},
		"a downgrade": {
			web.Rollout{Automatic: true, Findings: []web.Obstacle{{Code: "downgrade"}}}, "",
			[]web.NodeWork{work("talos", web.ByOperator, backlog.ReasonBlocked, "a", "b")},
		},
		"a closed window": {
			web.Rollout{Automatic: true, Opens: time.Unix(1, 0)}, "",
			[]web.NodeWork{work("talos", web.ByDaemonLater, backlog.ReasonWindow, "a", "b")},
		},
		"a suspension": {
			web.Rollout{Automatic: true, Opens: time.Unix(1, 0)}, backlog.ReasonSuspended,
			[]web.NodeWork{work("talos", web.ByDaemonLater, backlog.ReasonSuspended, "a", "b")},
		},
	} {
		tt.rollout.Kind = "talos"
		tt.rollout.Nodes = []web.RolloutNode{{Node: "a"}, {Node: "b"}}

		got := backlog.ListWork(backlog.Cluster{Rollouts: []web.Rollout{tt.rollout}, RolloutPause: tt.pause})
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
