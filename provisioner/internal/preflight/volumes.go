package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Loss is what an action destroys on one disk (I16).
type Loss struct {
	Disk string
	// Whole means that all of the disk is wiped, and not only Volumes.
	Whole   bool
	Volumes []talos.Volume
}

// String names the disk and its volumes.
func (l Loss) String() string {
	names := make([]string, 0, len(l.Volumes))
	for _, v := range l.Volumes {
		names = append(names, nameOf(v)+kindNotes[v.Kind])
	}
	switch {
	case !l.Whole:
		return strings.Join(names, ", ") + " on " + l.Disk
	case len(names) == 0:
		return "all of " + l.Disk
	}
	return "all of " + l.Disk + ", with " + strings.Join(names, ", ")
}

var kindNotes = map[talos.VolumeKind]string{talos.UserVolume: " (a user's volume)", talos.ForeignVolume: " (not of Talos)"}

func nameOf(v talos.Volume) string { return cmp.Or(v.Name, v.Device) }

// Losses returns what an action destroys on a machine, as far as its disks could be read.
func Losses(m *observation.Machine, action Action) (losses []Loss) {
	var whole []string
	switch {
	case m.SystemDisk == "":
	case action == Remove && m.System == observation.Configured:
		whole = talos.ResetDisks(m.Volumes, m.SystemDisk, m.Running.Version)
	case action == Reinstall, action == Configure && len(on(m.Volumes, m.SystemDisk)) > 0:
		whole = []string{m.SystemDisk}
	}
	for _, disk := range whole {
		losses = append(losses, Loss{Disk: disk, Whole: true, Volumes: on(m.Volumes, disk)})
	}
	if action&(Reinstall|Sweep|Configure) == 0 {
		return losses
	}
	left := Leftovers(m)
	for _, v := range left {
		if !slices.ContainsFunc(losses, func(l Loss) bool { return l.Disk == v.Disk }) {
			losses = append(losses, Loss{Disk: v.Disk, Volumes: on(left, v.Disk)})
		}
	}
	return losses
}

func on(volumes []talos.Volume, disk string) []talos.Volume {
	return slices.DeleteFunc(slices.Clone(volumes), func(v talos.Volume) bool { return v.Disk != disk })
}

// reused are the system volumes with data. Talos finds them by their labels on any disk, so a new
// installation would take over the old ones.
var reused = []string{"STATE", "EPHEMERAL", "ETCD", "CRI", "KUBELET", "LOG"}

// Leftovers returns the system volumes that survive a wipe of the system disk.
func Leftovers(m *observation.Machine) []talos.Volume {
	return slices.DeleteFunc(slices.Clone(m.Volumes), func(v talos.Volume) bool {
		return v.Kind != talos.SystemVolume || v.Disk == m.SystemDisk || !slices.Contains(reused, v.Name)
	})
}

func volumesUnread(r request) (text, hint string) {
	return when(r.VolumesErr != nil, "its volumes cannot be read, so it is not known what would be lost: %v", r.VolumesErr), "run again; the talosconfig needs the role os:admin"
}

// userVolumes protects what is not of Talos itself. A first install may replace another system, because
// that is what it was asked for, and the plan says so.
func userVolumes(r request) (text, hint string) {
	var names, places []string
	for _, loss := range Losses(r.Machine, r.action) {
		for _, v := range loss.Volumes {
			protected := v.Kind == talos.UserVolume || v.Kind == talos.ForeignVolume && r.action != Configure
			if protected && !r.accepts(nameOf(v)) {
				names, places = append(names, nameOf(v)), append(places, nameOf(v)+" on "+v.Disk)
			}
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, r.consent.Volumes))))
	return when(places != nil, "these volumes of the user would be lost: %s", strings.Join(places, ", ")),
		fmt.Sprintf("save their data, and then accept the loss with --wipe-volumes '%s'", strings.Join(names, ","))
}

func oldSystemVolumes(r request) (text, hint string) {
	left := Leftovers(r.Machine)
	places := make([]string, 0, len(left))
	for _, v := range left {
		places = append(places, v.Name+" on "+v.Disk)
	}
	hint = "wipe them with `talosctl reset --system-labels-to-wipe` or `talosctl wipe disk`; a run can do it only if it takes the node through maintenance with a Talos that wipes partitions there"
	if r.action != Reinstall {
		hint = "name it with --reinstall, or " + hint
	}
	return when(len(places) > 0 && !r.consent.OtherDisks, "a new installation would take over these old system volumes: %s", strings.Join(places, ", ")), hint
}

// ParseVolumes returns the names in a list with commas.
func ParseVolumes(list string) (names []string) {
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}
