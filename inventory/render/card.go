package render

import (
	"errors"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/identity"
)

// argsOf returns the kernel arguments of a node for a script, and the commands that must run before.
// A static script cannot know which card will boot, so iPXE fills that in.
func argsOf(n inventory.Node) (args string, before []string, err error) {
	// The line is made for a made-up card, whose names are replaced below.
	sample := n.BootedFrom("02:00:00:00:00:01")
	if args, err = sample.KernelCommandLine(); err == nil {
		args, err = commandline.InScript(commandline.Halting(args)) // it boots a node whatever is on its disk
	}
	if w, _ := n.Network(); err != nil || !w.NeedsBootCard() {
		return args, nil, err
	}
	w, _ := sample.Network() // KernelCommandLine would have failed
	args = strings.ReplaceAll(args, w.Parent(), "enx${mac:hexraw}")
	if w.VLAN == 0 {
		return args, nil, nil
	}
	// Talos names the VLAN after a hash of the card's name, which iPXE cannot compute.
	if len(n.MACs) == 0 {
		return "", nil, errors.New("a static script cannot name the vlan of an unknown NIC: set macs or interface")
	}
	before = []string{"set vlan-link none"}
	for _, mac := range n.MACs {
		card, _ := n.BootedFrom(mac).Network()
		before = append(before, "iseq ${mac} "+identity.NormalizeMAC(mac)+" && set vlan-link "+card.Link()+" ||")
	}
	before = append(before, "iseq ${vlan-link} none && echo provision: add the NIC ${mac} to the macs of this node && goto local ||")
	return strings.ReplaceAll(args, w.Link(), "${vlan-link}"), before, nil
}
