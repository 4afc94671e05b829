package cli_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// withState calls use with the state of a site that no command has open.
func (s upgradeSite) withState(use func(*store.Store) error) {
	s.t.Helper()
	state, err := store.Open(filepath.Join(filepath.Dir(s.ConfigFile()), "state", "state.db"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = state.Close() }()
	if err := use(state); err != nil {
		s.t.Fatal(err)
	}
}

func TestI16ACommandNeitherContinuesNorAbandonsARolloutOfAnotherKind(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	commands := map[rollout.Software][]string{
		rollout.SoftwareTalos:      {"upgrade", "--to", after, "--no-drain"},
		rollout.SoftwareKubernetes: {"upgrade", "--kubernetes", "v1.36.3"},
		rollout.SoftwareReboot:     {"reboot", "--no-drain"},
		rollout.SoftwareConfig:     {"config", "apply", "--no-drain"},
	}
	site := []string{"--cluster", "prod", "--config", s.ConfigFile()}
	for stored := range commands {
		run := rollout.Run{ID: "run-" + stored.String(), Cluster: "prod", Software: stored, Started: time.Now().UTC(), Stopped: "interrupted"}
		past := store.Past{ID: run.ID, Cluster: "prod", Upgrade: true, Kind: string(stored), Started: run.Started, Outcome: store.PastStopped}
		s.withState(func(state *store.Store) error { return state.SaveUpgradeRun("prod", run) })
		s.withState(func(state *store.Store) error { return state.SavePast(past) })
		for kind, command := range commands {
			if kind != stored {
				provision(t, slices.Concat(command, site, []string{"--continue", "--yes"})...).says(t, exitRefused, run.ID)
			}
			if kind != stored && command[0] != "upgrade" {
				provision(t, slices.Concat(command, site, []string{"--abandon"})...).says(t, exitRefused, run.ID)
			}
		}
		s.withState(func(state *store.Store) error {
			var now rollout.Run
			if _, err := state.UpgradeRun("prod", &now); err != nil {
				return err
			}
			history, err := state.History("prod")
			if diff := cmp.Diff(run, now) + cmp.Diff([]store.Past{past}, history[:1]); diff != "" {
				t.Errorf("the unfinished rollout of the kind %s has changed (-want +got):\n%s", stored, diff)
			}
			return err
		})
		s.command("--abandon").says(t, exitDone, run.ID)
	}
}

// Package upgrade tests the Change of the same kind.
//
//nolint:paralleltest // it extends the table of kinds
func TestTheCommandsTakeANewKindOfRolloutFromItsRow(t *testing.T) {
	known := kinds.Kinds
	defer func() { kinds.Kinds = known }()
	kinds.Kinds = append(slices.Clone(known), kinds.Kind{
		Stored: "trim", Name: "trim", Command: "disks trim", Noun: "trim of disks", Title: "trim in {cluster}", Verb: "trim", Columns: []string{"TALOS"},
	})
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	run := rollout.Run{ID: "run-1", Cluster: "prod", Software: "trim", Started: time.Now().UTC(), Stopped: "interrupted"}
	s.withState(func(state *store.Store) error { return state.SaveUpgradeRun("prod", run) })
	s.withState(func(state *store.Store) error {
		return state.SavePast(store.Past{ID: run.ID, Cluster: "prod", Upgrade: true, Kind: "trim"})
	})
	site := []string{"--cluster", "prod", "--config", s.ConfigFile()}
	provision(t, append([]string{"reboot", "--abandon"}, site...)...).says(t, exitRefused, "provision resume --cluster prod --abandon "+run.ID)
	provision(t, append([]string{"history"}, site...)...).says(t, exitDone, "trim of disks")
	s.command("--abandon").says(t, exitDone, "trim in prod")
}

// The daemon has pinned the inventory of the plan, and gets a commit while the first node has its turn.
func TestI18ACommitExcludesANodeAndRevokesSingleNodeDuringARollout(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades machines through a daemon")
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, Kubernetes: true})
	gate := filepath.Join(t.TempDir(), "gate")
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "serve: {autoUpgrade: true}\nupgrade:\n  hooks:\n  - {name: wait, around: node, before: {program: [sh, -c, "+
		`'until [ -e `+gate+` ]; do sleep 0.1; done'`+"]}}\n")
	s.policy("{singleNode: true}")
	s.dropDefaults("machineConfig") // they name the installer
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, "v1.13.9")
	d := startDaemon(t, s.Fleet)
	d.until("the turn of the first node", func() bool { return len(d.upgrade().Nodes) > 0 })
	planned := d.generation()
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "{singleNode: true}", "{exclude: node-03}")
	d.until("the commit", func() bool { return d.generation() != planned })
	writeFile(t, gate, "")
	d.until("the control plane to be refused", func() bool {
		return slices.ContainsFunc(d.upgrade().Obstacles, func(o api.Obstacle) bool { return o.Code == string(finding.CodeSingleNode) })
	})
	if diff := cmp.Diff(map[string]string{"node-01": before, "node-02": "v1.13.9", "node-03": before}, s.running()); diff != "" || len(s.cordoned()) > 0 {
		t.Errorf("%q are cordoned; versions (-want +got):\n%s", s.cordoned(), diff)
	}
}
