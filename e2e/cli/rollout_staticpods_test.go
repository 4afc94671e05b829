package cli_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/state/store"
)

var threeControlPlanes = []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}

// Talos calls a control plane ready while it has no static pod at all.
func TestNoSecondControlPlaneRebootsWhileTheFirstLacksItsStaticPods(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: threeControlPlanes})
	edit(t, s.Fleet, "provision.yaml", "verifyTimeout: 2m", "verifyTimeout: 2s")
	s.machine("node-02").Faults.NoStaticPods = true // from its next boot on
	r := s.provision("reboot", "--no-drain", "--no-health", "--canary", "node-02", "--yes", "-o", "json")
	r.says(t, exitFailed, "kube-apiserver")
	events := eventsOf(t, r.out)
	if last := events[len(events)-1]; last.Node != "node-02" || last.State != "Failed" || last.Message != "not ready" {
		t.Errorf("last event %+v", last)
	}
	if diff := cmp.Diff(map[string]int{"node-01": 1, "node-02": 2, "node-03": 1}, s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
}

func TestARolloutEndsWithReadyStaticPodsAndSaysOnceThatItSkipsTheHealthCheck(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: threeControlPlanes, Lags: talosnode.Lags{StaticPod: time.Second}})
	r := s.provision("reboot", "--no-drain", "--yes", "-o", "json")
	r.says(t, exitDone)
	for _, n := range s.Clusters()[0].Nodes {
		if !n.StaticPodsReady() {
			t.Errorf("the rollout has ended, and %s has the static pods %+v", n.Name, n.StaticPods)
		}
	}
	said := slices.DeleteFunc(eventsOf(t, r.out), func(e store.Event) bool { return !strings.Contains(e.Message, "health check") })
	if len(said) != 1 || !strings.Contains(said[0].Message, "--no-drain") {
		t.Errorf("events about the health check: %+v", said)
	}
}

func TestTheHolderOfTheVIPHandsItOverBeforeItLeavesEtcd(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, VIP: true, Clusters: threeControlPlanes, Lags: talosnode.Lags{VIPLease: time.Second}})
	holder := s.Clusters()[0].VIPHolder
	s.remove(holder, "--dry-run").says(t, exitDone, "VIP "+s.Endpoint("prod").Addr().String())
	s.remove(holder, "--yes").says(t, exitDone)
	if c := s.Clusters()[0]; c.VIPOutages != 0 || c.VIPHolder == holder || c.VIPHolder == "" {
		t.Errorf("after the removal of %s, %q holds the VIP, which was dead %d times", holder, c.VIPHolder, c.VIPOutages)
	}
}

func TestTheHolderOfTheVIPHandsItOverBeforeItIsReinstalled(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, VIP: true, Clusters: threeControlPlanes, Lags: talosnode.Lags{VIPLease: time.Second}})
	holder := s.Clusters()[0].VIPHolder
	for _, flags := range [][]string{nil, {"--accept-data-loss"}} {
		n := planned(t, s.Fleet, "prod", append(flags, "--node", holder, "--reinstall", holder)...)[holder]
		if !slices.ContainsFunc(n.Warnings, func(w string) bool { return strings.Contains(w, "VIP") }) {
			t.Errorf("the plan with %q has the warnings %q", flags, n.Warnings)
		}
	}
	r, _ := provisionCluster(t, s.Fleet, "prod", "--node", holder, "--reinstall", holder)
	r.says(t, exitDone)
	if c := s.Clusters()[0]; c.VIPOutages != 0 || c.VIPHolder == holder || c.VIPHolder == "" {
		t.Errorf("after the reinstallation of %s, %q holds the VIP, which was dead %d times", holder, c.VIPHolder, c.VIPOutages)
	}
}
