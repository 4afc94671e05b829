package discovery

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/inventory/identity"
)

// Action is what to do with the answer of a BMC.
type Action string

// The actions.
const (
	Add       Action = "add"       // write a new node file
	Patch     Action = "patch"     // add fields to the node's file
	Unchanged Action = "unchanged" // the file has all values already
	Conflict  Action = "conflict"  // a person has to decide first
)

// Proposal is the proposed change for one BMC.
type Proposal struct {
	Sighting
	// Action is empty if the BMC did not answer.
	Action Action
	// Name is the hostname of the existing or new node. File is its file, relative to the
	// inventory.
	Name, File string
	// Fields are the keys to write.
	Fields []Field
	// Reason explains a conflict.
	Reason string
	// Notes list what was left out.
	Notes []string
	// Repairs describe the values of a held node that Fields replace, because a part of its machine was swapped.
	Repairs []string

	attach     bool // the node has no bmc.address yet
	pinsOnly   bool // its file gets a new key, and nothing about its machine
	overwrites bool // one of Fields replaces a value of the file
}

// label returns the name of the machine in a report, which is its node or its BMC.
func (p Proposal) label() string {
	if p.Node != nil && p.Action != Conflict { // in a conflict, the machine does not seem to be the node's
		return p.Node.ID()
	}
	return "BMC " + p.Where()
}

// Where returns the address of the BMC, with the system if there are several.
func (p Proposal) Where() string {
	if system := p.System(); system != "" {
		address, _ := p.split()
		return address + " " + system
	}
	return p.Address
}

// Options describe new nodes.
type Options struct {
	// Inventory is the folder of the inventory. It need not exist yet.
	Inventory string
	// Cluster is the cluster of new nodes.
	Cluster string
	// NameFormat makes the name of a new node from a number, such as node-%02d.
	NameFormat string
	// BMC has the fields for the BMC section of new files that the defaults do not have. The
	// address is added separately.
	BMC []Field
	// Install marks new nodes install: true.
	Install bool
	// Held names the nodes that a person holds, as cluster/name. Their files follow the machine behind their BMC.
	Held map[string]bool
}

// Report is the result of a scan.
type Report struct {
	Proposals []Proposal
	// Chassis lists the serials that several machines share.
	Chassis []Chassis
	// Changes are the files to write.
	Changes []Change
}

// Count returns the number of proposals with an action.
func (r Report) Count(a Action) int {
	count := 0
	for _, p := range r.Proposals {
		if p.Action == a {
			count++
		}
	}
	return count
}

// Propose decides what to write, without writing it. The error means that the options or the
// inventory do not allow a decision.
func Propose(seen []Sighting, tree *inventory.Tree, o Options) (Report, error) {
	names, err := newNames(o.NameFormat, o.Cluster, tree.Nodes)
	if err != nil {
		return Report{}, err
	}
	d, chassis := recognise(seen, tree, o)
	named := map[string]string{} // by label, before the machine had a name
	for i := range d.proposals {
		p := &d.proposals[i]
		if p.Status == Answered && p.Action == "" && p.Node == nil {
			label := p.label()
			p.Action, p.Name = Add, names.next()
			p.File = o.Cluster + "/" + p.Name + ".yaml"
			named[label] = o.Cluster + "/" + p.Name
		}
	}
	for i := range chassis {
		chassis[i].rename(named)
	}
	for i := range d.proposals {
		d.fields(&d.proposals[i])
	}
	changes, err := d.changes()
	if err != nil {
		return Report{}, err
	}
	changes, err = AddVersions(o.Inventory, changes)
	if err != nil {
		return Report{}, err
	}
	return Report{Proposals: d.proposals, Chassis: chassis, Changes: changes}, nil
}

// Join finds the machines behind BMCs among the nodes of a tree, whose files need not exist. A machine
// that is none of them gets no action. bmc is as in Options.
func Join(seen []Sighting, tree *inventory.Tree, bmc []Field) []Proposal {
	d, _ := recognise(seen, tree, Options{BMC: bmc})
	for i := range d.proposals {
		d.fields(&d.proposals[i])
	}
	return d.proposals
}

// recognise gives each sighting its node, or a conflict.
func recognise(seen []Sighting, tree *inventory.Tree, o Options) (*decider, []Chassis) {
	d := &decider{tree: tree, options: o}
	for _, s := range seen {
		d.proposals = append(d.proposals, Proposal{Sighting: s})
	}
	d.compareKnown()
	d.recogniseNew()
	return d, d.collide()
}

// decider has the data for the decisions.
type decider struct {
	tree      *inventory.Tree
	options   Options
	proposals []Proposal
	// shared are normalised values that are not written, because several machines have them.
	shared map[string]bool
}

func (p *Proposal) conflict(format string, args ...any) {
	p.Action, p.Reason = Conflict, fmt.Sprintf(format, args...)
}

// compareKnown compares the machines at known addresses with their nodes.
func (d *decider) compareKnown() {
	for i := range d.proposals {
		p := &d.proposals[i]
		if p.Node == nil {
			continue
		}
		p.Name, p.File = p.Node.Name, p.Node.File
		if p.Status != Answered {
			continue
		}
		key, agrees, reason := identity.Compare([]identity.Facts{p.Node.Facts()}, p.Identity.Facts)
		switch {
		case key == "" || agrees:
		case d.findOwner(*p) != "":
			p.conflict("%s; this is the machine of %s: check the addresses and the cables of their BMCs", reason, d.findOwner(*p))
		case !d.options.Held[p.Node.ID()]:
			p.conflict("%s; if its mainboard or the server was replaced, run %s, and discover it again", reason, advice.Hold.Of(p.Node.Cluster, p.Name).With("--reason", "repair").Inline())
		}
	}
}

// recogniseNew finds machines that are in the inventory without a BMC address, or with another one.
func (d *decider) recogniseNew() {
	known := map[string][]identity.Facts{}
	nodes := map[string]inventory.Node{}
	for _, n := range d.tree.Nodes {
		known[n.ID()] = append(known[n.ID()], n.Facts())
		nodes[n.ID()] = n
	}
	for _, p := range d.proposals {
		if p.Node != nil && p.Status == Answered && p.Action != Conflict {
			known[p.Node.ID()] = append(known[p.Node.ID()], p.Identity.Facts)
		}
	}
	candidates := make([]identity.Candidate, 0, len(known))
	for id, facts := range known {
		candidates = append(candidates, identity.Candidate{Name: id, Facts: facts})
	}
	index := identity.NewIndex(candidates)
	claims := map[string][]*Proposal{} // by node
	for i := range d.proposals {
		p := &d.proposals[i]
		if p.Node != nil || p.Status != Answered {
			continue
		}
		switch verdict := index.Match(p.Identity.Facts); verdict.Outcome {
		case identity.Nobody:
		case identity.Match:
			claims[verdict.Name] = append(claims[verdict.Name], p)
		case identity.Conflict:
			left, sure := possible(verdict.Names, known, p.Identity.Facts)
			switch {
			case len(left) == 0: // it is another board in the same chassis
			case len(left) == 1 && sure:
				claims[left[0]] = append(claims[left[0]], p)
			default:
				p.conflict("%s", verdict.Reason)
			}
		}
	}
	for id, machines := range claims {
		attach(nodes[id], machines)
	}
}

// possible returns the nodes that the machine may be. If a board shares the serial of its chassis
// with nodes whose boards are known, it is none of them. sure means that a value that only one
// board has agrees with the first node.
func possible(ids []string, known map[string][]identity.Facts, observed identity.Facts) (left []string, sure bool) {
	for _, id := range ids {
		key, agrees, _ := identity.Compare(known[id], observed)
		if key != "" && !agrees {
			continue
		}
		left = append(left, id)
		if len(left) == 1 {
			sure = agrees && (key == identity.KeyBoardSerial || key == identity.KeyUUID || key == identity.KeyMAC)
		}
	}
	return left, sure
}

// attach gives a node the BMC of the only machine that matches it.
func attach(n inventory.Node, machines []*Proposal) {
	if len(machines) > 1 {
		addresses := make([]string, len(machines))
		for i, p := range machines {
			addresses[i] = p.Address
		}
		for _, p := range machines {
			p.conflict("the machines behind %s all match the identity of %s: give %s a boardSerial or bmc.address manually",
				strings.Join(addresses, ", "), n.ID(), n.ID())
		}
		return
	}
	p := machines[0]
	if n.BMC.Address != "" {
		p.conflict("this is the machine of %s, whose bmc.address is %s: if that BMC has moved, fix bmc.address; if both addresses lead to it, omit this one",
			n.ID(), n.BMC.Address)
		return
	}
	p.Node, p.Name, p.File, p.attach = &n, n.Name, n.File, true
}

// fields selects the fields to write.
func (d *decider) fields(p *Proposal) {
	if p.Status != Answered || p.Action == Conflict {
		d.pinConfirmedKey(p)
		return
	}
	var has inventory.Node
	if p.Node != nil {
		has = *p.Node
	}
	facts := p.Identity.Facts
	add := func(name, existing string, values ...string) {
		if existing == "" && len(values) > 0 && values[0] != "" {
			p.Fields = append(p.Fields, Field{name, values})
		}
	}
	add("serial", has.Serial, usable(facts.Serial, identity.NormalizeSerial(facts.Serial)))
	add("boardSerial", has.BoardSerial, usable(facts.BoardSerial, identity.NormalizeSerial(facts.BoardSerial)))
	add("uuid", has.UUID, d.unshared(p, "uuid", facts.UUID, identity.NormalizeUUID(facts.UUID)))
	var macs []string
	for _, mac := range facts.MACs {
		if mac = d.unshared(p, "mac", mac, identity.NormalizeMAC(mac)); mac != "" {
			macs = append(macs, mac)
		}
	}
	add("macs", strings.Join(has.MACs, " "), macs...)
	if p.Node == nil || p.attach {
		address, _ := p.split()
		p.Fields = append(p.Fields, Field{"bmc.address", []string{address}})
		p.Fields = append(p.Fields, d.options.BMC...)
	}
	add("bmc.system", has.BMC.System, p.System())
	d.pinKey(p)
	switch {
	case p.Node == nil:
	case d.options.Held[p.Node.ID()]:
		d.followRepair(p, macs)
	default:
		p.noteOtherNICs(macs)
	}
	p.noteMissingNICs()
	if !facts.HasHardware() {
		p.Notes = append(p.Notes, "it reports no serial, UUID or MAC, so every run will hold this node: "+bmcaddr.RemedyWithoutIdentity(p.Address))
	}
	switch {
	case p.Node == nil:
	case len(p.Fields) == 0:
		p.Action = Unchanged
	default:
		p.Action = Patch
	}
}

// usable returns the value, or "" for a placeholder.
func usable(value, normalised string) string {
	if normalised == "" {
		return ""
	}
	return strings.TrimSpace(value)
}

// unshared returns "" for a value that several machines have.
func (d *decider) unshared(p *Proposal, field, value, normalised string) string {
	if normalised != "" && d.shared[normalised] {
		p.Notes = append(p.Notes, fmt.Sprintf("%s %s is omitted: other machines report it too", field, strings.TrimSpace(value)))
		return ""
	}
	return usable(value, normalised)
}
