package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

// I11: the plan shows who holds a node and why. The other nodes are upgraded.
func TestI11AnUpgradeSkipsAHeldMachine(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}, PerChassis: 1})
	provision(t, "hold", "node-02", "--cluster", "prod", "--reason", "fans are being replaced", "--config", s.ConfigFile()).says(t, exitDone)
	args := slices.Concat(withoutKubernetes, []string{"--to", after, "--single-node"})
	says := []string{"held (held): node-02: " + userName() + " holds it since", "fans are being replaced", "provision release node-02 --cluster prod"}
	s.command(append(args, "--dry-run")...).says(t, exitRefused, append(says, "2 to upgrade, 0 to resume, 0 done, 1 held, 0 excluded")...)
	const counts = "2 upgraded, 0 failed, 1 held"
	r := s.command(append(args, "--yes")...)
	r.says(t, exitRefused, append(says, counts)...)
	if _, summary, _ := strings.Cut(r.out+r.err, counts); strings.Count(summary, "fans are being replaced") != 1 {
		t.Errorf("the result should give the reason once:%s", summary)
	}
	if diff := cmp.Diff(map[string]string{"node-01": after, "node-02": before, "node-03": after}, s.running()); diff != "" {
		t.Errorf("running versions (-want +got):\n%s", diff)
	}
}
