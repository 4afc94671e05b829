package preflight

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// AllDataDisks returns the wipe of the local, writable disks on which Talos neither is nor will be installed. Every other disk is
// among the skipped ones, unless the action itself wipes it (I16, I21).
func AllDataDisks(m *observation.Machine, action Action, method talos.WipeMethod) DataWipe {
	w := DataWipe{Method: method}
	system := slices.Concat([]string{m.SystemDisk, m.InstallDisk}, m.Mirror.Members, membersNow(m, m.SystemDisk), wholeDisks(m, action))
	isSystem := func(d talos.Disk) bool { return slices.Contains(system, d.DevPath) }
	for _, u := range m.Usage {
		if u.Disk.Size == 0 || isSystem(u.Disk) {
			continue
		}
		reason, byName := findSkipReason(m, u.Disk)
		if slices.ContainsFunc(pathsOf(m, u.Disk), isSystem) {
			reason, byName = "has the WWID of the system disk, and so counts as another path to that", false
		}
		if reason == "" {
			w.Disks = append(w.Disks, planDisk(m, u))
			continue
		}
		skipped := store.SkippedDisk{Node: m.Node.Name, Disk: planDisk(m, u), Reason: reason}
		if byName {
			skipped.Command = wipeCommand(m, u, method)
		}
		w.Skipped = append(w.Skipped, skipped)
	}
	return w
}

// findSkipReason returns "" for a data disk. byName means that `provision wipe` accepts the disk nevertheless.
func findSkipReason(m *observation.Machine, d talos.Disk) (reason string, byName bool) {
	hasSystemVolume := func(path talos.Disk) bool {
		return path.System || slices.ContainsFunc(on(m.Volumes, path.DevPath), func(v talos.Volume) bool { return v.Kind == talos.SystemVolume })
	}
	switch attachment, reason := diskinfo.Classify(d); {
	case attachment == diskinfo.Remote:
		return reason, false
	case !isWritable(d):
		return "is read-only", false
	case slices.ContainsFunc(pathsOf(m, d), hasSystemVolume):
		return "has a system volume, so it can only be wiped whole in maintenance mode", true
	default:
		return reason, true
	}
}

// pathsOf returns all devices by which the machine may reach a disk.
func pathsOf(m *observation.Machine, d talos.Disk) []talos.Disk {
	return append(diskinfo.OtherPaths(d, disksOf(m)), d)
}

// wipeCommand returns the command for a disk, together with those that cannot be wiped apart from it.
func wipeCommand(m *observation.Machine, u talos.DiskUsage, method talos.WipeMethod) string {
	paths := []string{u.Disk.DevPath}
	for _, h := range u.Holders {
		paths = append(paths, h.Disks...)
	}
	return diskinfo.WipeCommand(m.Node, diskinfo.UniqueNames(paths, disksOf(m)), method)
}

// Warnings says which of the disks are more than unused drives of the machine, which their contents do not show.
func (w DataWipe) Warnings(m *observation.Machine) (warnings []string) {
	for _, d := range w.Disks {
		u, found := locate(m, d)
		if users := slices.Concat(u.Processes, u.Mounts); len(users) > 0 {
			warnings = append(warnings, d.Name()+" is IN USE now: "+strings.Join(users, ", "))
		}
		if _, reason := diskinfo.Classify(u.Disk); found && reason != "" {
			warnings = append(warnings, d.Name()+" "+reason)
		}
	}
	return warnings
}
