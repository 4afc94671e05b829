package fleet

import (
	"context"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// bootEnd is how a kernel has ended.
type bootEnd int

const (
	endsWithPower bootEnd = iota
	endsInReset
	endsInKexec
)

// runTalos runs the booted kernel, which serves the Talos API.
func (m *Machine) runTalos(ctx context.Context, booted Booted) bootEnd {
	if m.Has(NeverReturns) || m.Has(WrongMachine) { // its kernel hangs, or another machine has its address
		<-ctx.Done()
		return endsWithPower
	}
	ends := make(chan bootEnd, 1)
	config := m.inContainer(m.talosConfig(booted))
	config.PreviousEntry = m.choosesPrevious.Swap(false)
	if disk := m.Disk.State(); config.FromDisk && disk.Version == m.DisklessVersion {
		config.Version, config.Schematic, config.Cmdline = disk.Version, disk.Schematic, disk.Cmdline
		config.FromDisk, config.Disk, config.Devices = false, nil, nil
	}
	config.Reboot = func() { ends <- endsInReset }
	config.Kexec = func() { ends <- endsInKexec }
	config.PowerOff = func() {
		m.unplug() // without its BMC
	}
	node, err := talosnode.Start(ctx, config)
	if err != nil {
		m.log.Error("Talos did not start", "machine", m.Name, "error", err)
		return endsWithPower
	}
	m.ledger.runs(node)
	if booted.Source == "disk" {
		m.ledger.installed()
	}
	defer func() {
		m.ledger.runs(nil)
		node.Stop()
	}()
	select {
	case <-ctx.Done():
		return endsWithPower
	case end := <-ends:
		return end
	}
}

// talosConfig returns the configuration of the emulated Talos on this machine.
func (m *Machine) talosConfig(booted Booted) talosnode.Config {
	hardware := m.talosHardware()
	return talosnode.Config{
		Address: m.IP.String(), Version: booted.Version, Schematic: booted.schematic,
		UUID: hardware.UUID, Serial: hardware.Serial, Manufacturer: "Emulated", Product: hardware.Model,
		Connect: m.connect, Devices: m.Devices, Cmdline: booted.Cmdline, SchematicArgs: m.SchematicArgs,
		Disk: m.Disk, FromDisk: booted.Source == "disk", Clusters: &m.fleet.clusters,
		InstallTime: m.fleet.config.InstallTime, ReadyTime: m.fleet.config.ReadyTime, Lags: m.fleet.config.Lags,
		SecureBoot: m.SecureBoot, GRUB: m.Platform == "pcbios", Releases: m.fleet.config.Releases, NodeObjects: m.fleet.config.Kubernetes,
		HasSchematic: m.fleet.factory.has, SchematicText: m.fleet.factory.text, BuildError: m.fleet.factory.buildError, Faults: m.Faults, OnApply: m.ledger.configured, OnRequest: m.requested, Log: m.log,
		OnWipe: m.ledger.wiped, Firewall: &m.firewall, PullEtcd: func(ctx context.Context) error { return m.etcdPull.pass(ctx, 0) },
		PullKubelet: func(ctx context.Context) error { return m.kubeletPull.pass(ctx, 0) },
		DiskError:   m.findDiskError, MirrorError: m.findMirrorError, BIOSVersion: m.BIOSVersion,
		WriteZeroes: m.WriteZeroes, RunInstaller: m.runInstaller, CSRApprover: m.fleet.config.CSRApprover, StartAPIServer: m.apiServerStarter(),
	}
}

// talosHardware returns the hardware that Talos finds.
func (m *Machine) talosHardware() redfishtest.Hardware {
	if m.TalosIdentity != nil {
		return *m.TalosIdentity
	}
	return m.Hardware
}
