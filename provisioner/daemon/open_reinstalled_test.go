package daemon

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// orderedSite has one node, n1, and an open job for it. It stores what 6596b799 did.
type orderedSite struct {
	t       *testing.T
	d       *Own
	machine store.Machine
}

func newOrderedSite(t *testing.T, configuredBy string, request api.RunRequest) *orderedSite {
	t.Helper()

	state := openState(t)
	d, err := NewOwn(Options{Store: state, Host: &fakeHost{state: state}}, "ada")
	must(t, err)

	s := &orderedSite{t: t, d: d}
	s.rackServer("M1")
	s.storeWork(store.Node{Run: "J0", State: "Ready", ConfiguredBy: configuredBy, SeenInMaintenance: true, Attempts: 1})

	entry := record.OpenJob{Run: "J1", Kind: record.KindInstall, Nodes: "n1"}
	entry.Request, err = json.Marshal(request)
	must(t, err)

	if request.Reinstall != "" {
		entry.Targets = []record.Target{s.makeTarget("n1")}
	}

	must(t, d.open.updateList("demo", func(c *record.Cluster, _ rollout.Run) { c.Open = append(c.Open, entry) }))

	return s
}

func (s *orderedSite) makeTarget(name string) record.Target {
	machine, err := json.Marshal(s.machine)
	must(s.t, err)

	return record.Target{Node: name, Machine: machine}
}

func (s *orderedSite) rackServer(board string) {
	s.machine = store.Machine{ID: board, Cluster: "demo", Node: "n1", Facts: identity.Facts{BoardSerial: board}}
	s.d.Apply(generation(board, inventory.Node{Name: "n1", BoardSerial: board, Install: true}))
}

// storeWork is a job that works on the machine. Its host's clock is behind that of the job before.
func (s *orderedSite) storeWork(n store.Node) {
	n.Cluster = "demo"
	n.Name = "n1"
	n.Machine = s.machine.ID
	if n.Goal == "" {
		n.Goal = "ready"
	}

	if s.machine.Seen.IsZero() {
		s.machine.Seen = time.Now().UTC()
	}

	s.machine.Seen = s.machine.Seen.Add(-time.Hour)
	s.machine.ConfiguredBy = n.ConfiguredBy

	must(s.t, s.d.open.storeProgress("demo"))
	must(s.t, s.d.opts.Store.Record(n, store.Event{Cluster: "demo", Node: "n1"}, s.machine))
}

func (s *orderedSite) probeHealthy() {
	health := map[string]api.NodeHealth{"demo/n1": {Status: lifecycle.Healthy}}
	must(s.t, s.d.open.settleHealthy(health, func(string) bool { return false }))
}

// readLeft returns what `resume` would do.
func (s *orderedSite) readLeft() string {
	plan, err := s.d.PlanResume(s.t.Context(), "demo")
	must(s.t, err)

	switch {
	case plan.Install == nil:
		return "nothing"
	case plan.Install.Reinstall == "":
		return "install"
	}

	return "wipe"
}

func TestI29AReinstallationIsDoneWhenItsMachineHasANewerInstallation(t *testing.T) {
	t.Parallel()

	var (
		found      = store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2"}
		kept       = store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J0"}
		bootedOver = store.Node{Run: "J2", State: "Installed", Goal: "installed", ConfiguredBy: "J0", Attempts: 1}
		installed  = store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2", SeenInMaintenance: true}
		fetched    = store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2", Attempts: 1}
		emptied    = store.Node{Run: "J1", State: "Failed", Cause: string(api.CauseInstallDisk), Reinstall: true, SeenInMaintenance: true}
		parked     = store.Node{Run: "J2", State: "Maintenance", Goal: "maintenance", Until: "maintenance", SeenInMaintenance: true}
		inPOST     = store.Node{Run: "J1", State: "Failed", Cause: string(api.CauseNotInstalled), InFirmware: true, Reinstall: true, ConfiguredBy: "J1"}
		different  = store.Node{Run: "J1", State: "Failed", Cause: string(api.CauseInstalledDiffers), Reinstall: true, ConfiguredBy: "J1"}
	)

	for name, tt := range map[string]struct {
		configuredBy, until string
		work                []store.Node
		want                string
	}{
		"nothing has happened":                      {"J0", "", nil, "wipe"},
		"nothing has happened to an unknown system": {"", "", nil, "wipe"},
		"a job has kept its installation":           {"J0", "", []store.Node{kept}, "wipe"},
		"a job has found its unknown installation":  {"", "", []store.Node{found}, "wipe"},
		"an upgrade has booted it from the network": {"J0", "", []store.Node{bootedOver}, "wipe"},
		"it is empty":                                  {"J0", "", []store.Node{emptied}, "wipe"},
		"it is installed differently":                  {"J0", "", []store.Node{emptied, different}, "wipe"},
		"its new installation only lacks its boot":     {"J0", "", []store.Node{emptied, inPOST}, "install"},
		"a job has left it in maintenance mode":        {"J0", "", []store.Node{emptied, parked}, "wipe"},
		"the order wants it in maintenance mode":       {"J0", "maintenance", []store.Node{emptied, parked}, "nothing"},
		"a job has installed it":                       {"J0", "", []store.Node{installed}, "nothing"},
		"a job has installed over an unknown system":   {"", "", []store.Node{installed}, "nothing"},
		"it has fetched its config":                    {"", "", []store.Node{fetched}, "nothing"},
		"a third job has replaced the telling records": {"", "", []store.Node{emptied, found}, "nothing"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOrderedSite(t, tt.configuredBy, api.RunRequest{Reinstall: "n1", Until: tt.until})

			for _, n := range tt.work {
				s.storeWork(n)
			}

			if got := s.readLeft(); got != tt.want {
				t.Errorf("%s is left, want %s", got, tt.want)
			}
		})
	}
}

func TestI15AServerThatReplacesATargetIsInstalledWithoutItsWipe(t *testing.T) {
	t.Parallel()
	s := newOrderedSite(t, "J0", api.RunRequest{Reinstall: "n1"})

	s.rackServer("M2")
	before := s.readLeft()

	s.storeWork(store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2", SeenInMaintenance: true})
	got := []string{before, s.readLeft()}

	if diff := cmp.Diff([]string{"install", "nothing"}, got); diff != "" {
		t.Errorf("what is left (-want +got):\n%s", diff)
	}
}

func TestI29AReinstallationStaysOpenForANewMainboardThatBootsTheOldDisk(t *testing.T) {
	t.Parallel()
	s := newOrderedSite(t, "J0", api.RunRequest{Reinstall: "n1"})

	s.rackServer("M2")
	s.storeWork(store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2"})
	before := s.readLeft()

	s.storeWork(store.Node{Run: "J3", State: "Ready", ConfiguredBy: "J3", Reinstall: true, Attempts: 1})
	got := []string{before, s.readLeft()}

	if diff := cmp.Diff([]string{"install", "nothing"}, got); diff != "" {
		t.Errorf("what is left (-want +got):\n%s", diff)
	}
}

func TestI29ANewMainboardDoesNotUndoAReinstallation(t *testing.T) {
	t.Parallel()
	s := newOrderedSite(t, "J0", api.RunRequest{Reinstall: "n1"})
	s.storeWork(store.Node{Run: "J1", State: "Ready", ConfiguredBy: "J1", Reinstall: true, Attempts: 1})

	s.rackServer("M2")
	s.storeWork(store.Node{Run: "J2", State: "Ready", ConfiguredBy: "J2"})

	if left := s.readLeft(); left != "nothing" {
		t.Errorf("%s is left, want nothing", left)
	}
}

func TestI29AProbeEndsAnInstallationThatHasGivenUpAHealthyNode(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		reinstall string
		record    store.Node
		want      string
	}{
		"a member":             {"", store.Node{State: "Held", Cause: string(api.CauseConfigured), ConfiguredBy: "J0"}, "nothing"},
		"a late node":          {"n1", store.Node{State: "Failed", Cause: string(api.CauseNotReady), ConfiguredBy: "J1"}, "nothing"},
		"the old installation": {"n1", store.Node{State: "Held", Cause: string(api.CauseHeld), ConfiguredBy: "J0"}, "wipe"},
		"a missing workload":   {"n1", store.Node{State: "Failed", Cause: string(api.CauseWorkloads), ConfiguredBy: "J1"}, "install"},
		"a hook that is owed":  {"n1", store.Node{State: "Ready", ConfiguredBy: "J1"}, "install"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newOrderedSite(t, "J0", api.RunRequest{Reinstall: tt.reinstall})
			tt.record.Run = "J1"
			s.storeWork(tt.record)

			s.probeHealthy()

			if got := s.readLeft(); got != tt.want {
				t.Errorf("%s is left, want %s", got, tt.want)
			}
		})
	}
}

func TestI29AJobWhoseLastNodeIsDeletedSparesNothing(t *testing.T) {
	t.Parallel()
	s := newOrderedSite(t, "J0", api.RunRequest{Reinstall: "n1"})
	must(t, s.d.open.updateList("demo", func(c *record.Cluster, _ rollout.Run) {
		c.Open[0].Targets[0].Reinstalled = true
		c.Open[0].Nodes = "deleted"
	}))

	g := inUse(s.d.Daemon)
	request := install.Request{Cluster: "demo", Selected: g.Tree.Nodes, Reinstall: map[string]bool{"demo/n1": true}}

	if repeated, err := s.d.open.findRepeatedJobs(g, request); err != nil || len(repeated) > 0 {
		t.Errorf("the request repeats %+v, %v", repeated, err)
	}
}

func TestI29ARemovalTakesOverThatOfItsMachineUnderAFormerName(t *testing.T) {
	t.Parallel()
	s := &orderedSite{t: t, machine: store.Machine{ID: "M1"}}
	other := &orderedSite{t: t, machine: store.Machine{ID: "M2"}}
	removal := func(target record.Target) record.OpenJob {
		return record.OpenJob{Kind: record.KindRemoval, Nodes: target.Node, Targets: []record.Target{target}}
	}
	c := record.Cluster{Open: []record.OpenJob{removal(s.makeTarget("former")), removal(other.makeTarget("n2"))}}

	replaceOrders(&c, removal(s.makeTarget("n1")))

	if len(c.Open) != 1 || c.Open[0].Nodes != "n2" {
		t.Errorf("these stay open: %+v", c.Open)
	}
}
