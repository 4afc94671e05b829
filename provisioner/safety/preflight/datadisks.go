package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// DataWipe is the part of a consent that is about data disks. Without a Method, there is none.
type DataWipe struct {
	Method talos.WipeMethod
	Disks  []store.DataDisk
	// Reboot allows a reboot for disks that Talos cannot release while it runs.
	Reboot bool
	// Skipped are the disks that a wipe of all data disks leaves out.
	Skipped []store.SkippedDisk
}

// ParseMethod reads the value of a flag.
func ParseMethod(flag, value string) (talos.WipeMethod, error) {
	method := talos.WipeMethod(value)
	if method != talos.WipeFast && method != talos.WipeZeroes {
		return "", fmt.Errorf("--%s %s: must be %s or %s", flag, value, talos.WipeFast, talos.WipeZeroes)
	}
	return method, nil
}

// Losses returns the disks as an approved plan stores them.
func (w DataWipe) Losses() (losses []approval.Loss) {
	for _, d := range w.Disks {
		losses = append(losses, approval.Loss{Disk: approval.Disk{WWID: d.WWID, Serial: d.Serial, Path: d.Path}, Whole: true})
	}
	return losses
}

// describeDisk returns a disk as a plan shows it.
func describeDisk(u talos.DiskUsage) store.DataDisk {
	d := store.DataDisk{Path: u.Disk.DevPath, Model: u.Disk.Model, Serial: u.Disk.Serial, WWID: u.Disk.WWID, BusPath: u.Disk.BusPath, Size: u.Disk.Size}
	for _, s := range u.Signatures {
		d.Contents = append(d.Contents, describeSignature(s))
	}
	for _, h := range u.Holders {
		d.Contents = append(d.Contents, "active "+diskinfo.DescribeHolder(h))
	}
	return d
}

// planDisk is describeDisk with the name that tells the disk from the machine's others.
func planDisk(m *observation.Machine, u talos.DiskUsage) store.DataDisk {
	d := describeDisk(u)
	d.ID = diskinfo.UniqueName(u.Disk, disksOf(m))
	return d
}

func disksOf(m *observation.Machine) (disks []talos.Disk) {
	for _, u := range m.Usage {
		disks = append(disks, u.Disk)
	}
	return disks
}

// describeSignature has no device path, so that it stays the same after a reboot.
func describeSignature(s talos.Signature) string {
	return cmp.Or(s.Format, "unknown content") + when(s.Label != "", " %q", s.Label) + when(s.UUID != "", " %s", s.UUID)
}

// SelectDisks returns the disks with these serials, WWIDs or paths. Each name must fit exactly one disk.
func SelectDisks(m *observation.Machine, names []string) (disks []store.DataDisk, err error) {
	for _, name := range names {
		found := slices.DeleteFunc(slices.Clone(m.Usage), func(u talos.DiskUsage) bool { return !diskinfo.HasName(u.Disk, name) })
		switch {
		case len(found) == 0:
			return nil, fmt.Errorf("%s has no whole disk with the serial, WWID or path %q; it has %s", m.Node.Name, name, nameDisks(m, m.Usage))
		case len(found) > 1:
			return nil, fmt.Errorf("%q fits several disks of %s, so use the name that each has last here: %s", name, m.Node.Name, nameDisks(m, found))
		case !slices.ContainsFunc(disks, func(d store.DataDisk) bool { return d.Path == found[0].Disk.DevPath }):
			disks = append(disks, planDisk(m, found[0]))
		}
	}
	return disks, nil
}

func nameDisks(m *observation.Machine, usage []talos.DiskUsage) string {
	names := make([]string, 0, len(usage))
	for _, u := range usage {
		names = append(names, planDisk(m, u).Name())
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

func isWritable(d talos.Disk) bool { return !d.ReadOnly && !d.CDROM && d.Size > 0 }

// locate finds the disk of a plan again, under whatever path it has now (I14). Its ID tells it from one with the same serial,
// also when only that one is left.
func locate(m *observation.Machine, d store.DataDisk) (usage talos.DiskUsage, found bool) {
	same := slices.DeleteFunc(slices.Clone(m.Usage), func(u talos.DiskUsage) bool {
		return !d.Is(describeDisk(u)) || d.ID != "" && !diskinfo.HasName(u.Disk, d.ID)
	})
	if len(same) != 1 {
		return usage, false
	}
	return same[0], true
}

// versionOf returns the version of Talos that a machine runs, or "".
func versionOf(m *observation.Machine) string { return cmp.Or(m.Running.Version, m.Probe.Version) }

// stuckHolders returns the holders of a disk that its Talos cannot remove.
func stuckHolders(m *observation.Machine, u talos.DiskUsage) (names []string) {
	for _, h := range u.Holders {
		if !h.Releasable(versionOf(m)) {
			names = append(names, diskinfo.DescribeHolder(h))
		}
	}
	return names
}

// Split divides a wipe into the disks that Talos can wipe while it runs, and those that it releases only in a reset. A process
// sends a disk to the reset only if that can do the method, because otherwise a drain is the one chance to end the process.
func (w DataWipe) Split(m *observation.Machine) (free, busy DataWipe) {
	free, busy = DataWipe{Method: w.Method}, DataWipe{Method: w.Method, Reboot: w.Reboot}
	isBusy := func(u talos.DiskUsage) bool {
		return len(u.Volumes)+len(u.Mounts)+len(stuckHolders(m, u)) > 0 || len(u.Processes) > 0 && w.Method == talos.WipeFast
	}
	for _, d := range w.Disks {
		u, _ := locate(m, d)
		if slices.ContainsFunc(m.Usage, func(other talos.DiskUsage) bool { return isBusy(other) && diskinfo.IsSameDrive(u.Disk, other.Disk) }) {
			busy.Disks = append(busy.Disks, d)
		} else {
			free.Disks = append(free.Disks, d)
		}
	}
	return free, busy
}
