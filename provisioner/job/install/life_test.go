package install

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/dhcp"
)

func TestAMaintenanceThatFollowsAConfigIsNamed(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		at    step
		since time.Duration
		want  transition
		cause api.Cause
	}{
		"just after the config it is closing down":   {stepNone, 0, transition{}, ""},
		"long after it is a failure":                 {stepNone, 2 * maintenanceGrace, transition{}, api.CauseMaintenanceAgain},
		"with an answer lost it is closing down":     {stepUnsure, 0, transition{}, ""},
		"with an answer lost it gets it once more":   {stepUnsure, 2 * unsureGrace, transition{State: lifecycle.Maintenance, Step: stepApplying}, ""},
		"and not at once, when it was sent long ago": {stepUnsure, unsureGrace - 5*time.Second, transition{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{
				answers: map[string]talos.Observation{"10.0.0.1": maintenanceOf(board1)},
				running: map[string]talos.Running{"10.0.0.1": {WrongPKI: true, State: talos.Maintenance}},
			}
			_, n, _ := inLife(t, s, lifecycle.Configured, tt.at)
			n.record.Since = time.Now().Add(-tt.since)
			got, err := n.diskBoot.lookInstalled(t.Context())
			got.Message = ""
			if !cmp.Equal(got, tt.want) || causeOf(err) != tt.cause {
				t.Errorf("%+v, %v; want %+v, cause %q", got, err, tt.want, tt.cause)
			}
		})
	}
}

// Talos would not put the address of this node into its certificate. This is found before anything
// is wiped.
func TestANodeInTheSubnetsOfItsClusterIsRefusedByThePlan(t *testing.T) {
	t.Parallel()
	c, n, _ := inLife(t, &site{}, lifecycle.Pending, stepNone)
	for ip, cause := range map[string]api.Cause{"10.98.0.11": api.CauseMachineConfig, "10.0.0.1": ""} {
		n.IP = ip
		_, _, failure := c.planner.goalOf(n.Node, api.UntilReady)
		if cause == "" && failure != nil || cause != "" && (failure == nil || failure.Cause != cause || !strings.Contains(failure.Err.Error(), "service subnet 10.96.0.0/12")) {
			t.Errorf("%s: %v, want cause %q", ip, failure, cause)
		}
	}
}

// A lost answer means neither refusal nor acceptance. The node is asked again, and gets the config
// again only if it still has none.
func TestAConfigWhoseAnswerIsLostIsNotSentTwiceToANodeThatTookIt(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]error{
		"answer lost":    fmt.Errorf("apply: %w", talos.ErrOutcomeUnknown),
		"already taken":  fmt.Errorf("apply: %w", talos.ErrApplyInProgress),
		"configured now": fmt.Errorf("apply: %w", talos.ErrNotInMaintenance),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{answers: map[string]talos.Observation{"10.0.0.1": maintenanceOf(board1)}, applied: []error{answer}}
			_, n, _ := inLife(t, s, lifecycle.Maintenance, stepApplying)
			n.goal = api.UntilInstalled
			next, err := n.configuration.apply(t.Context())
			if err != nil || next.State != lifecycle.Configured || next.Step != stepUnsure {
				t.Fatalf("after the apply: %+v, %v; want Configured, unsure", next, err)
			}
			if err := n.saveTransition(next); err != nil {
				t.Fatal(err)
			}
			s.running = map[string]talos.Running{"10.0.0.1": etcdOf(board1, true)} // it had taken its config
			if err := n.drive(t.Context()); err != nil || n.State() != lifecycle.Installed || s.applies != 1 {
				t.Errorf("%v: %s (%s) after %d applies, want Installed after one", err, n.State(), n.snapshot().Error, s.applies)
			}
		})
	}
}

// If the BMC kept the boot override, the node would boot from the network after its installation.
func TestAnOverrideThatTheBMCKeptIsTakenBackBeforeAnythingIsWritten(t *testing.T) {
	t.Parallel()
	kept := bmc.BootOverride{Target: "Pxe", Enabled: "Once", Mode: "UEFI"}
	for name, tt := range map[string]struct {
		override bmc.BootOverride
		kept     bool
		disarms  int
		cause    api.Cause
		dryRuns  int
	}{
		"gone":             {bmc.BootOverride{Target: "Pxe", Enabled: "Disabled"}, false, 0, "", 1},
		"kept":             {kept, false, 1, "", 1},
		"never lets it go": {kept, true, 1, api.CauseOverrideKept, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{answers: map[string]talos.Observation{"10.0.0.1": maintenanceOf(board1)}, override: tt.override, kept: tt.kept}
			_, n, _ := inLife(t, s, lifecycle.Maintenance, stepNone)
			_, err := n.configuration.configure(t.Context())
			if causeOf(err) != tt.cause || s.disarms != tt.disarms || s.dryRuns != tt.dryRuns || s.applies != 0 {
				t.Errorf("%v, %d disarms, %d dry runs, %d applies; want cause %q, %d, %d, 0", err, s.disarms, s.dryRuns, s.applies, tt.cause, tt.disarms, tt.dryRuns)
			}
		})
	}
}

func TestWarningsOfTalosAboutAMachineConfigAreShown(t *testing.T) {
	t.Parallel()
	s := &site{answers: map[string]talos.Observation{"10.0.0.1": maintenanceOf(board1)}, warnings: []string{".machine.disks is deprecated"}}
	_, n, _ := inLife(t, s, lifecycle.Maintenance, stepNone)
	next, err := n.configuration.configure(t.Context())
	if want := "machine config passed the dry run; installing Talos to /dev/vda; Talos warns: .machine.disks is deprecated"; err != nil || next.Message != want {
		t.Errorf("got %q, %v; want %q", next.Message, err, want)
	}
}

// I5: Another machine can take the address between two requests.
func TestI5AMachineThatTakesTheAddressMeanwhileGetsNoConfig(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]step{"before the dry run": stepNone, "before the apply": stepApplying} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			neighbour := maintenanceOf(board2)
			s := &site{answers: map[string]talos.Observation{"10.0.0.1": maintenanceOf(board1)}, present: &neighbour}
			_, n, _ := inLife(t, s, lifecycle.Maintenance, at)
			_, err := n.configuration.configure(t.Context())
			if causeOf(err) != api.CauseWrongMachine || s.dryRuns+s.applies != 0 {
				t.Errorf("%v, %d dry runs, %d applies; want %q and none", err, s.dryRuns, s.applies, api.CauseWrongMachine)
			}
		})
	}
}

// Talos identifies itself to DHCP differently than iPXE, and may come up at another address
// (siderolabs/talos#11661, #10909, coreos/bugs#1432).
func TestIssue11661ANodeWithoutAStaticAddressIsFoundByItsNewLease(t *testing.T) {
	t.Parallel()
	const inMaintenance, installed = "10.0.0.50", "10.0.0.60"
	s := &site{running: map[string]talos.Running{installed: etcdOf(board1, true)}}
	c, n, _ := inLife(t, s, lifecycle.Configured, stepNone)
	n.IP, n.record.Address, n.goal = "", inMaintenance, api.UntilInstalled
	c.ObserveLease(dhcp.Lease{MAC: board1.MACs[0], IP: netip.MustParseAddr(installed), Class: dhcp.ClassPlain})
	if diff := cmp.Diff([]string{installed, inMaintenance}, n.hosts()); diff != "" {
		t.Errorf("where it is looked for (-want +got):\n%s", diff)
	}
	if err := n.drive(t.Context()); err != nil || n.State() != lifecycle.Installed || n.snapshot().Address != installed {
		t.Errorf("%v: %s at %q, want it Installed at %s", err, n.State(), n.snapshot().Address, installed)
	}
}

// I6: A node bootstraps etcd only if the answers of all control planes allow it.
func TestI6EtcdIsBootstrappedOnlyWhenEveryControlPlaneIsKnownToHaveNone(t *testing.T) {
	t.Parallel()
	waiting, silent := etcdOf(board2, true), talos.Running{}
	for name, tt := range map[string]struct {
		other  lifecycle.State // of node-2
		at     step
		seen   bool // it was in maintenance in this run
		shows  talos.Running
		member bool
		waits  string // empty means that node-1 bootstraps, or knows that there is a member
		asked  int
	}{
		"both wait":                                {lifecycle.Installed, stepNone, true, waiting, false, "", 1},
		"the other is a member":                    {lifecycle.Installed, stepNone, true, etcdOf(board2, false), true, "", 0},
		"the other is in no known state":           {lifecycle.Installed, stepNone, true, etcdOf(board2, false), false, "neither waiting", 0},
		"the other has no time":                    {lifecycle.Installed, stepNone, true, withoutTime(board2), false, "node-2 is waiting for time sync: time is not synced with 10.40.0.8", 0},
		"the other tells what it waits for":        {lifecycle.Installed, stepNone, true, talos.Running{Reached: true, Etcd: talos.Etcd{State: "Waiting", Message: "Waiting for network"}}, false, "Waiting for network", 0},
		"the other is silent":                      {lifecycle.Installed, stepNone, true, silent, false, "does not respond", 0},
		"the other boots":                          {lifecycle.Booting, stepNone, false, silent, false, "is still Booting", 0},
		"the other installs itself":                {lifecycle.Configured, stepNone, true, silent, false, "is still Configured", 0},
		"the other failed before maintenance":      {lifecycle.Failed, stepNone, false, silent, false, "repair it", 0},
		"the other failed after maintenance":       {lifecycle.Failed, stepNone, true, silent, false, "", 1},
		"the other is held":                        {lifecycle.Held, stepNone, false, silent, false, "repair it", 0},
		"the other was told to bootstrap and fell": {lifecycle.Failed, stepBootstrapping, true, silent, false, "does not respond", 0},
		"and it is a member":                       {lifecycle.Failed, stepBootstrapping, true, etcdOf(board2, false), true, "", 0},
		"waits, and was not in maintenance":        {lifecycle.Installed, stepNone, false, waiting, false, "not yet confirmed empty", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{
				running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": tt.shows},
				members: map[string]bool{"10.0.0.2": tt.member},
			}
			c, n, other := inLife(t, s, lifecycle.Installed, stepNone)
			c.env.inventory.Nodes[1].NTP = "10.40.0.9"
			other.record.State, other.record.Step, other.record.SeenInMaintenance = string(tt.other), string(tt.at), tt.seen
			if err := n.join.etcd.bootstrap(t.Context()); err != nil {
				t.Fatal(err)
			}
			if len(s.bootstraps) != tt.asked || (tt.waits == "") != (n.join.etcd.obstacle == "") || !strings.Contains(n.join.etcd.obstacle, tt.waits) {
				t.Errorf("bootstrapped %v, waits for %q; want %d times, %q", s.bootstraps, n.join.etcd.obstacle, tt.asked, tt.waits)
			}
		})
	}
}

// I6: A node was told to bootstrap, and then it was given up. The other control planes still take
// it into account.
func TestI6AFailedBootstrapIsRememberedByTheOthers(t *testing.T) {
	t.Parallel()
	s := &site{running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": etcdOf(board2, true)}}
	_, first, second := inLife(t, s, lifecycle.Installed, stepNone)
	if err := first.join.etcd.bootstrap(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := first.Fail(t.Context(), failed(api.CauseNotReady, "it took too long")); err != nil {
		t.Fatal(err)
	}
	delete(s.running, "10.0.0.1") // nobody can ask it now
	if err := second.join.etcd.bootstrap(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"10.0.0.1"}, s.bootstraps); diff != "" {
		t.Errorf("bootstraps (-want +got):\n%s", diff)
	}
}

// A node does not fail while a control plane of its cluster is still being installed.
func TestAnInstalledNodeWaitsForTheControlPlanesThatAreOnTheirWay(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		other lifecycle.State
		since time.Duration
		fails bool
	}{
		"still booting":       {lifecycle.Booting, 0, false},
		"still installing":    {lifecycle.Configured, 2 * time.Hour, false},
		"installed just now":  {lifecycle.Installed, 0, false},
		"installed long ago":  {lifecycle.Installed, 2 * time.Hour, true},
		"ready":               {lifecycle.Ready, 0, true},
		"given up":            {lifecycle.Failed, 0, true},
		"held for its safety": {lifecycle.Held, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, n, other := inLife(t, &site{}, lifecycle.Installed, stepNone)
			n.record.Since = time.Now().Add(-2 * time.Hour)
			other.record.State, other.record.Since = string(tt.other), time.Now().Add(-tt.since)
			if _, err := n.join.readyFailed(t.Context()); (err != nil) != tt.fails {
				t.Errorf("%v, want a failure: %t", err, tt.fails)
			}
		})
	}
}
