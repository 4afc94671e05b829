package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// noteHardware keeps the disks and cards of an observation that has confirmed the node.
func (n *node) noteHardware(o talos.Observation) {
	n.amend(func(r *store.Node) { r.Hardware = hardwareOf(o, r.Hardware) })
}

// withDiskHint lets a failure of the install disk name the line that chose the disk, if the source of
// the configs can tell it. It proposes one of the disks of a machine in maintenance, which may be nil.
func (c *Controller) withDiskHint(n inventory.Node, disks []talos.Disk, f *Failure) *Failure {
	c.mu.Lock()
	configs := c.diskOrigins
	c.mu.Unlock()
	if configs == nil {
		return f
	}
	if origin := configs.DiskOrigin(n); origin != "" {
		f.Hint = fmt.Sprintf("fix %s and retry; `provision describe %s` shows the disks", origin, n.ID())
	}
	h := hardwareOf(talos.Observation{Disks: disks}, nil)
	if disk, found := h.LikelyDisk(n.InstallDiskModel); found && n.InstallDisk+n.InstallDiskModel != "" && !machineconfig.IsMirror(n.InstallDisk) {
		f.Hint = fmt.Sprintf("%s; if the disk was replaced by %s, `provision cluster init %s --install-disk auto` writes installDisk: %s", f.Advice(), disk.Summary(), n.Cluster, h.PathOf(disk))
	}
	return f
}

// hardwareOf returns the disks and cards of a machine that was confirmed in maintenance. For a part
// that could not be read, it keeps what was known. known may be nil.
func hardwareOf(o talos.Observation, known *store.Hardware) *store.Hardware {
	if o.Disks == nil && o.Links == nil {
		return known
	}
	h := &store.Hardware{Disks: []store.Disk{}, Cards: []store.Card{}}
	for _, d := range o.Disks {
		if !d.Virtual {
			h.Disks = append(h.Disks, store.Disk{
				Path: d.DevPath, Size: d.Size, Type: d.Type, Transport: d.Transport, Model: d.Model, Serial: d.Serial, WWID: d.WWID,
				StablePath: stablePath(d, o.Disks), ReadOnly: d.ReadOnly || d.CDROM, System: d.System,
			})
		}
	}
	for _, l := range o.Links {
		if l.Physical {
			h.Cards = append(h.Cards, store.Card{Name: l.Name, MAC: l.MAC, Carrier: l.Carrier, Speed: l.Speed, Driver: l.Driver})
		}
	}
	if known != nil && o.Disks == nil {
		h.Disks = known.Disks
	}
	if known != nil && o.Links == nil {
		h.Cards = known.Cards
	}
	return h
}

// stablePath returns a name that means only this disk, also after a boot and a wipe, or "". Two
// paths to the same volume share their names below by-id.
func stablePath(d talos.Disk, all []talos.Disk) string {
	const byID = "/dev/disk/by-id/"
	for _, prefix := range []string{byID + "wwn-", byID + "nvme-", byID + "ata-", byID + "scsi-", byID + "virtio-", byID + "mmc-", "/dev/disk/by-path/"} {
		for _, name := range d.Symlinks {
			shares := func(other talos.Disk) bool {
				return other.DevPath != d.DevPath && slices.Contains(other.Symlinks, name)
			}
			if strings.HasPrefix(name, prefix) && !slices.ContainsFunc(all, shares) {
				return name
			}
		}
	}
	return ""
}
