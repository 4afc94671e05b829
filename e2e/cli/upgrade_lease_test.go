package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// The new Talos has another name for the card, so that the static address is lost, and a foreign DHCP server gives it a lease.
func TestAnUpgradeFollowsItsNodeToAnotherAddress(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne})
	worker := s.machine("node-02")
	worker.SetCards(fleet.Card{Name: "eno1", DHCP: true})

	upgraded := s.command("--to", after, "--node", worker.Name, "--yes", "-o", "json")
	upgraded.says(t, exitDone)

	var report health.Report

	shown := provision(t, "cluster", "health", "prod", "--config", s.ConfigFile(), "-o", "json")
	if err := json.Unmarshal([]byte(shown.out), &report); err != nil || len(report.Nodes) != 2 {
		t.Fatalf("%v\n%s%s", err, shown.out, shown.err)
	}

	now := report.Nodes[1]
	if now.Host == worker.IP.String() || now.Version != after {
		t.Fatalf("the worker is %+v", now)
	}

	namesAddress := func(e store.Event) bool { return e.Node == worker.Name && strings.Contains(e.Message, now.Host) }
	if !slices.ContainsFunc(eventsOf(t, upgraded.out), namesAddress) {
		t.Errorf("no event names %s:\n%s", now.Host, upgraded.out)
	}
}
