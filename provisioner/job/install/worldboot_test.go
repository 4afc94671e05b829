package install

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// These are the values of machine.talos.
const (
	nothing       = ""
	inMaintenance = "maintenance"
	configuredNow = "configured"
)

// powerDown and powerUp are the effects of power changes on a machine. The caller has the lock.
func (w *world) powerDown(m *machine) {
	m.on, m.talos, m.ready, m.works = false, nothing, false, false
	m.cycle++
	if m.dropsOverride {
		m.override = bmc.BootOverride{}
	}
}

func (w *world) powerUp(m *machine) {
	m.on, m.talos, m.ready, m.onSince, m.offBy = true, nothing, false, time.Now(), 0
	m.cycle++
	network := m.override.Armed()
	if !m.keepsOverride {
		m.override = bmc.BootOverride{}
	}
	go w.boot(m, m.cycle, network)
}

// resetItself is a warm reset. The power stays on, and the boot override is used up. The caller has
// the lock.
func (w *world) resetItself(m *machine) {
	m.talos, m.ready = nothing, false
	m.cycle++
	network := m.override.Armed() || m.manual
	if !m.keepsOverride {
		m.override = bmc.BootOverride{}
	}
	go w.boot(m, m.cycle, network)
}

// reboot is what happens if a person presses the button of the machine.
func (w *world) reboot(m *machine, network bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !m.on {
		return
	}
	w.powerDown(m)
	m.on, m.talos = true, nothing
	m.onSince = time.Now()
	go w.boot(m, m.cycle, network)
}

// still reports whether the machine has been on since this boot began.
func (w *world) still(m *machine, cycle int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.on && m.cycle == cycle
}

// pass waits during a boot. It returns false if the boot is over.
func (w *world) pass(m *machine, cycle int, d time.Duration) bool {
	return clock.Sleep(w.ctx, d) == nil && w.still(m, cycle)
}

// boot is one boot of a machine, from its firmware to Talos, or until it hangs.
func (w *world) boot(m *machine, cycle int, network bool) {
	w.mu.Lock()
	hang := !w.calm && w.chance(m, m.hangs)
	where := m.rng.IntN(4)
	network = network && !m.dead
	post := m.post/2 + time.Duration(m.rng.Int64N(int64(m.post)))
	w.mu.Unlock()
	if !hang {
		where = -1
	}
	if !w.pass(m, cycle, post) || where == 0 {
		return
	}
	if network && w.netboot(m, cycle, where) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !m.on || m.cycle != cycle {
		return
	}
	if m.works = m.otherSystem; m.configured {
		m.leased = m.leased || m.system == nil // an installation has its address in its config
		w.runInstallation(m, "")
	} else if m.runsBare = m.bareTalos != ""; m.runsBare {
		m.upNow()
	}
}

// netboot follows the answers of the boot services. It returns false if the machine continues with
// its disk.
func (w *world) netboot(m *machine, cycle, hang int) bool {
	for range 3 {
		answer, c, goesOn := w.askScript(m, cycle, hang)
		if !goesOn || answer.Kind != httpboot.Install {
			return goesOn && answer.Kind == httpboot.Wait // it waits forever
		}
		if !w.pass(m, cycle, 10*time.Second) || hang == 2 {
			return true
		}
		if now, _ := w.controller(); now != c {
			continue // the server ended during the download, so the machine starts again
		}
		w.download(m, c)
		w.start(m, cycle, c, answer, hang)
		return true
	}
	return false
}

// askScript asks DHCP for an address and then the controller for a script. Nobody answers while no
// controller is running.
func (w *world) askScript(m *machine, cycle, hang int) (answer httpboot.Answer, c *Controller, goesOn bool) {
	facts, source := w.shows(m)
	for range 40 {
		if !w.pass(m, cycle, 5*time.Second) {
			return answer, nil, true
		}
		if c, _ = w.controller(); c == nil {
			continue
		}
		w.mu.Lock()
		m.leased = true
		w.mu.Unlock()
		c.ObserveLease(dhcp.Lease{MAC: facts.MACs[0], IP: source, Class: dhcp.ClassPXE})
		c.ObserveLease(dhcp.Lease{MAC: facts.MACs[0], IP: source, Class: dhcp.ClassIPXE})
		if hang == 1 {
			return httpboot.Answer{Kind: httpboot.Wait}, c, true
		}
		answer = w.script(m, c)
		if now, _ := w.controller(); now != c {
			continue // it was killed meanwhile, and a dead controller answers nobody
		}
		if answer.Kind != httpboot.Wait {
			return answer, c, true
		}
	}
	return answer, nil, false
}

// script asks for the machine's script, and checks whether the machine may have it (I2, I3).
func (w *world) script(m *machine, c *Controller) httpboot.Answer {
	facts, source := w.shows(m)
	answer := c.Direct(w.ctx, httpboot.Request{Facts: facts, Arch: "amd64", Platform: "efi", Source: source})
	if answer.Kind != httpboot.Install {
		return answer
	}
	aimed := w.aimed(c, answer.Node)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.note(entry{what: didServe, m: m})
	if m.manual {
		w.judgeManualScript(m)
	}
	if strings.Contains(answer.Args, wipeArg) {
		w.tellToWipe(m)
	}
	switch {
	case aimed != nil && aimed != m:
		w.breach("I3: %q was served the install of %s", m.name, answer.Node)
	case m.frozen != "":
		w.breach("I2, I3: %s is %s, and was served an install", m.name, m.frozen)
	case !m.launched && time.Since(m.ended) > 0:
		w.breach("I3: %s was served an install, and no controller has it under way\n%s", m.name, w.history(m))
	}
	return answer
}

// shows returns what a machine shows to the boot services, and its address.
func (w *world) shows(m *machine) (identity.Facts, netip.Addr) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.facts, netip.MustParseAddr(m.address)
}

// aimed returns the machine that a run means by a node. It is found by its BMC, because the name
// may belong to another machine since the plan was made. It is nil if no run works on the node.
func (w *world) aimed(c *Controller, id string) *machine {
	n := c.env.active.lookup(id)
	if n == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.behind(placeOf(n.Node))
}

func (w *world) download(m *machine, c *Controller) {
	_, source := w.shows(m)
	for _, name := range []string{"s/v1.13.9/kernel-amd64", "s/v1.13.9/initramfs-amd64.xz"} {
		c.ObserveHTTP(httpboot.Transfer{Source: source, Name: name, Method: "GET", Bytes: 9, Size: 9})
	}
}

// start is the start of the kernel and of Talos.
func (w *world) start(m *machine, cycle int, c *Controller, answer httpboot.Answer, hang int) {
	_, source := w.shows(m)
	if handout, given := c.HandOut(answer.ConfigToken, source); given {
		handout.Done(true)
	}
	w.mu.Lock()
	w.tokens = append(w.tokens, answer.ConfigToken)
	m.address = addressIn(answer.Args, m.address)
	wipes := strings.Contains(answer.Args, wipeArg)
	w.judgeKernel(m)
	if w.c == c && !wipes {
		m.hadScript = m.manual
	}
	w.mu.Unlock()
	if !w.pass(m, cycle, 20*time.Second) || hang == 3 {
		return
	}
	w.mu.Lock()
	if wipes { // Talos resets the disk and reboots at once, in every boot with wipeArg
		w.wipe(m, m.told, m.systemDisk())
		w.resetItself(m)
		w.mu.Unlock()
		return
	}
	m.refusesIn, m.runsBare = cycle+1, false
	if isInstalled := m.configured || m.bareTalos != ""; isInstalled && !m.signed && slices.Contains(strings.Fields(answer.Args), "talos.halt_if_installed=1") {
		w.mu.Unlock()
		w.halt(m, cycle)
		return
	}
	if m.settles > 0 {
		w.mu.Unlock()
		if !w.pass(m, cycle, m.settles) {
			return
		}
		w.mu.Lock()
	}
	if m.configured {
		w.count("a boot over an installation")
		w.runInstallation(m, inventoryVersion)
		w.mu.Unlock()
		return
	}
	m.talos = inMaintenance // its API answers, but it is not ready yet
	w.mu.Unlock()
	if !w.pass(m, cycle, 8*time.Second) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.on && m.cycle == cycle {
		m.ready, m.upSince = true, time.Now()
		w.note(entry{what: didUp, m: m, since: time.Since(m.onSince)})
	}
}

// halt is the task haltIfInstalled of Talos. It fails after BootTimeout, and then machined reboots.
func (w *world) halt(m *machine, cycle int) {
	if !w.pass(m, cycle, constants.BootTimeout) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resetItself(m)
}

// addressIn returns the address in the kernel argument ip=, or another if there is none.
func addressIn(args, other string) string {
	for arg := range strings.FieldsSeq(args) {
		if ip, found := strings.CutPrefix(arg, "ip="); found {
			address, _, _ := strings.Cut(ip, ":")
			return address
		}
	}
	return other
}

// leases returns what the DHCP server knows. It still knows this after a restart.
func (w *world) leases() map[string][]netip.Addr {
	w.mu.Lock()
	defer w.mu.Unlock()
	leases := map[string][]netip.Addr{}
	for _, m := range w.machines {
		if m.leased {
			leases[m.facts.MACs[0]] = []netip.Addr{netip.MustParseAddr(m.address)}
		}
	}
	return leases
}

// Probe returns what answers at an address.
func (w *world) Probe(ctx context.Context, host string) talos.Observation {
	if clock.Sleep(ctx, 20*time.Millisecond) != nil {
		return talos.Observation{Host: host, Err: ctx.Err()}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.at(host)
	if m != nil && m.talos == nothing && m.refusesIn == m.cycle+1 && !m.drops {
		return talos.Observation{Host: host, Err: syscall.ECONNREFUSED}
	}
	if m == nil || m.talos == nothing {
		return talos.Observation{Host: host, Err: context.DeadlineExceeded}
	}
	if m.talos == configuredNow {
		m.shown = time.Now()
		return talos.Observation{Host: host, State: talos.Configured}
	}
	o := talos.Observation{
		Host: host, State: talos.Maintenance, Version: inventoryVersion, Stage: "booting", Facts: m.talosFacts(),
	}
	if m.runsBare {
		o.Version = m.bareTalos
	}
	if m.ready {
		o.Stage, o.Ready = "maintenance", true
		m.answered = time.Now()
		if o.Volumes = append([]talos.Volume{}, m.volumes...); m.volumes != nil { // nil would mean unreadable
			o.Disks = m.disks()
		}
	}
	return o
}

func (w *world) MaintenanceLog(context.Context, string, func(talos.Observation) error) ([]string, error) {
	return []string{}, nil
}

// judge checks what the controller reports, at the moment when it reports it.
func (w *world) judge(c *Controller, e store.Event) {
	m := w.aimed(c, e.Cluster+"/"+e.Node)
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.NeedsPerson {
		w.askPerson(m, e)
	}
	switch lifecycle.State(e.State) {
	case lifecycle.PowerCycled:
		if m != nil && m.edited && lifecycle.State(e.Previous) == lifecycle.PowerCycled {
			return // a run that goes on repeats its record, and the BMC may have another machine by now
		}
		if m == nil || !m.launched {
			w.breach("I4: %s/%s is said to be power cycled, and was not switched on with an override that was read back\n%s", e.Cluster, e.Node, w.history(m))
		}
	case lifecycle.Maintenance:
		if lifecycle.State(e.Previous) == lifecycle.Maintenance {
			return // it is no news
		}
		since, truth := time.Now().Add(-2*time.Second), w.truths[e.Cluster+" "+e.Run]
		if lifecycle.State(e.Previous) == lifecycle.Pending && truth != nil && truth.last != nil { // the plan of its order has asked it
			since = truth.last.began
		}
		if m == nil || m.answered.IsZero() || m.answered.Before(since) {
			w.breach("I5: %s/%s is said to be in maintenance, and did not answer as that", e.Cluster, e.Node)
			return
		}
		m.launched, m.ended = false, time.Now()
		if truth != nil && m.cycledOn && lifecycle.State(e.Previous) != lifecycle.Pending {
			truth.passed = true
		}
	case lifecycle.Configured:
		if m != nil && m.system != nil {
			m.found = true
		}
	case lifecycle.Failed, lifecycle.Held:
		if m != nil {
			m.launched, m.ended = false, time.Now()
			if lifecycle.State(e.State) == lifecycle.Failed && !m.on && m.offBy != 0 && !m.spoiled && !m.edited {
				w.breach("I6: %s was given up, and left off: %s\n%s", m.name, e.Error, w.history(m))
			}
		}
	default:
	}
}
