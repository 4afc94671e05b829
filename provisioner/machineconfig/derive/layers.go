package derive

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// sharing says what may stand once.
type sharing struct {
	first int  // layer
	most  bool // what only most nodes have
	links bool
}

// sharings are tried in this order, because Talos merges some values in ways that depend on what an earlier patch has set.
var sharings = []sharing{
	{machineconfig.AllLayer, true, true}, {machineconfig.AllLayer, false, true}, {machineconfig.RoleLayer, true, true},
	{machineconfig.AllLayer, true, false}, {machineconfig.AllLayer, false, false}, {first: machineconfig.NodeLayer},
}

// unit is what goes into a layer as a whole: one edit, the hostname of a node, or its links, which depend on each other.
type unit struct {
	edits   []machineconfig.Edit
	network bool
	judge   sorting
	values  templater
	// replaces is what earlier layers have at the place of a single edit.
	replaces *yaml.Node
	idle     bool // see markIdle
}

func (u unit) signature() string {
	signatures := make([]string, 0, len(u.edits))
	for _, e := range u.edits {
		e, _ = u.values.edit(e)
		signatures = append(signatures, signature(e))
	}
	slices.Sort(signatures)
	return strings.Join(signatures, "\n")
}

// findPatches takes the first way of sharing that gives each node its config, and lets a worker be added.
func (d *deriver) findPatches() (err error) {
	bare, errBare := d.generate(d.newWorker(), d.Files)
	triesWorker := errBare == nil && !d.hasWorkers()
	givenLinks := len(d.given.Patches) > 0 && slices.ContainsFunc(d.Nodes, func(r RunningNode) bool {
		c, _ := d.generate(r.Node, d.Files) // the first layer reports the error
		return len(c.Of().Facts.Links.All) > 0
	})
	for _, how := range sharings {
		how.links = how.links && !givenLinks
		if err = d.makePatches(how); err == nil {
			err = d.check()
		}
		if err != nil {
			continue
		}
		worker, errWorker := d.generate(d.newWorker(), d.Files)
		if d.SharesNetwork = d.dhcp || len(worker.Of().Facts.Links.All) > 0; !triesWorker ||
			errWorker == nil && (compare.MayBeValid(worker) || !compare.MayBeValid(bare)) {
			return nil
		}
		err = cmp.Or(errWorker, errors.New("the patches would give a new worker an invalid config"))
	}
	return err
}

func (d *deriver) hasWorkers() bool {
	return slices.ContainsFunc(d.Nodes, func(r RunningNode) bool { return !r.Config.ControlPlane() })
}

// modelFor returns the first node of a role, or else the first of all.
func (d *deriver) modelFor(role string) inventory.Node {
	return d.Nodes[max(0, slices.IndexFunc(d.Nodes, func(r RunningNode) bool { return r.Node.MachineType() == role }))].Node
}

// newNode returns a node without patches of its own.
func (d *deriver) newNode(role string) inventory.Node {
	n := withRole(d.modelFor(role), role)
	n.Name = "a-new-" + role
	delete(n.Labels, AutoHostnameLabel)
	return n
}

func (d *deriver) newWorker() inventory.Node { return d.newNode("worker") }

func (d *deriver) makePatches(how sharing) error {
	var placed []vote
	for layer := how.first; layer <= machineconfig.NodeLayer; layer++ {
		if err := d.use(placed); err != nil {
			return err
		}
		votes, err := d.collectVotes(layer, how)
		if err != nil {
			return err
		}
		if layer == machineconfig.NodeLayer {
			votes.markIdle(votes.order)
			placed = append(placed, votes.order...)
			break
		}
		elected := votes.elected()
		votes.markIdle(elected)
		elected, err = d.withoutOverruled(placed, elected)
		if err != nil {
			return err
		}
		placed = append(placed, elected...)
	}
	return d.use(placed)
}

func (d *deriver) collectVotes(layer int, how sharing) (*votes, error) {
	byNode := make([][]unit, 0, len(d.Nodes))
	for _, r := range d.Nodes {
		units, err := d.unitsOf(r, layer, how.links)
		if err != nil {
			return nil, err
		}
		byNode = append(byNode, units)
	}
	if layer != machineconfig.NodeLayer {
		templateNames(byNode)
	}
	votes := newVotes(how.most)
	for i, r := range d.Nodes {
		votes.add(r, machineconfig.LayersOf(r.Node)[layer], byNode[i])
	}
	return votes, nil
}

// use makes the derived patches of some votes.
func (d *deriver) use(votes []vote) error {
	patches := patchSet{"all/" + machineconfig.SettingsFile: nil} // git keeps no empty folder, and this one must exist
	if d.hostname != nil {
		patches["all/"+machineconfig.HostnameFile] = d.hostname
	}
	for _, v := range votes {
		patches.add(v.folder, v.unit)
	}
	files, err := patches.files()
	d.Files = append(d.Files[:1], files...)
	return err
}

// unitsOf returns what a node still needs and a layer may have.
func (d *deriver) unitsOf(r RunningNode, layer int, sharesLinks bool) ([]unit, error) {
	generated, running, err := d.treesOf(r)
	if err != nil {
		return nil, err
	}
	judge, err := d.sortingFor(r.Node, running)
	if err != nil {
		return nil, err
	}
	shared := layer != machineconfig.NodeLayer
	if sharesLinks = sharesLinks && shared && (d.dhcp || r.hasLinksToShare()); sharesLinks {
		withoutOwnAddresses(&running, r.Node.IP, layer == machineconfig.RoleLayer)
	}
	var units []unit
	var hostname, links []machineconfig.Edit
	values, fits := r.templater(shared), d.filterFor(layer, generated)
	for _, e := range editsBetween(generated, running, r.Node) {
		switch {
		case shared && machineconfig.Within(machineconfig.HostnamePlaces, e.Place):
			hostname = append(hostname, e)
		case shared && machineconfig.Within(machineconfig.OwnNetwork, e.Place):
			links = append(links, e)
		case fits(e):
			units = append(units, unit{edits: []machineconfig.Edit{e}, replaces: machineconfig.Find(generated.Root(e.ID()), e.Path...), judge: judge, values: values})
		}
	}
	if !sharesLinks {
		links = nil
	}
	for _, edits := range [][]machineconfig.Edit{hostname, links} {
		if len(edits) > 0 && !slices.ContainsFunc(edits, judge.isSecret) {
			units = append(units, unit{edits: edits, network: true, judge: judge, values: values})
		}
	}
	return units, nil
}

// filterFor returns which edits a layer may have. Only without workers must tables tell what they would share.
func (d *deriver) filterFor(layer int, controlPlane machineconfig.Tree) func(machineconfig.Edit) bool {
	if layer != machineconfig.AllLayer || d.hasWorkers() {
		return func(machineconfig.Edit) bool { return true }
	}
	c, _ := d.generate(d.newWorker(), d.Files) // given patches may only fit control planes, and then nothing is shared
	worker, err := machineconfig.DocumentsOf(c.Data())
	return func(e machineconfig.Edit) bool {
		ours, theirs := controlPlane.Root(e.ID()), machineconfig.Tree(worker).Root(e.ID())
		sameDefault := (ours == nil) == (theirs == nil) &&
			machineconfig.Canonical(machineconfig.Find(ours, e.Path...)) == machineconfig.Canonical(machineconfig.Find(theirs, e.Path...))
		return err == nil && sameDefault && !e.IsForControlPlanes()
	}
}
