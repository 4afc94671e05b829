package layout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// LikelyDisk returns the disk to propose for Talos.
func (n *Node) LikelyDisk() (store.Disk, bool) { return n.Hardware.LikelyDisk(n.InstallDiskModel) }

// NamesDisk reports whether the inventory chooses the node's install disk.
func (n *Node) NamesDisk() bool { return n.InstallDisk+n.InstallDiskModel != "" }

// LostDisk reports whether a node that is to be installed has reported disks, and not the one that the
// inventory names. The state has one stable name of each disk, so another name is recognised by the serial
// in it, or gets the benefit of the doubt until a run has refused it.
func (n *Node) LostDisk() bool {
	if _, found := n.ChosenDisk(); found || !n.IsPending() || !n.NamesDisk() || machineconfig.IsMirror(n.InstallDisk) || n.Hardware == nil || len(n.Hardware.Disks) == 0 {
		return false
	}
	if n.diskRefused || !strings.HasPrefix(n.InstallDisk, "/dev/disk/") {
		return true
	}
	return strings.HasPrefix(n.InstallDisk, "/dev/disk/by-id/") && !slices.ContainsFunc(n.Hardware.Disks, func(d store.Disk) bool {
		return d.Serial != "" && strings.Contains(n.InstallDisk, d.Serial)
	})
}

// ChosenDisk returns the reported disk that the inventory names.
func (n *Node) ChosenDisk() (store.Disk, bool) {
	if n.InstallDisk == "" {
		return n.Hardware.OnlyDiskOf(n.InstallDiskModel)
	}
	return n.Disk(n.InstallDisk)
}

// Disk returns the reported disk with a path.
func (n *Node) Disk(path string) (store.Disk, bool) {
	if n.Hardware != nil && path != "" {
		for _, d := range n.Hardware.Disks {
			if d.Path == path || d.StablePath == path {
				return d, true
			}
		}
	}
	return store.Disk{}, false
}

// SetDisk chooses the install disk by its path, or the likely one for "".
func (n *Node) SetDisk(path string) error {
	disk, found := n.Disk(path)
	if path == "" {
		disk, found = n.LikelyDisk()
	}
	switch {
	case found && disk.ReadOnly:
		return fmt.Errorf("%s of %s is not writable: %s shows its disks", path, n.Name, advice.Describe.Of(n.Cluster, n.Name).Inline())
	case found:
		n.InstallDisk = n.Hardware.PathOf(disk)
	case path == "" && n.Hardware != nil && slices.ContainsFunc(n.Hardware.Disks, func(d store.Disk) bool { return d.Protected }):
		return fmt.Errorf("%s has been a member, and has no empty disk for Talos: %s shows its disks, and --install-disk PATH chooses one", n.Name, advice.Describe.Of(n.Cluster, n.Name).Inline())
	case path == "":
	case !strings.HasPrefix(path, "/dev/"):
		return fmt.Errorf("%q is not a disk: use its path, such as /dev/sda", path)
	case n.Hardware == nil || len(n.Hardware.Disks) == 0 || strings.HasPrefix(path, "/dev/disk/"):
		n.InstallDisk = path // the run compares it with the machine
	default:
		has := make([]string, len(n.Hardware.Disks))
		for i, d := range n.Hardware.Disks {
			has[i] = d.Path
		}
		return fmt.Errorf("%s has no disk %s: it has %s", n.Name, path, strings.Join(has, ", "))
	}
	return nil
}

// SetBond bonds the named cards of a node. Without names, it keeps the members that the node has, or
// takes the two cards with a cable. More of them may lead to different networks, so a person must
// choose. The mode "" removes the bond.
func (n *Node) SetBond(mode string, members []string) error {
	if mode == "" {
		n.Bond = inventory.Bond{}
		return nil
	}
	if err := n.hasCards(members); err != nil {
		return err
	}
	if len(members) == 0 {
		members = n.Bond.Members
	}
	if len(members) == 0 {
		if n.Hardware == nil {
			return fmt.Errorf("the NICs of %s are unknown: boot it into maintenance mode first, or name them with --bond-members", n.Name)
		}
		var names []string
		for _, c := range n.Hardware.Cards {
			if c.Carrier {
				members, names = append(members, n.lastingName(c.MAC)), append(names, c.Name)
			}
		}
		if len(members) != 2 {
			return fmt.Errorf("the NICs of %s with a link are %q, which is not a pair: check the cables, or name the NICs with --bond-members", n.Name, names)
		}
	}
	n.Bond = inventory.Bond{Mode: mode, Members: members}
	return nil
}

// hasCards compares names and MACs with the reported cards. A run would only warn of one wrong member,
// and install the node with half of its bond.
func (n *Node) hasCards(wanted []string) error {
	if n.Hardware == nil || len(n.Hardware.Cards) == 0 {
		return nil
	}
	for _, card := range wanted {
		mac := identity.NormalizeMAC(strings.TrimPrefix(card, "enx"))
		if !slices.ContainsFunc(n.Hardware.Cards, func(c store.Card) bool { return c.Name == card || mac != "" && c.MAC == mac }) {
			return fmt.Errorf("%s has no NIC %s: %s shows its NICs", n.Name, card, advice.Describe.Of(n.Cluster, n.Name).Inline())
		}
	}
	return nil
}

// Bond returns the bond that new nodes take over from the others. It has no members if these are
// MACs, which belong to one machine.
func (l *Layout) Bond() inventory.Bond {
	for _, n := range l.Nodes {
		if len(n.Bond.Members) == 0 {
			continue
		}
		bond := inventory.Bond{Mode: cmp.Or(n.Bond.Mode, "802.3ad")}
		if !strings.Contains(strings.Join(n.Bond.Members, ""), ":") {
			bond.Members = n.Bond.Members
		}
		return bond
	}
	return inventory.Bond{}
}

// IsNew reports whether the node is to be installed, and had no address before.
func (n *Node) IsNew() bool { return n.IsPending() && n.before.IP == "" }
