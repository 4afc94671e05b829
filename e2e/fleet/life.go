package fleet

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/inventory/schematic"
)

// bootsKept limits the record of a machine that boots again and again.
const bootsKept = 1000

// PowerOn implements redfishtest.Machine.
func (m *Machine) PowerOn(_ context.Context, boot redfishtest.Boot) error {
	boots := m.Boots()
	mayHaveHalted := len(boots) > 0 && strings.Contains(boots[len(boots)-1].Cmdline, "talos.halt_if_installed=1")
	if m.power(redfishtest.SelfTest, func(life context.Context) { m.live(life, boot) }) {
		m.ledger.switched(true)
		if mayHaveHalted && boot.Target == "" {
			m.ledger.returned()
		}
	}
	return nil
}

// power switches the machine on and runs live. It returns false if the machine is on already. The
// machine has the progress at once, because its BMC may be asked before live has started.
func (m *Machine) power(at redfishtest.Progress, live func(context.Context)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off != nil {
		return false
	}
	m.progress.Store(int32(at))
	life, off := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	m.off, m.stopped = off, stopped
	go func() {
		defer close(stopped)
		live(life)
	}()
	return true
}

// PowerOff implements redfishtest.Machine.
func (m *Machine) PowerOff(context.Context) error {
	ran := m.Runs()
	if m.unplug() {
		if m.bmc.Trouble().Update != "" {
			m.troubles.cutUpdates.Add(1)
		}
		m.ledger.switched(false)
		m.ledger.harmed(Harm{Ran: ran})
	}
	return nil
}

// unplug ends the machine's life. It returns false if the machine is off.
func (m *Machine) unplug() bool {
	m.mu.Lock()
	off, stopped := m.off, m.stopped
	m.mu.Unlock()
	if off == nil {
		return false
	}
	off()
	<-stopped
	m.mu.Lock()
	defer m.mu.Unlock()
	m.off = nil
	m.runsOther.Store(false)
	return true
}

// Powered implements redfishtest.Machine.
func (m *Machine) Powered() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.off != nil
}

// Progress implements redfishtest.ProgressReporter.
func (m *Machine) Progress() redfishtest.Progress { return redfishtest.Progress(m.progress.Load()) }

// live is the machine's life from power-on to power-off. It is a series of boots with warm resets
// in between.
func (m *Machine) live(ctx context.Context, boot redfishtest.Boot) {
	for m.liveOnce(ctx, boot) {
		boot = m.bmc.WarmReset()
	}
}

// liveOnce is one boot. It reports whether the boot ended with a warm reset.
func (m *Machine) liveOnce(ctx context.Context, boot redfishtest.Boot) (reset bool) {
	booted := Booted{Target: boot.Target, URI: boot.HTTPBootURI}
	defer m.moveTo(netip.Addr{})
	m.runsOther.Store(false)
	nth := m.beginBoot()
	delays := m.fleet.config.random(drawBoot, m.index, nth)
	m.progress.Store(int32(redfishtest.SelfTest))
	if m.post.pass(ctx, m.fleet.config.Delays.POST.Draw(delays)) != nil {
		return false
	}
	if m.runStagedUpdate(ctx) != nil || m.broken.pass(ctx, 0) != nil {
		return false
	}
	m.progress.Store(int32(redfishtest.InFirmware))
	silent := m.silent(nth)
	if !silent {
		m.start(ctx, boot, &booted, nth)
	}
	if ctx.Err() != nil {
		return false
	}
	switch {
	case booted.Version != "" && booted.Source == "":
		booted.Source = "network"
	case booted.Version == "" && !silent && m.bootsDisk():
		booted.Source = "disk" // the next in the firmware's order, also after a failed network boot
	}
	if booted.Err != nil {
		m.log.Info("network boot failed", "machine", m.Name, "error", booted.Err)
	}
	m.endBoot(booted)
	if booted.Source == "" {
		return false
	}
	m.progress.Store(int32(redfishtest.KernelRuns))
	if m.kernel.pass(ctx, m.fleet.config.Delays.KernelTime.Draw(delays)) != nil {
		return false
	}
	if booted.Source == "disk" && m.diskBoot.pass(ctx, 0) != nil {
		return false
	}
	if booted.Source == "disk" && !m.choosesTalosDisk() {
		m.runsOther.Store(true) // it answers nobody
		return false
	}
	if m.OS != nil {
		return m.runOS(ctx, booted)
	}
	return m.runKernel(ctx, booted)
}

// runKernel runs Talos, and what that starts by kexec. It reports whether the machine resets itself in the end.
func (m *Machine) runKernel(ctx context.Context, booted Booted) bool {
	end := m.runTalos(ctx, booted)
	for end == endsInKexec {
		end = m.kexec(ctx)
	}
	return end == endsInReset
}

// kexec is a boot without a self-test, a boot order or an override.
func (m *Machine) kexec(ctx context.Context) bootEnd {
	m.moveTo(netip.Addr{})
	delays := m.fleet.config.random(drawBoot, m.index, m.beginBoot())
	if m.post.pass(ctx, 0) != nil {
		return endsWithPower
	}
	booted := Booted{Source: "disk", Kexec: true}
	m.endBoot(booted)
	if m.kernel.pass(ctx, m.fleet.config.Delays.KernelTime.Draw(delays)) != nil {
		return endsWithPower
	}
	return m.runTalos(ctx, booted)
}

// beginBoot counts a boot and returns its number, from 0.
func (m *Machine) beginBoot() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.begun++
	return m.begun - 1
}

func (m *Machine) endBoot(booted Booted) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.boots) >= bootsKept {
		m.boots = m.boots[1:]
	}
	m.boots = append(m.boots, booted)
}

// start does what the firmware does with the boot target. Without a target, the firmware tries the
// disk and then the network.
func (m *Machine) start(ctx context.Context, boot redfishtest.Boot, booted *Booted, nth int) {
	var outcome firmware.Outcome
	network := boot.Target == "Pxe" || boot.Target == "" && (m.NetworkFirst || !m.bootsDisk())
	switch target := boot.Target; {
	case m.unplugged.Load() && (network || target == "UefiHttp"):
		booted.Err = errCutOff
	case m.SecureBoot && network:
		outcome, booted.Err = m.firmware(nth).HTTPBoot(ctx, m.fleet.relay, "")
	case network:
		outcome, booted.Err = m.firmware(nth).NetworkBoot(ctx, m.fleet.relay)
	case target == "UefiHttp":
		outcome, booted.Err = m.firmware(nth).HTTPBoot(ctx, m.fleet.relay, boot.HTTPBootURI)
	case (target == "Cd" || target == "UsbCd") && boot.Media != "":
		// On a real medium the arguments are built in. Here they are the node's address, and what the imager of Talos adds to every ISO.
		booted.Version, booted.schematic, booted.Err = m.fleet.readMedium(ctx, boot.Media)
		booted.Cmdline = fmt.Sprintf("ip=%s::%s:%d::%s", m.IP, m.fleet.address(relayOffset), m.fleet.config.Network.Bits(), m.card(0).Name)
		booted.Cmdline += " talos.halt_if_installed=1"
		booted.Source = "medium"
		if booted.Version != "" {
			m.ledger.served(firmware.Served{Kernel: true})
		}
		return
	}
	m.keepLease(outcome)
	booted.Program, booted.Leased = outcome.NetworkProgram.Name, outcome.Leased
	if outcome.Kernel != nil {
		booted.Cmdline = outcome.Kernel.Cmdline
		booted.Version, booted.schematic = m.fleet.factory.origin(outcome.Kernel.KernelSHA256)
		if m.SecureBoot { // a UKI has the arguments of its schematic built in
			content, _ := schematic.Parse([]byte(m.fleet.factory.text(booted.schematic))) // an unknown one has none
			booted.Cmdline = strings.Join(content.Customization.ExtraKernelArgs, " ")
		}
	}
}

// firmware returns the firmware for the nth boot, from 0.
func (m *Machine) firmware(nth int) firmware.Machine {
	return firmware.Machine{
		MAC: m.Hardware.MACs[0], Ports: m.ports(), UUID: m.Hardware.UUID, Serial: m.Hardware.Serial, BoardSerial: m.Hardware.BoardSerial,
		Manufacturer: "Emulated", Product: m.Hardware.Model, Asset: m.Asset, Platform: m.Platform, SecureBoot: m.SecureBoot,
		TFTPPort: int(m.fleet.tftpPort), TimeScale: m.fleet.config.TimeScale, Log: m.log, Faults: m.firmwareFaults(nth), OnServed: m.served,
	}
}
