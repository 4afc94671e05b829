package fleet

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// ledger records what happened to a machine. The machine itself writes it, not its BMC or a
// controller.
type ledger struct {
	mu                        sync.Mutex
	powerOns, powerOffs       int // by the BMC
	diskReturns               int
	scripts, kernels, configs int // that it received
	leases                    []netip.Addr
	reached                   Times
	system                    *talosnode.Node // the running system
	installedAt               time.Time       // zero until it had a machine config
	after                     Deeds           // since then
	harms                     []Harm
	requests                  []talosnode.ApplyRequest
}

func (l *ledger) switched(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if on {
		l.powerOns++
		l.reached = Times{PoweredOn: time.Now()}
	} else {
		l.powerOffs++
		l.later(&l.after.PowerOffs)
	}
}

func (l *ledger) returned() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.diskReturns++
}

// served records what the boot services gave to the machine.
func (l *ledger) served(s firmware.Served) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached.note(s)
	switch {
	case s.InstallScript:
		l.scripts++
		l.later(&l.after.Scripts)
	case s.Kernel:
		l.kernels++
		l.later(&l.after.Kernels)
	case !slices.Contains(l.leases, s.Lease):
		l.leases = append(l.leases, s.Lease)
	}
}

// note records the time of it.
func (t *Times) note(s firmware.Served) {
	now := time.Now()
	switch {
	case s.InstallScript:
		t.Script = now
	case s.Kernel:
		t.Kernel = now
	default:
		if t.Lease.IsZero() {
			t.Lease = now
		}
		t.LastLease = now
	}
}

// configured records that a machine config was accepted. A dry run does not count.
func (l *ledger) configured(_ []byte, dryRun bool) {
	if dryRun {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.configs++
	l.install()
}

// installed records that the machine runs a Talos with a config.
func (l *ledger) installed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.install()
}

func (l *ledger) install() {
	if l.installedAt.IsZero() {
		l.installedAt = time.Now()
	}
}

// later counts a deed if the machine was installed at that time.
func (l *ledger) later(deeds *int) {
	if !l.installedAt.IsZero() {
		*deeds++
	}
}

// override records the boot override that the machine's BMC got.
func (l *ledger) override(o redfishtest.Override) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o.Enabled != "Disabled" && o.Target != "None" && o.Target != "Hdd" && o.Target != "" {
		l.later(&l.after.Armings)
	}
}

// runs records the system that the machine runs from now on, or nil.
func (l *ledger) runs(n *talosnode.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.system = n
	if n != nil {
		l.reached.Up = time.Now()
	}
}

// put copies the recorded values.
func (l *ledger) put(t *Truth) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.PowerOns, t.PowerOffs, t.DiskReturns = l.powerOns, l.powerOffs, l.diskReturns
	t.Scripts, t.Kernels, t.Configs = l.scripts, l.kernels, l.configs
	t.Leases = slices.Clone(l.leases)
	t.Reached, t.Installed, t.After = l.reached, l.installedAt, l.after
	if l.system != nil {
		t.Up = l.system.Serving()
		if t.Up != "" {
			t.Address = l.system.Addr().String()
		}
	}
}
