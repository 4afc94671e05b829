package discovery

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// findOwner returns another node whose board is the one behind the BMC of a proposal, or "".
func (d *decider) findOwner(p Proposal) string {
	for _, other := range d.tree.Nodes {
		key, agrees, _ := identity.Compare([]identity.Facts{other.Facts()}, p.Identity.Facts)
		if other.ID() != p.Node.ID() && agrees && key.OfOneNode() {
			return other.ID()
		}
	}
	return ""
}

// followRepair replaces the values of a held node that its machine no longer has. macs are those that only it reports.
func (d *decider) followRepair(p *Proposal, macs []string) {
	n, facts := p.Node, p.Identity.Facts
	// The serial of a file may be any serial of its machine.
	serials := []string{identity.NormalizeSerial(facts.Serial), identity.NormalizeSerial(facts.BoardSerial), identity.NormalizeSerial(facts.ChassisSerial)}
	if n.Serial != "" && !slices.Contains(serials, identity.NormalizeSerial(n.Serial)) {
		p.replace("serial", []string{n.Serial}, usable(facts.Serial, identity.NormalizeSerial(facts.Serial)))
	}
	if board := identity.NormalizeSerial(facts.BoardSerial); n.BoardSerial != "" && board != identity.NormalizeSerial(n.BoardSerial) {
		p.replace("boardSerial", []string{n.BoardSerial}, usable(facts.BoardSerial, board))
	}
	if uuid := identity.NormalizeUUID(facts.UUID); n.UUID != "" && uuid != identity.NormalizeUUID(n.UUID) {
		p.replace("uuid", []string{n.UUID}, usable(facts.UUID, uuid))
	}
	d.followNICs(p, macs)
}

// findSwappedNICs returns nil unless MACs are both gone and new, because a file may list add-in cards that the BMC does not.
func findSwappedNICs(listed, reported []string) (gone, added []string) {
	gone, added = identity.MissingMACs(listed, reported), identity.MissingMACs(reported, listed)
	if len(gone) == 0 || len(added) == 0 {
		return nil, nil
	}
	return gone, added
}

// noteOtherNICs tells what followNICs would change if the node were held.
func (p *Proposal) noteOtherNICs(reported []string) {
	if gone, added := findSwappedNICs(p.Node.MACs, reported); gone != nil {
		hold := advice.Hold.Of(p.Node.Cluster, p.Name).With("--reason", "repair")
		p.Notes = append(p.Notes, fmt.Sprintf("it reports %s, and not %s; if a NIC was replaced, run %s, and discover it again", strings.Join(added, ", "), strings.Join(gone, ", "), hold.Inline()))
	}
}

// noteMissingNICs names each NIC that the node uses by a MAC which neither its machine nor its macs have. It replaces none,
// because many BMCs do not list add-in cards.
func (p *Proposal) noteMissingNICs() {
	reported := p.Identity.Facts.MACs
	if p.Node == nil || len(reported) == 0 {
		return
	}

	known := slices.Concat(reported, p.Node.MACs)
	note := func(key string, nics ...string) {
		for _, nic := range nics {
			mac := identity.NormalizeMAC(strings.TrimPrefix(nic, "enx"))
			if mac != "" && len(identity.MissingMACs([]string{mac}, known)) > 0 {
				const text = "%s has %s, but the machine reports %s; if that NIC was replaced, name the new one there, and otherwise add it to macs"
				p.Notes = append(p.Notes, fmt.Sprintf(text, key, nic, strings.Join(reported, ", ")))
			}
		}
	}
	note("interface", p.Node.Interface)
	note("bond.members", p.Node.Bond.Members...)
}

// followNICs gives each MAC that is gone the place of a new one. A BMC lists the ports of identical parts in the same order.
func (d *decider) followNICs(p *Proposal, reported []string) {
	n := p.Node
	gone, added := findSwappedNICs(n.MACs, reported)
	if gone == nil {
		return
	}
	successors := map[string]string{}
	for i := range min(len(gone), len(added)) {
		successors[identity.NormalizeMAC(gone[i])] = added[i]
	}
	follow := func(nics ...string) (now []string) {
		for _, nic := range nics {
			if successor, replaced := successors[identity.NormalizeMAC(strings.TrimPrefix(nic, "enx"))]; replaced {
				nic = successor
			}
			now = append(now, nic)
		}
		return now
	}
	listed := n.MACs
	if single := d.readValue(p.File, "mac"); single != "" {
		p.replace("mac", []string{single}, follow(single)...)
		listed = identity.MissingMACs(listed, []string{single})
	}
	if len(listed) > 0 {
		p.replace("macs", listed, append(follow(listed...), added[len(successors):]...)...)
	}
	identifiers := len(p.Repairs)
	p.replace("interface", []string{n.Interface}, follow(n.Interface)...)
	p.replace("bond.members", n.Bond.Members, follow(n.Bond.Members...)...)
	if len(p.Repairs) > identifiers || n.ImpliesNIC() {
		p.Notes = append(p.Notes, "the config on its disk names a NIC by its old MAC, so it may not get its address; "+wording.ManualURL("nodes.md#a-node-that-is-pinned-to-a-mac")+" says what to do")
	}
	for _, written := range (machineconfig.Source{Inventory: d.options.Inventory}).FindWrittenMACs(*n, gone) {
		const text = "%s has the old MAC %s, so the node may come up at another address; replace it with %s, and run %s once the node runs"

		successor := cmp.Or(successors[written.MAC], "that of another NIC")
		p.Notes = append(p.Notes, fmt.Sprintf(text, written.File, written.MAC, successor, advice.ConfigApply.Of(n.Cluster, p.Name).Inline()))
	}
}

// replace gives a key of the file other values. It keeps one for which the machine reports nothing usable.
func (p *Proposal) replace(key string, old []string, now ...string) {
	switch {
	case slices.Equal(old, now):
	case now[0] == "":
		p.Notes = append(p.Notes, fmt.Sprintf("the machine reports nothing in place of %s: delete that key from %s", key, p.File))
	default:
		p.Fields = append(p.Fields, Field{key, now})
		p.overwrites = true
		p.Repairs = append(p.Repairs, fmt.Sprintf("%s: %s -> %s", key, strings.Join(old, ", "), strings.Join(now, ", ")))
	}
}

// readValue returns a key of a node's own file, or "". A file that cannot be read is reported when it is edited.
func (d *decider) readValue(file string, path ...string) string {
	content, _ := os.ReadFile(filepath.Join(d.options.Inventory, filepath.FromSlash(file)))
	value, _ := readMapping(input.Editable(content))
	for _, key := range path {
		_, value = find(value, key)
	}
	if value != nil {
		return value.Value
	}
	return ""
}
