package cli_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
)

// A reload changes what may change while the daemon runs, even for a run that has begun. If
// anything else has changed, or if the file cannot be read, the daemon refuses the whole file.
func TestAReloadTakesOverBudgetsAndRefusesTheRest(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: func(m *fleet.Machine) { m.Mute = true }})
	d := startDaemon(t, f)
	events := d.watch()
	for _, refused := range []struct{ old, replacement, says string }{
		{"ipxeDir: ", "ipxeDir: /elsewhere", "ipxeDir cannot change"},
		{"relayPort: 6768", "relayPort: 6769", "dhcp cannot change"},
		{"talos:\n", "serve: {keepEvents: 5}\ntalos:\n", "serve cannot change"},
		{"parallel: 8", "parallel: 0", "power.parallel is 0"},
		{"bootTimeout: 2m", "bootTimeout: {", "provision.yaml"},
		{"bootTimeout: 2m", "bootTimeout: 1s\n  bootTimout: 1s", "bootTimout"},
	} {
		edit(t, f, "provision.yaml", refused.old, refused.replacement)
		if said := d.reload(); !strings.Contains(said, "the previous one stays in use") || !strings.Contains(said, refused.says) {
			t.Errorf("%q is answered by:\n%s\nwant %q", refused.replacement, said, refused.says)
		}
		edit(t, f, "provision.yaml", refused.replacement, refused.old)
	}

	// The BMC does not answer the order to power on until the daemon has the new budgets.
	reloaded, markReloaded := context.WithCancel(t.Context())
	defer markReloaded()
	f.Machines()[0].BMC().Inject(redfishtest.Fault{
		Method: "POST", Path: "/redfish/v1/Systems/1/Actions/ComputerSystem.Reset", Action: redfishtest.Call(func(*redfishtest.Service) { <-reloaded.Done() }),
	})
	d.begin()
	await(t, events, "the power-on", in("node-01", "Armed", "powering on"))
	edit(t, f, "provision.yaml", "bootTimeout: 2m", "bootTimeout: 1s")
	edit(t, f, "provision.yaml", "attempts: 2", "attempts: 1\n  maxFailures: 1")
	edit(t, f, "provision.yaml", "parallel: 8", "parallel: 3")
	if said := d.reload(); !strings.Contains(said, "the configuration was reloaded") {
		t.Errorf("a change of budgets and power is answered by:\n%s", said)
	}
	markReloaded()
	failed := await(t, events, "the end by the new budgets", in("node-01", "Failed", ""))
	if failed.Message != "no DHCP seen" {
		t.Errorf("failed as %+v", failed)
	}
	if n := f.Machines()[0].BMC().PowerOns(); n != 1 {
		t.Errorf("powered on %d times, want 1", n)
	}
}

// If a port is taken, the daemon reports it and waits for it.
func TestAPortThatIsTakenIsToldAndWaitedFor(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	var lc net.ListenConfig
	other, err := lc.Listen(t.Context(), "tcp", f.Controller())
	if err != nil {
		t.Fatal(err)
	}
	notify := newNotifySocket(t)
	d := launchDaemon(t, f, notify.env())
	told := d.says(0, "listen for HTTP on "+f.Controller())
	d.says(told, "listen for HTTP on "+f.Controller()) // it continues to try
	health, err := d.Ready(t.Context())
	if err != nil || health.OK || len(health.Checks) == 0 || !strings.Contains(health.Checks[0].What, f.Controller()) {
		t.Errorf("/readyz says %+v, %v; want the port", health, err)
	}
	if health, err := d.Alive(t.Context()); err != nil || !health.OK {
		t.Errorf("/healthz says %+v, %v", health, err)
	}
	provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo").says(t, exitFailed, f.Controller(), "wait until this one does")
	if told := notify.told(); len(told) != 0 {
		t.Errorf("systemd was told %q before the ports were bound", told)
	}
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	d.until("the daemon to lead", func() bool {
		health, err := d.Ready(t.Context())
		return err == nil && health.OK
	})
	notify.await("READY=1")
	provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo").says(t, exitDone, "1 to install")
}
