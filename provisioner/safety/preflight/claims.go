package preflight

import (
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// Others are the Nodes that a job wipes, by their names. The machine's own may be among them.
type Others struct {
	// InTurn are drained, and each waits until replicated storage has recovered. AtOnce of them may be down together.
	InTurn []string
	AtOnce int
	// Unguarded may be wiped at any time.
	Unguarded []string
	// Planned means that the job's plan has passed. A volume that is detached now may only be following its pod.
	Planned bool
}

// findLastCopies returns the claims that have too few copies after the job.
func (w wiped) findLastCopies() (found []Data) {
	if w.Claims == nil {
		return nil
	}

	for _, claim := range w.Claims.All {
		if !slices.ContainsFunc(claim.Copies, w.destroys) || w.countLeft(claim) >= max(claim.Needed, 1) {
			continue
		}

		text := "the last copy of " + claim.Name + ", " + claim.Kind
		if len(claim.Copies) > 1 {
			text = claim.Name + ", " + claim.Kind + " that has too few current copies outside this job"
		}
		found = append(found, Data{Name: claim.Name, Text: text, detached: claim.Detached && len(claim.Copies) > 1})
	}

	return found
}

// countLeft returns how many current copies a claim keeps at the job's worst moment.
func (w wiped) countLeft(claim workloads.Claim) int {
	others := w.consent.Others

	left, inTurn := 0, 0
	for _, c := range claim.Copies {
		switch {
		case !c.Current, w.destroys(c):
		case c.Node == w.Claims.Node:
			left++
		case slices.Contains(others.InTurn, c.Node):
			inTurn++
		case !slices.Contains(others.Unguarded, c.Node):
			left++
		}
	}

	if isRestored := claim.Replicated && (!claim.Detached || others.Planned); isRestored {
		downBesideIt := max(others.AtOnce-1, 0)
		left += max(inTurn-downBesideIt, 0)
	}

	return left
}

// destroys reports whether a copy is lost. One whose place is unknown may be on any data disk with contents (I14).
func (w wiped) destroys(c workloads.Copy) bool {
	if c.Node != w.Claims.Node {
		return false
	}

	volume, isFound := findMounted(w.all, c.Path)
	if !isFound {
		volume, isFound = findDevice(w.all, c.Path)
	}
	if isFound {
		return slices.Contains(w.lost, volume) || slices.Contains(w.disks, volume.Disk)
	}

	if disks := w.findDisks(c.Path); len(disks) > 0 {
		return slices.ContainsFunc(disks, func(disk string) bool { return slices.Contains(w.disks, disk) })
	}

	isDirectory := path.IsAbs(c.Path) && !strings.HasPrefix(c.Path, "/dev/")
	isOnlyInEphemeral := isDirectory && (w.System == observation.Configured || !strings.HasPrefix(c.Path, "/var/mnt/"))

	return isDirectory && slices.ContainsFunc(w.lost, isEphemeral) || !isOnlyInEphemeral && len(w.used) > 0
}

// findMounted returns the innermost volume that has a path.
func findMounted(volumes []talos.Volume, inside string) (found talos.Volume, isFound bool) {
	for _, v := range volumes {
		mount := v.MountPoint()
		if mount != "" && strings.HasPrefix(path.Clean(inside)+"/", mount+"/") && len(mount) > len(found.MountPoint()) {
			found, isFound = v, true
		}
	}

	return found, isFound
}

// findDevice also follows udev's links to a partition.
func findDevice(volumes []talos.Volume, device string) (talos.Volume, bool) {
	i := slices.IndexFunc(volumes, func(v talos.Volume) bool {
		names := []string{v.Device, "/dev/disk/by-partlabel/" + v.ID, "/dev/disk/by-partuuid/" + v.UUID, "/dev/disk/by-uuid/" + v.UUID}

		return device != "" && slices.Contains(names, device)
	})
	if i < 0 {
		return talos.Volume{}, false
	}

	return volumes[i], true
}

// findDisks returns the disks behind a block device, or nothing.
func (w wiped) findDisks(device string) []string {
	whole, _, _ := strings.Cut(device, "-part") // as in /dev/disk/by-id/wwn-0x5000c500-part1
	for _, d := range slices.Concat(disksOf(w.Machine), w.Disks, w.Probe.Disks) {
		if !d.Virtual && (diskinfo.HasName(d, device) || diskinfo.HasName(d, whole)) {
			return []string{d.DevPath}
		}
	}

	for _, u := range w.Usage {
		for _, h := range u.Holders {
			if device == h.Device || device == "/dev/"+h.Name {
				return h.Disks
			}
		}
	}

	return nil
}

// ListStranded returns the claims whose last copy stays on the disks of a machine that leaves its cluster.
func ListStranded(m *observation.Machine, action Action, consent Consent) (names []string) {
	if m.Claims == nil {
		return nil
	}

	w := request{m, action, consent}.findWiped()
	for _, claim := range m.Claims.All {
		isElsewhere := slices.ContainsFunc(claim.Copies, func(c workloads.Copy) bool { return c.Current && c.Node != m.Claims.Node })
		if !isElsewhere && !slices.ContainsFunc(claim.Copies, w.destroys) {
			names = append(names, claim.Name)
		}
	}

	return names
}

// MayHoldClaims reports whether the installation of a machine in maintenance mode overwrites anything but another operating
// system. Only then is it worth asking Kubernetes.
func MayHoldClaims(m *observation.Machine) bool {
	return slices.ContainsFunc(Losses(m, Configure), func(l Loss) bool { return len(l.Volumes) > 0 && !boots(l.Volumes) })
}
