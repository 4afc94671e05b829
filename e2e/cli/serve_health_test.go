package cli_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// probedSite returns an adopted cluster, of which the state knows nothing. Its daemon will probe often.
func probedSite(t *testing.T, config fleet.Config, more string) upgradeSite {
	t.Helper()
	s := newUpgradeSite(t, config)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve:\n  probeInterval: 200ms\n"+more+"talos:\n")
	return s
}

// statusOf returns the status of a node of the daemon's only cluster.
func (d *daemonProcess) statusOf(node string) api.NodeStatus {
	d.t.Helper()
	all, err := d.Statuses(d.t.Context(), "")
	i := slices.IndexFunc(all, func(s api.NodeStatus) bool { return s.Node == node })
	if i < 0 {
		d.t.Fatalf("%s has no status: %v", node, err)
	}
	return all[i]
}

func (d *daemonProcess) untilHealth(want lifecycle.Health, machines ...*fleet.Machine) {
	d.t.Helper()
	for _, m := range machines {
		d.until(m.Name+" to be "+string(want), func() bool { return d.statusOf(m.Name).Health.Status == want })
	}
}

// healthEvents returns the stored changes of health, as "node health".
func (d *daemonProcess) healthEvents() (events []string) {
	d.t.Helper()
	err := d.StreamEvents(d.t.Context(), api.StreamOptions{}, func(e api.Event) error {
		if e.Health != "" {
			events = append(events, e.Node+" "+e.Health)
		}
		return nil
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return events
}

func TestANodeWhosePowerIsCutIsReportedEverywhere(t *testing.T) {
	t.Parallel()
	var (
		mu    sync.Mutex
		types []string
	)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Type string }
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &message) // a wrong one has no type
		mu.Lock()
		defer mu.Unlock()
		types = append(types, message.Type)
	}))
	defer receiver.Close()
	sent := func(kind string) func() bool {
		return func() bool {
			mu.Lock()
			defer mu.Unlock()
			return slices.Contains(types, kind)
		}
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("A", 44)), 0o600); err != nil {
		t.Fatal(err)
	}
	s := probedSite(t, fleet.Config{}, "webhooks:\n- url: "+receiver.URL+"\n  secretFile: "+secret+"\n")
	d, victim := startDaemon(t, s.Fleet), s.Machines()[3]
	d.untilHealth(lifecycle.Healthy, s.Machines()...)
	d.until("the comparison", func() bool { return !d.statusOf(victim.Name).Sync.Checked.IsZero() })
	if err := victim.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.until("the webhook", sent("node.down"))
	d.until("the BMC's answer", func() bool { return d.statusOf(victim.Name).Health.Reason == "PoweredOff" })

	table := provision(t, "status", "--config", s.ConfigFile(), "--no-headers").out
	if strings.Count(table, " Healthy ") != 4 || strings.Count(table, " Down ") != 1 {
		t.Errorf("the table does not have the five adopted members:\n%s", table)
	}
	for format, want := range map[string]string{"json": "[]", "name": ""} {
		if r := provision(t, "status", "--config", s.ConfigFile(), "-o", format); strings.TrimSpace(r.out) != want {
			t.Errorf("-o %s lists nodes without a state:\n%s%s", format, r.out, r.err)
		}
	}
	var detail api.NodeDetail
	r := provision(t, "describe", victim.Name, "--config", s.ConfigFile(), "-o", "json")
	if json.Unmarshal([]byte(r.out), &detail) != nil || detail.Health == nil || detail.Health.Status != lifecycle.Down {
		t.Errorf("describe -o json says:\n%s%s", r.out, r.err)
	}
	provision(t, "status", "--config", s.ConfigFile()).says(t, exitDone, "Down", "powered off", "provision hold")
	provision(t, "describe", victim.Name, "--config", s.ConfigFile()).says(t, exitDone, "Down since", "Off (seen")
	provision(t, "events", "--config", s.ConfigFile()).says(t, exitDone, "failed its probe: ")

	d.stop()
	table = provision(t, "status", "--config", s.ConfigFile(), "--no-headers").out
	if strings.Count(table, " Healthy ") != 4 || strings.Count(table, " Down ") != 1 {
		t.Errorf("without a daemon:\n%s", table)
	}
	d = startDaemon(t, s.Fleet)
	d.untilHealth(lifecycle.Down, victim)
	if got, want := d.healthEvents(), []string{victim.Name + " Down"}; !slices.Equal(got, want) {
		t.Errorf("after a restart, the events are %q, want %q", got, want)
	}
	if err := victim.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
		t.Fatal(err)
	}
	d.until("the webhook of the recovery", sent("node.healthy"))
	want := s.each(1)
	want[victim.Name] = 2
	for name, boots := range s.boots() {
		if boots != want[name] {
			t.Errorf("%s has booted %d times", name, boots)
		}
	}
}

func TestARolloutRaisesNoHealthEvent(t *testing.T) {
	t.Parallel()
	s := probedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}}, "")
	d, slow := startDaemon(t, s.Fleet), s.Machines()[2]
	d.untilHealth(lifecycle.Healthy, s.Machines()...)
	resume, ended := slow.PauseKernel(), make(chan result, 1)
	go func() { ended <- s.command(slices.Concat(withoutKubernetes, []string{"--to", after, "--yes"})...) }()
	d.until("the reboot", func() bool { return d.node(slow.Name) == string(lifecycle.Rebooting) || len(ended) > 0 })
	for range 2 {
		probed := d.statusOf(slow.Name).Health.Checked
		d.until("another sweep", func() bool { return d.statusOf(slow.Name).Health.Checked.After(probed) })
	}
	if status := d.statusOf(slow.Name); status.Health.Status != lifecycle.Progressing || status.Sync.Status != api.SyncUnknown {
		t.Errorf("during its reboot: %+v", status)
	}
	resume()
	(<-ended).says(t, exitDone)
	d.untilHealth(lifecycle.Healthy, s.Machines()...)
	d.until("the drift from the inventory's version", func() bool { return d.statusOf(slow.Name).Sync.Status == api.OutOfSync })
	if events := d.healthEvents(); events != nil {
		t.Errorf("the rollout raised %q", events)
	}
}

func TestKubernetesRevealsAnAdoptedMemberThatNeverAnswered(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "needs kube-apiserver")
	s := probedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}}, "")
	if err := s.Machines()[2].Cut(t.Context(), fleet.CutTalos); err != nil {
		t.Fatal(err)
	}
	d := startDaemon(t, s.Fleet)
	d.untilHealth(lifecycle.Healthy, s.Machines()[:2]...)
	d.untilHealth(lifecycle.Down, s.Machines()[2])
	d.until("the BMC's answer", func() bool { return d.statusOf(s.Machines()[2].Name).Health.Power == "On" })
	if h := d.statusOf(s.Machines()[1].Name).Health; h.KubernetesVersion == "" {
		t.Errorf("the Node list was not used: %+v", h)
	}
}
