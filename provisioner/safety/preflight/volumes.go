package preflight

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Loss is what an action destroys on one disk (I16).
type Loss struct {
	Disk string
	// Serial and WWID identify the disk, if it has reported them.
	Serial, WWID string
	// Whole means that all of the disk is wiped, and not only Volumes.
	Whole   bool
	Volumes []talos.Volume
	// Mirror means that the disk is, or becomes, a part of the mirrored system disk.
	Mirror bool
}

// String names the disk and its volumes.
func (l Loss) String() string {
	return l.content() + when(l.Mirror, ", as part of the mirror") + cmp.Or(when(l.Serial != "", " (disk serial %s)", l.Serial), when(l.WWID != "", " (disk WWID %s)", l.WWID))
}

func (l Loss) content() string {
	names := make([]string, 0, len(l.Volumes))
	for _, v := range l.Volumes {
		names = append(names, nameOf(v)+cmp.Or(when(v.LockedToState, " (user volume, whose keys are locked to STATE)"), kindNotes[v.Kind]))
	}
	switch {
	case !l.Whole:
		return strings.Join(names, ", ") + " on " + l.Disk
	case len(names) == 0:
		return "all of " + l.Disk
	}
	return "all of " + l.Disk + ", with " + strings.Join(names, ", ")
}

var kindNotes = map[talos.VolumeKind]string{talos.UserVolume: " (user volume)", talos.ForeignVolume: " (not managed by Talos)"}

func nameOf(v talos.Volume) string { return cmp.Or(v.Name, v.Device) }

// Losses returns what an action destroys on a machine, as far as its disks could be read. Those of a
// reinstallation include its later steps.
func Losses(m *observation.Machine, action Action) (losses []Loss) {
	for _, disk := range wholeDisks(m, action) {
		losses = append(losses, Loss{Disk: disk, Whole: true, Volumes: on(m.Volumes, disk)})
	}
	losses = withMembers(m, action, losses)
	var swept []talos.Volume
	if action&(Reinstall|Sweep|Configure) != 0 {
		swept = Leftovers(m)
	}
	if action == Reset {
		swept = resetTargets(m)
	}
	if action == Restore {
		swept = EtcdVolume(m)
	}
	losesState := len(losses) > 0 && action&(Reinstall|Remove) != 0 || action == Reset && len(swept) > 0
	single := slices.DeleteFunc(slices.Clone(m.Volumes), func(v talos.Volume) bool {
		// A directory volume shares the device of EPHEMERAL.
		wiped := slices.ContainsFunc(swept, func(s talos.Volume) bool { return s == v || s.Device != "" && s.Device == v.Device })
		return !wiped && (!losesState || !v.LockedToState)
	})
	for _, v := range single {
		if !slices.ContainsFunc(losses, func(l Loss) bool { return l.Disk == v.Disk }) {
			losses = append(losses, Loss{Disk: v.Disk, Volumes: on(single, v.Disk)})
		}
	}
	for _, d := range slices.Concat(m.Disks, m.Probe.Disks) {
		if i := slices.IndexFunc(losses, func(l Loss) bool { return l.Disk == d.DevPath }); i >= 0 {
			losses[i].Serial, losses[i].WWID = d.Serial, d.WWID
		}
	}
	return losses
}

// ForApproval returns losses as an approved plan stores them.
func ForApproval(losses []Loss) (converted []approval.Loss) {
	for _, l := range losses {
		loss := approval.Loss{Disk: approval.Disk{WWID: l.WWID, Serial: l.Serial, Path: l.Disk}, Whole: l.Whole}
		// The volumes of a whole disk have other names in maintenance, and the preflight guards the user's.
		if !l.Whole {
			for _, v := range l.Volumes {
				loss.Volumes = append(loss.Volumes, v.Name)
			}
		}
		converted = append(converted, loss)
	}
	return converted
}

// wholeDisks returns the disks that an action wipes whole.
func wholeDisks(m *observation.Machine, action Action) []string {
	switch {
	case m.SystemDisk == "", action == Configure && m.TalosDisk() != "":
	case action == Remove && m.System == observation.Configured:
		return talos.ResetDisks(m.Volumes, m.SystemDisk, m.Running.Version)
	case action == Reinstall && m.InstallDisk != m.SystemDisk && len(on(m.Volumes, m.InstallDisk)) > 0:
		return []string{m.SystemDisk, m.InstallDisk}
	case action == Reinstall, action == Configure && len(on(m.Volumes, m.SystemDisk)) > 0:
		return []string{m.SystemDisk}
	}
	return nil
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
	return when(r.VolumesErr != nil, "its volumes cannot be read, so it is unknown what would be lost: %v", r.VolumesErr), "retry; the talosconfig needs the role os:admin"
}

func oldSystemVolumes(r request) (text, hint string) {
	left := Leftovers(r.Machine)
	places := make([]string, 0, len(left))
	for _, v := range left {
		places = append(places, v.Name+" on "+v.Disk)
	}
	hint = "wipe them with `talosctl reset --system-labels-to-wipe` or `talosctl wipe disk`; a run can do it only if it takes the node through maintenance with a Talos that wipes partitions there"
	if r.action != Reinstall {
		hint = "pass it to --reinstall, or " + hint
	}
	return when(len(places) > 0 && !r.consent.OtherDisks, "a new installation would reuse these old system volumes: %s", strings.Join(places, ", ")), hint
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
