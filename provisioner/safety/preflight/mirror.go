package preflight

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// membersNow returns the disks that an array has, as far as that is known.
func membersNow(m *observation.Machine, array string) []string {
	for _, d := range slices.Concat(m.Disks, m.Probe.Disks) {
		if d.DevPath == array {
			return d.Members
		}
	}
	return nil
}

// withMembers adds the disks of the arrays that are wiped or created to the losses of whole disks (I16).
func withMembers(m *observation.Machine, action Action, losses []Loss) []Loss {
	add := func(array string, members []string) {
		for _, disk := range members {
			i := slices.IndexFunc(losses, func(l Loss) bool { return l.Disk == disk })
			if i < 0 {
				i, losses = len(losses), append(losses, Loss{Disk: disk, Whole: true})
			}
			if losses[i].Mirror = true; !slices.Contains(membersNow(m, array), disk) { // otherwise it only has the array's superblock
				losses[i].Volumes = on(m.Volumes, disk)
			}
		}
	}
	for _, l := range slices.Clone(losses) {
		add(l.Disk, membersNow(m, l.Disk))
	}
	if action == Reinstall || action == Configure && m.TalosDisk() == "" {
		add(m.Mirror.DevPath, m.Mirror.Members)
	}
	return losses
}

// unusableMembers refuses disks that Talos leaves out of an array, so that it would wait forever: those with partitions
// or with LUKS (siderolabs/talos, matchingMemberDevices and blockhelpers.withhold).
func unusableMembers(r request) (text, hint string) {
	var disks, paths []string
	swept := Leftovers(r.Machine)
	for _, disk := range r.Mirror.Members {
		wiped := r.action == Reinstall && disk == r.SystemDisk
		blocks := func(v talos.Volume) bool {
			return (v.Device != v.Disk || v.Name == "luks") && !slices.Contains(swept, v)
		}
		if !wiped && !slices.Contains(membersNow(r.Machine, r.Mirror.DevPath), disk) && slices.ContainsFunc(on(r.Volumes, disk), blocks) {
			disks, paths = append(disks, Loss{Disk: disk, Volumes: on(r.Volumes, disk)}.content()), append(paths, disk)
		}
	}
	names := diskinfo.UniqueNames(paths, slices.Concat(r.Disks, r.Probe.Disks))
	return when(disks != nil, "Talos does not add a disk with partitions or encryption to a mirror: %s", strings.Join(disks, "; ")),
		"back up their data, and wipe them with `" + diskinfo.WipeCommand(r.Node, names, talos.WipeFast) + "`"
}
