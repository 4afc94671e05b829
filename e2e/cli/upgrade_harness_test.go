package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// fastUpgrade polls often, because emulated nodes do in milliseconds what takes servers minutes.
// Its timeouts are long enough for a busy host; a test that waits for one shortens it.
const fastUpgrade = `upgrade:
  gateTimeout: 2m
  drainTimeout: 2m
  installTimeout: 2m
  rebootTimeout: 2m
  verifyTimeout: 2m
  callTimeout: 30s
  poll: 100ms
  grace: 300ms
  leaseDuration: 2m
  leaseRenew: 2s
`

// upgradeSite is a fleet with a cluster installed on its disks. The cluster runs v1.13.4, or the
// version in the configuration of the fleet.
type upgradeSite struct {
	t *testing.T
	*fleet.Fleet
}

const before, after = "v1.13.4", "v1.14.0"

// newUpgradeSite returns a site with every machine switched on. Each has booted its disk and joined
// its cluster.
func newUpgradeSite(t *testing.T, config fleet.Config) upgradeSite {
	t.Helper()
	if config.Clusters == nil {
		config.Clusters = []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 2}}
		adjust := config.Adjust
		config.Adjust = func(m *fleet.Machine) {
			if m.Name == "node-05" { // as for iSCSI
				m.KubeletVariant = "-fat"
			}
			if adjust != nil {
				adjust(m)
			}
		}
	}
	config.Installed, config.MachineConfigs, config.TalosVersion = true, true, cmp.Or(config.TalosVersion, before)
	s := upgradeSite{t, startFleet(t, config)}
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fastUpgrade+"talos:\n")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := s.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return s
}

// running returns the version that each ready node runs.
func (s upgradeSite) running() map[string]string {
	versions := map[string]string{}
	for _, c := range s.Clusters() {
		for _, n := range c.Nodes {
			if n.Ready {
				versions[n.Name] = n.Version
			}
		}
	}
	return versions
}

// command runs `provision upgrade --cluster prod` with more arguments, in this process.
func (s upgradeSite) command(args ...string) result {
	s.t.Helper()
	return provision(s.t, append([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", "prod"}, args...)...)
}

// withoutKubernetes has the flags for sites that have no Kubernetes API.
var withoutKubernetes = []string{"--no-drain", "--running-kubernetes", "v1.36.0"}

// run upgrades without Kubernetes and returns the result and the events.
func (s upgradeSite) run(args ...string) (result, []store.Event) {
	s.t.Helper()
	r := s.command(slices.Concat(withoutKubernetes, []string{"--to", after, "--yes", "-o", "json"}, args)...)
	return r, eventsOf(s.t, r.out)
}

// allRun checks that every node is ready and runs a version.
func (s upgradeSite) allRun(version string) {
	s.t.Helper()
	want := map[string]string{}
	for _, m := range s.Machines() {
		want[m.Name] = version
	}
	if diff := gocmp.Diff(want, s.running()); diff != "" {
		s.t.Errorf("running versions (-want +got):\n%s", diff)
	}
}

// order returns the nodes in the order in which they were upgraded.
func order(events []store.Event) []string {
	var nodes []string
	for _, e := range events {
		if e.State == "Upgraded" && e.Previous != e.State && e.Node != "" {
			nodes = append(nodes, e.Node)
		}
	}
	return nodes
}

// boots returns how often each machine was started.
func (s upgradeSite) boots() map[string]int {
	counts := map[string]int{}
	for _, m := range s.Machines() {
		counts[m.Name] = len(m.Boots())
	}
	return counts
}

// each returns the same number for every machine.
func (s upgradeSite) each(n int) map[string]int {
	counts := map[string]int{}
	for _, m := range s.Machines() {
		counts[m.Name] = n
	}
	return counts
}

// says checks that a result has an exit status and contains some texts.
func (r result) says(t *testing.T, status int, texts ...string) {
	t.Helper()
	said := r.out + r.err
	if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, "`") && !strings.Contains(text, "--config") }) {
		said = withoutConfig(said)
	}
	clitest.CheckResult(t, r.status, said, status, texts...)
}

func eventsOf(t *testing.T, out string) []store.Event {
	t.Helper()
	var events []store.Event
	for line := range strings.Lines(out) {
		var e store.Event
		if err := unmarshalStrict([]byte(line), &e); err != nil {
			t.Fatalf("output line %q: %v", line, err)
		}
		events = append(events, e)
	}
	return events
}

// unmarshalStrict refuses fields that an event does not have.
func unmarshalStrict(data []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}
