package install

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the data disks of the emulated machines.

const didWipeData deed = "wipe data"

// dataDisk is a disk that no machine config mentions.
type dataDisk struct {
	serial string
	// format and uuid are those of its content. They are empty for a blank disk.
	format, uuid string
}

// addDataDisk plugs in a new disk with a file system. It comes first, so the others get new paths.
func (m *machine) addDataDisk() *dataDisk {
	m.partitions++
	d := &dataDisk{serial: fmt.Sprintf("D-%s-%d.", m.name, m.partitions)}
	m.fill(d)
	m.data = slices.Insert(m.data, 0, d)
	return d
}

// fill makes a new file system on a disk.
func (m *machine) fill(d *dataDisk) {
	m.partitions++
	d.format, d.uuid = "xfs", fmt.Sprintf("F-%s-%d.", m.name, m.partitions)
}

// usage returns all disks, and the data disks by their paths.
func (m *machine) usage() (usage []talos.DiskUsage, data map[string]*dataDisk) {
	for _, d := range m.disks() {
		u := talos.DiskUsage{Disk: d}
		u.Disk.System = m.talos == configuredNow && d.DevPath == m.systemDisk()
		for _, v := range m.volumes {
			if v.Disk == d.DevPath {
				u.Signatures = append(u.Signatures, talos.Signature{Device: v.Device, Format: "xfs", Label: v.Name, UUID: v.UUID})
			}
		}
		usage = append(usage, u)
	}
	data = map[string]*dataDisk{}
	for i, d := range m.data {
		u := talos.DiskUsage{Disk: talos.Disk{DevPath: fmt.Sprintf("/dev/sd%c", 'a'+i), Model: "Exos", Transport: "sas", Serial: d.serial, Size: 4e12}}
		if d.format != "" {
			u.Signatures = []talos.Signature{{Device: u.Disk.DevPath, Format: d.format, UUID: d.uuid}}
		}
		usage, data[u.Disk.DevPath] = append(usage, u), d
	}
	return usage, data
}

func (a worldAdmin) DiskUsage(ctx context.Context, host string) ([]talos.DiskUsage, error) {
	return read(ctx, a, host, func(m *machine, _ *cluster) []talos.DiskUsage {
		usage, _ := m.usage()
		return usage
	})
}

func (w *world) DiskUsage(ctx context.Context, host string) (usage []talos.DiskUsage, err error) {
	err = w.maintain(ctx, host, func(talos.Observation) error { return nil }, func(m *machine, _ *order) { usage, _ = m.usage() })
	return usage, err
}

// WipeDisks destroys the contents at once, because Talos finishes a wipe whose caller has gone.
func (w *world) WipeDisks(ctx context.Context, host string, asked talos.DiskWipe, confirm func(talos.Observation) error) error {
	var of *machine
	var usage []talos.DiskUsage
	var data map[string]*dataDisk
	if err := w.maintain(ctx, host, confirm, func(m *machine, _ *order) { of = m; usage, data = m.usage() }); err != nil {
		return err
	}
	paths, err := asked.Select(usage) // it writes to the state, whose events take the lock
	if err != nil {
		return fmt.Errorf("%w: %w", talos.ErrNotConfirmed, err)
	}
	w.mu.Lock()
	takes := map[talos.WipeMethod]time.Duration{talos.WipeFast: 10 * time.Second, talos.WipeZeroes: w.zeroesTake}[asked.Method]
	for _, path := range paths {
		w.wipeDataDisk(of, orderOf(ctx), path, data[path], asked.Method)
	}
	w.mu.Unlock()
	return clock.Sleep(ctx, takes)
}

// wipeDataDisk empties the disk at a path. d is nil for one of m.disks. The caller has the lock.
func (w *world) wipeDataDisk(m *machine, o *order, path string, d *dataDisk, method talos.WipeMethod) {
	lost := m.destroy(func(v talos.Volume) bool { return v.Disk == path })
	marks := append(make([]string, 0, 1+len(lost)), path)
	for _, v := range lost {
		marks = append(marks, v.UUID)
	}
	if d != nil {
		marks, d.format, d.uuid = []string{d.serial, d.uuid}, "", ""
	}
	w.note(entry{what: didWipeData, m: m, run: marks[0] + " " + string(method)})
	if w.modelled {
		w.judgeDataWipe(m, o, marks, method)
		w.judgeVolumes(m, circumstances{readable: true, accepted: o.volumes}, lost)
	}
}
