package machineconfig

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// The layers, as layersOf has them. Each gets what the earlier ones have left over, so a node's own patches can take back
// what most nodes have.
const (
	allLayer = iota
	roleLayer
	nodeLayer
)

// sharing says what may stand once.
type sharing struct {
	first int  // layer
	most  bool // what only most nodes have
	links bool
}

// sharings are tried in this order, because Talos merges some values in ways that depend on what an earlier patch has set.
var sharings = []sharing{
	{allLayer, true, true}, {allLayer, false, true}, {roleLayer, true, true}, {allLayer, true, false}, {allLayer, false, false}, {first: nodeLayer},
}

// unit is what goes into a layer as a whole: one edit, the hostname of a node, or its links, which depend on each other.
type unit struct {
	edits   []edit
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
		signatures = append(signatures, e.signature())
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
		return len(c.of().facts.links.all) > 0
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
		if d.SharesNetwork = d.dhcp || len(worker.of().facts.links.all) > 0; !triesWorker || errWorker == nil && (worker.mayBeValid() || !bare.mayBeValid()) {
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
	for layer := how.first; layer <= nodeLayer; layer++ {
		if err := d.use(placed); err != nil {
			return err
		}
		votes, err := d.collectVotes(layer, how)
		if err != nil {
			return err
		}
		if layer == nodeLayer {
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
	if layer != nodeLayer {
		templateNames(byNode)
	}
	votes := newVotes(how.most)
	for i, r := range d.Nodes {
		votes.add(r, layersOf(r.Node)[layer], byNode[i])
	}
	return votes, nil
}

// use makes the derived patches of some votes.
func (d *deriver) use(votes []vote) error {
	patches := patchSet{"all/" + settingsFile: nil} // git keeps no empty folder, and this one must exist
	if d.hostname != nil {
		patches["all/"+hostnameFile] = d.hostname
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
	shared := layer != nodeLayer
	if sharesLinks = sharesLinks && shared && (d.dhcp || r.hasLinksToShare()); sharesLinks {
		running.withoutOwnAddresses(r.Node.IP, layer == roleLayer)
	}
	var units []unit
	var hostname, links []edit
	values, fits := r.templater(shared), d.filterFor(layer, generated)
	for _, e := range editsBetween(generated, running, r.Node) {
		switch {
		case shared && within(hostnamePlaces, e.place):
			hostname = append(hostname, e)
		case shared && within(ownNetwork, e.place):
			links = append(links, e)
		case fits(e):
			units = append(units, unit{edits: []edit{e}, replaces: find(generated.root(e.id()), e.path...), judge: judge, values: values})
		}
	}
	if !sharesLinks {
		links = nil
	}
	for _, edits := range [][]edit{hostname, links} {
		if len(edits) > 0 && !slices.ContainsFunc(edits, judge.isSecret) {
			units = append(units, unit{edits: edits, network: true, judge: judge, values: values})
		}
	}
	return units, nil
}

// filterFor returns which edits a layer may have. Only without workers must tables tell what they would share.
func (d *deriver) filterFor(layer int, controlPlane tree) func(edit) bool {
	if layer != allLayer || d.hasWorkers() {
		return func(edit) bool { return true }
	}
	c, _ := d.generate(d.newWorker(), d.Files) // given patches may only fit control planes, and then nothing is shared
	worker, err := documentsOf(c.Data())
	return func(e edit) bool {
		ours, theirs := controlPlane.root(e.id()), tree(worker).root(e.id())
		sameDefault := (ours == nil) == (theirs == nil) && canonical(find(ours, e.path...)) == canonical(find(theirs, e.path...))
		return err == nil && sameDefault && !e.isForControlPlanes()
	}
}

// ofControlPlanes are the places that a worker refuses, ignores or should not have.
var ofControlPlanes = append(mainKeys("cluster.etcd", "cluster.apiServer", "cluster.controllerManager", "cluster.scheduler", "cluster.proxy", "cluster.coreDNS",
	"cluster.ca", "cluster.aggregatorCA", "cluster.serviceAccount", "cluster.aescbcEncryptionSecret", "cluster.secretboxEncryptionSecret", "cluster.adminKubeconfig",
	"cluster.extraManifests", "cluster.extraManifestHeaders", "cluster.inlineManifests", "cluster.externalCloudProvider.manifests",
	"cluster.allowSchedulingOnControlPlanes", "cluster.allowSchedulingOnMasters", "machine.ca", "machine.controlPlane", "machine.pods", "machine.nodeTaints",
	"machine.features.kubernetesTalosAPIAccess"), at("KubeNodeConfig", "taints"), at("KubeStaticPodConfig", ""))

func (e edit) isForControlPlanes() bool {
	isLabel := within([]place{at(mainKind, "machine.nodeLabels"), at("KubeNodeConfig", "labels")}, e.place)
	if within(ofControlPlanes, e.place) || isLabel && restrictedLabel(e.last()) {
		return true
	}
	text, _ := tree(nil).with(e, &yaml.Node{Kind: yaml.MappingNode}).encode("") // the header is enough
	provider, err := configloader.NewFromBytes(text)
	if err != nil || len(provider.Documents()) == 0 {
		return false
	}
	_, only := provider.Documents()[0].(container.ControlplaneOnlyConfig)
	return only
}
