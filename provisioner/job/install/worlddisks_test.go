package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the disks of the emulated machines, and everything that writes to them.

const (
	firstDisk  = "/dev/vda"
	secondDisk = "/dev/vdb"
)

// installation is a Talos with a config on a disk of a machine.
type installation struct {
	cluster, hostname, address string
	controlPlane               bool
	version, disk              string
	member                     uint64 // the etcd member whose data it has, or 0
	config                     []byte // nil unless the program has sent it
	// hasJoined means that it has run while its cluster had a quorum.
	hasJoined bool
}

// addVolume makes a partition.
func (m *machine) addVolume(disk, name string, kind talos.VolumeKind) {
	m.partitions++
	m.volumes = append(m.volumes, talos.Volume{
		Name: name, Kind: kind, Disk: disk, Device: fmt.Sprint(disk, m.partitions), UUID: fmt.Sprint(m.name, "-", m.partitions),
	})
}

// install writes an installation. Talos takes over an EPHEMERAL that it finds on any disk.
func (m *machine) install(system installation) {
	system.disk = cmp.Or(system.disk, firstDisk)
	m.configured, m.system, m.otherSystem = true, &system, false
	m.generation++
	m.installs++
	m.addVolume(system.disk, "STATE", talos.SystemVolume)
	if m.volume("EPHEMERAL") == nil {
		m.addVolume(map[bool]string{false: system.disk, true: secondDisk}[m.splitVar], "EPHEMERAL", talos.SystemVolume)
	}
}

// systemDisk returns the disk that the machine boots from.
func (m *machine) systemDisk() string {
	if m.system == nil {
		return firstDisk
	}
	return m.system.disk
}

// volume returns the volume with a name, or nil.
func (m *machine) volume(name string) *talos.Volume {
	if i := slices.IndexFunc(m.volumes, func(v talos.Volume) bool { return v.Name == name }); i >= 0 {
		return &m.volumes[i]
	}
	return nil
}

// destroy removes some volumes, and returns them.
func (m *machine) destroy(hit func(talos.Volume) bool) (lost []talos.Volume) {
	m.volumes = slices.DeleteFunc(m.volumes, func(v talos.Volume) bool {
		if hit(v) {
			lost = append(lost, v)
		}
		return hit(v)
	})
	return lost
}

// wipe empties some disks, of which one has the installation. The caller has the lock.
func (w *world) wipe(m *machine, c circumstances, disks ...string) {
	w.note(entry{what: didWipe, m: m})
	if !m.configured {
		return // Talos finds no system disk
	}
	kept := w.keepsData(m)
	lost := m.destroy(func(v talos.Volume) bool { return slices.Contains(disks, v.Disk) })
	w.judgeWipe(m, c, lost)
	w.judgeShown(m, c.order, lost)
	cluster := w.clusterOf(m)
	m.configured, m.system, m.found = false, nil, false
	m.generation++
	if kept && !cluster.keepsData() {
		w.judgeEtcdLoss(m, c, "its data")
	}
}

func (m *machine) disks() []talos.Disk {
	disks := []talos.Disk{{DevPath: firstDisk, Transport: "virtio", Type: "ssd", Size: 20 << 30}}
	if m != nil && m.volumes != nil {
		disks = append(disks, talos.Disk{DevPath: secondDisk, Transport: "virtio", Type: "hdd", Size: 900 << 30})
	}
	return disks
}

// Disks, Apply and WipeVolumes are calls to a machine in maintenance.
func (w *world) Disks(_ context.Context, host string) ([]talos.Disk, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at(host).disks(), nil
}

func (w *world) Apply(ctx context.Context, host string, data []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error) {
	return talos.Applied{}, w.maintain(ctx, host, confirm, func(m *machine, o *order) {
		if dryRun || o == nil {
			return
		}
		config, _ := machineconfig.Parse(data) // the model has made it
		w.note(entry{what: didInstall, m: m})
		disk := config.Install().Disk
		lost := m.destroy(func(v talos.Volume) bool { return v.Disk == disk })
		w.judgeVolumes(m, circumstances{order: o, readable: true, accepted: o.volumes}, lost)
		w.judgeShown(m, o, lost)
		w.judgeLeftovers(m)
		m.install(installation{cluster: o.cluster, hostname: config.Hostname(), address: m.address, controlPlane: config.ControlPlane(), version: inventoryVersion, disk: disk, config: data})
		w.rebootAfter(m, 30*time.Second)
	})
}

func (w *world) WipeVolumes(ctx context.Context, host string, volumes []talos.Volume, confirm func(talos.Observation) error) error {
	return w.maintain(ctx, host, confirm, func(m *machine, o *order) {
		lost := m.destroy(func(v talos.Volume) bool { return slices.Contains(volumes, v) })
		w.judgeSweep(m, o, lost)
		w.judgeShown(m, o, lost)
	})
}

// maintain changes the machine in maintenance at an address, if confirm accepts it.
func (w *world) maintain(ctx context.Context, host string, confirm func(talos.Observation) error, change func(*machine, *order)) error {
	seen := w.Probe(ctx, host)
	switch seen.State {
	case talos.Unreachable:
		return seen.Err
	case talos.Configured:
		return talos.ErrNotInMaintenance
	case talos.Maintenance:
	}
	if err := confirm(seen); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.at(host)
	if m == nil || m.talos != inMaintenance {
		return errSilent
	}
	change(m, orderOf(ctx))
	return nil
}

// rebootAfter stops Talos, and resets the machine after some time. The caller has the lock.
func (w *world) rebootAfter(m *machine, d time.Duration) {
	m.talos, m.ready = nothing, false
	cycle := m.cycle
	go func() {
		if w.pass(m, cycle, d) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.resetItself(m)
		}
	}()
}

func (*world) Links(context.Context, string) ([]talos.Link, error) { return oneLink(), nil }
