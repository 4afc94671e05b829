package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// The codes that are about data disks.
const (
	CodeDisksUnread Code = "disks-unread"
	CodeWrongDisk   Code = "wrong-disk"
	CodeNoDataDisk  Code = "no-data-disk"
	CodeDiskInUse   Code = "disk-in-use"
	CodeDiskShared  Code = "disk-shared"
	CodeDiskBusy    Code = "disk-busy"
	CodeCephLabels  Code = "ceph-labels"
)

const wipesData = WipeData | Reinstall | removes

// diskRules are the reasons to leave a data disk alone. What uses a disk only counts for WipeData, because the other actions end it.
var diskRules = []struct {
	actions Action
	code    Code
	refuses func(diskRequest) (text, hint string)
}{
	{wipesData, CodeWrongDisk, newContents},
	{wipesData, CodeNoDataDisk, systemDisk},
	{wipesData, CodeNoDataDisk, remoteDisk},
	{wipesData, CodeNoDataDisk, unwritableDisk},
	{WipeData, CodeDiskInUse, usedByConfig},
	{WipeData, CodeDiskInUse, mountedDisk},
	{WipeData, CodeDiskInUse, openDisk},
	{wipesData, CodeDiskShared, sharedHolder},
	{wipesData, CodeDiskShared, otherPath},
	{WipeData, CodeDiskBusy, busyDisk},
	{Remove, CodeDiskBusy, busyUntilPowerOff},
	{wipesData, CodeCephLabels, cephLabels},
}

// diskRequest is what a rule about one disk decides about.
type diskRequest struct {
	request
	planned store.DataDisk
	disk    talos.DiskUsage
}

// checkDisks returns the reasons against the wipe of the consent's data disks. Of each disk, it gives only the first that no flag lifts.
func checkDisks(r request) (refusals []Refusal) {
	switch {
	case r.consent.Data.Method == "" || r.action&wipesData == 0:
		return nil
	case r.Running.Container:
		return []Refusal{{CodeNoDataDisk, "it runs in a container, which sees the disks of its host", "wipe them on the host"}}
	case r.Usage == nil, r.Volumes == nil:
		return []Refusal{{CodeDisksUnread, "its data disks cannot be read" + when(r.UsageErr != nil, ": %v", r.UsageErr), "retry when its Talos API responds; the talosconfig needs the role os:admin"}}
	}
	for _, planned := range r.consent.Data.Disks {
		disk, found := locate(r.Machine, planned)
		if !found {
			refusals = append(refusals, Refusal{CodeWrongDisk, planned.Name() + " is missing, or cannot be told from another disk", "check the server's disks, and review the plan again"})
			continue
		}
		for _, rule := range diskRules {
			text, hint := rule.refuses(diskRequest{r, planned, disk})
			if text == "" || rule.actions&r.action == 0 {
				continue
			}
			refusals = append(refusals, Refusal{rule.code, describeDisk(disk).Name() + " " + text, hint})
			if slices.Contains([]Code{CodeNoDataDisk, CodeDiskInUse}, rule.code) {
				break
			}
		}
	}
	return refusals
}

// newContents protects what was written since the plan, such as an OSD that Rook has made of an empty disk (I16). A partition
// without a format is no such thing, because an interrupted wipe leaves those.
func newContents(r diskRequest) (text, hint string) {
	var added []string
	for _, s := range r.disk.Signatures {
		if s.Format != "" && !slices.Contains(r.planned.Contents, describeSignature(s)) {
			added = append(added, describeSignature(s))
		}
	}
	return when(added != nil, "has changed since the plan, and now has %s", strings.Join(added, "; ")), "find out what has written to it, and review the plan again"
}

func systemDisk(r diskRequest) (text, hint string) {
	isSystem := func(d talos.Disk) bool {
		return d.System || d.DevPath == r.TalosDisk() || r.RunsConfig() && d.DevPath == r.SystemDisk
	}
	return when(slices.ContainsFunc(pathsOf(r.Machine, r.disk.Disk), isSystem), "is the system disk"),
		"name another disk; to wipe this one, run " + r.formatCommand(advice.Remove)
}

func remoteDisk(r diskRequest) (text, hint string) {
	attachment, reason := diskinfo.Classify(r.disk.Disk)
	return when(attachment == diskinfo.Remote, "%s", reason), "delete it in the storage system that provides it"
}

func unwritableDisk(r diskRequest) (text, hint string) {
	return when(!isWritable(r.disk.Disk), "is read-only or has no medium"), "name another disk"
}

func usedByConfig(r diskRequest) (text, hint string) {
	return when(len(r.disk.Volumes) > 0, "is used by the machine config, for %s", strings.Join(r.disk.Volumes, ", ")),
		"delete these volumes from the config, then run " + advice.ConfigApply.Of(r.Node.Cluster).Inline()
}

func mountedDisk(r diskRequest) (text, hint string) {
	return when(len(r.disk.Mounts) > 0, "is mounted at %s", strings.Join(r.disk.Mounts, ", ")), "first stop the pods that use it"
}

func openDisk(r diskRequest) (text, hint string) {
	return when(len(r.disk.Processes) > 0, "is held open by %s", strings.Join(r.disk.Processes, ", ")), "first stop the pods that use it; in Ceph, purge its OSD; in ZFS, detach it or export its pool"
}

// includes reports whether the wipe has the disk with a device path.
func (r diskRequest) includes(path string) bool {
	return slices.ContainsFunc(r.consent.Data.Disks, func(d store.DataDisk) bool {
		u, found := locate(r.Machine, d)
		return found && u.Disk.DevPath == path
	})
}

// sharedHolder keeps a wipe from destroying data on a disk that it does not name (I16).
func sharedHolder(r diskRequest) (text, hint string) {
	for _, h := range r.disk.Holders {
		if others := slices.DeleteFunc(slices.Clone(h.Disks), r.includes); len(others) > 0 {
			return fmt.Sprintf("is part of the %s, together with %s", diskinfo.DescribeHolder(h), strings.Join(others, ", ")),
				"first take it out of the group or array, or wipe all of these disks with `" + wipeCommand(r.Machine, r.disk, r.consent.Data.Method) + "`"
		}
	}
	return "", ""
}

// otherPath demands all paths of a drive, so that the rules see what uses any of them. Each is wiped, because two drives may also
// report one WWID.
func otherPath(r diskRequest) (text, hint string) {
	for _, other := range diskinfo.OtherPaths(r.disk.Disk, disksOf(r.Machine)) {
		if !r.includes(other.DevPath) {
			return "has the WWID of " + other.DevPath + ", so both may be one drive", "wipe them together with `" + wipeCommand(r.Machine, r.disk, r.consent.Data.Method) + "`"
		}
	}
	return "", ""
}

// busyDisk follows BlockDeviceWipe, which opens a disk with O_EXCL (siderolabs/talos, internal/app/storaged/server.go). A reset
// does not, but maintenance mode offers none.
func busyDisk(r diskRequest) (text, hint string) {
	stuck, running := stuckHolders(r.Machine, r.disk), r.System == observation.Configured
	if hint = "add --reboot, which drains the node and wipes the disk during a reboot"; !running {
		hint = "boot the node with Talos 1.14 or later; or install it on another disk, and then wipe this one with --reboot"
	}
	return when(stuck != nil && (!running || !r.consent.Data.Reboot), "is kept busy by the %s, which Talos %s cannot deactivate", strings.Join(stuck, " and the "), versionOf(r.Machine)), hint
}

// busyUntilPowerOff refuses zeroes for a disk that only the removal's reset can wipe, because that knows only the fast method.
func busyUntilPowerOff(r diskRequest) (text, hint string) {
	_, busy := DataWipe{Method: r.consent.Data.Method, Disks: []store.DataDisk{r.planned}}.Split(r.Machine)
	return when(len(busy.Disks) > 0 && (busy.Method == talos.WipeZeroes || !r.RunsConfig()), "is in use for as long as this Talos runs, so the method %s cannot wipe it", busy.Method),
		"add --to-maintenance, which wipes it after the reset"
}

// cephLabels refuses a wipe that would only hide an OSD. Talos overwrites the first label, and knows nothing of the copies that
// BlueStore has kept at 1, 10, 100 and 1000 GiB since Ceph 19 (go-blockdevice, blkid/internal/filesystems/bluestore).
func hasCephLabel(u talos.DiskUsage) bool {
	return slices.ContainsFunc(u.Signatures, func(s talos.Signature) bool { return s.Format == "bluestore" })
}

// FindSufficientMethod returns the method that a printed command needs, so that it is not refused for a Ceph label next.
func (w DataWipe) FindSufficientMethod(m *observation.Machine) talos.WipeMethod {
	for _, planned := range w.Disks {
		if disk, found := locate(m, planned); found && hasCephLabel(disk) {
			return talos.WipeZeroes
		}
	}

	return w.Method
}

func cephLabels(r diskRequest) (text, hint string) {
	ceph := hasCephLabel(r.disk)
	if hint = "use --method zeroes"; r.action != WipeData {
		hint = "use --wipe-data-disks=zeroes"
	}
	return when(ceph && r.consent.Data.Method != talos.WipeZeroes, "has a Ceph label, whose later copies Talos' fast method leaves, so Ceph would still refuse the disk"), hint
}
