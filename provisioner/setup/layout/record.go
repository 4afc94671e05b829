package layout

import (
	"regexp"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Record gives the nodes what only the state knows about them. Git alone then gives their configs, and
// shows what a new node should be like. An installed node gets nothing that would change its config.
func (l *Layout) Record(source machineconfig.Source) {
	for _, n := range l.Nodes {
		was := n.Node
		n.recordNIC()
		n.recordModel()
		if n.Installed && !n.Equal(was) && !n.keepsConfig(source, was) {
			n.Node = was
		}
	}
}

func (n *Node) recordNIC() {
	mac := n.bootMAC
	if mac == "" && !n.Installed && n.Hardware != nil { // virtual media boots without a NIC
		if cabled := slices.DeleteFunc(slices.Clone(n.Hardware.Cards), func(c store.Card) bool { return !c.Carrier }); len(cabled) == 1 {
			mac = cabled[0].MAC
		}
	}
	nic := n.lastingName(mac)
	implied := len(n.MACs) == 1 && identity.NormalizeMAC(n.MACs[0]) == nic
	if w, _ := n.Network(); w.NeedsBootCard() && !implied && n.NetworkFrom != inventory.NetworkFromPatches {
		n.Interface = nic
	}
}

// slotName matches the names that udev makes from the firmware's index, the slot or the PCI address of a NIC.
var slotName = regexp.MustCompile(`^en(P\d+)?[ops]\d`)

// lastingName returns the name of the NIC with a MAC if its replacement will have the same, and otherwise the MAC. The
// config of an installed node has the MAC already.
func (n *Node) lastingName(mac string) string {
	if n.Installed || n.Hardware == nil {
		return mac
	}
	for _, c := range n.Hardware.Cards {
		if c.MAC == mac && slotName.MatchString(c.Name) {
			return c.Name
		}
	}
	return mac
}

// plainModel matches the models that the inventory takes.
var plainModel = regexp.MustCompile(`^[!-)+-~]([ -)+-~]*[!-)+-~])?$`)

// recordModel records the model only if it tells the install disk from the machine's others.
func (n *Node) recordModel() {
	disk, found := n.Disk(n.InstallDisk)
	if !found {
		return
	}
	n.InstallDiskModel = ""
	if _, alone := n.Hardware.OnlyDiskOf(disk.Model); alone && plainModel.MatchString(disk.Model) {
		n.InstallDiskModel = disk.Model
	}
}

// keepsConfig reports whether the node has the config that it had. A template may read any value.
func (n *Node) keepsConfig(source machineconfig.Source, was inventory.Node) bool {
	before, _, err := source.Read(was)
	if err == nil {
		before, err = before.BootedFrom(n.bootMAC)
	}
	after, _, errAfter := source.Read(n.Node)
	if errAfter == nil {
		after, errAfter = after.BootedFrom(n.bootMAC)
	}
	return err == nil && errAfter == nil && before.Digest() == after.Digest()
}
