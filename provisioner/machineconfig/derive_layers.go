package machineconfig

import (
	"cmp"
	"errors"
	"regexp"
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

// unit is what goes into a layer as a whole: one edit, or the network of a node, whose links depend on each other.
type unit struct {
	edits   []edit
	network bool
	judge   sorting
}

func (u unit) signature() string {
	signatures := make([]string, 0, len(u.edits))
	for _, e := range u.edits {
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
		if d.SharesNetwork = len(worker.of().facts.links.all) > 0; !triesWorker || errWorker == nil && (worker.mayBeValid() || !bare.mayBeValid()) {
			return nil
		}
		err = cmp.Or(errWorker, errors.New("the patches would give a new worker an invalid config"))
	}
	return err
}

func (d *deriver) hasWorkers() bool {
	return slices.ContainsFunc(d.Nodes, func(r RunningNode) bool { return !r.Config.ControlPlane() })
}

// newWorker returns a node without patches of its own.
func (d *deriver) newWorker() inventory.Node {
	n := withRole(d.Nodes[max(0, slices.IndexFunc(d.Nodes, func(r RunningNode) bool { return !r.Config.ControlPlane() }))].Node, "worker")
	n.Name = "a-new-worker"
	return n
}

func (d *deriver) makePatches(how sharing) error {
	patches := patchSet{"all/" + settingsFile: nil} // git keeps no empty folder, and this one must exist
	d.Files = d.Files[:1]
	for layer := how.first; layer <= nodeLayer; layer++ {
		votes := newVotes(how.most)
		for _, r := range d.Nodes {
			units, err := d.unitsOf(r, layer, how.links)
			if err != nil {
				return err
			}
			votes.add(r.Node, units)
		}
		for _, v := range votes.order {
			if layer == nodeLayer {
				patches.add(layersOf(v.node)[layer], v.unit)
			} else if folder := layersOf(v.node)[layer]; votes.elect(v, folder) {
				patches.add(folder, v.unit)
			}
		}
		files, err := patches.files()
		if err != nil {
			return err
		}
		d.Files = append(d.Files[:1], files...)
	}
	return nil
}

// unitsOf returns what a node still needs and a layer may have.
func (d *deriver) unitsOf(r RunningNode, layer int, links bool) ([]unit, error) {
	generated, running, err := d.treesOf(r)
	if err != nil {
		return nil, err
	}
	judge, err := d.sortingFor(r.Node, running)
	if err != nil {
		return nil, err
	}
	if links = links && layer != nodeLayer && r.hasLinksToShare(); links {
		running.withoutOwnAddresses(r.Node.IP, layer == roleLayer)
	}
	var units []unit
	network, fits := unit{network: true, judge: judge}, d.filterFor(layer, generated)
	for _, e := range editsBetween(generated, running, r.Node) {
		switch {
		case layer != nodeLayer && within(ownNetwork, e.place):
			network.edits, links = append(network.edits, e.fromInventory(r.Node)), links && !judge.isSecret(e)
		case fits(e):
			units = append(units, unit{edits: []edit{e}, judge: judge})
		}
	}
	if links && len(network.edits) > 0 {
		units = append(units, network)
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

// vote is a unit of a node.
type vote struct {
	unit
	node      inventory.Node
	signature string
}

// votes counts which nodes have which units.
type votes struct {
	most   bool
	order  []vote
	size   map[string]int            // by role
	having map[string]map[string]int // by signature and role
	// setting counts the nodes that have any scalar at a place, by its key and the role.
	setting map[[2]string]int
	elected map[[2]string]bool // by signature and folder
}

func newVotes(most bool) *votes {
	return &votes{most: most, size: map[string]int{}, having: map[string]map[string]int{}, setting: map[[2]string]int{}, elected: map[[2]string]bool{}}
}

func (all *votes) add(n inventory.Node, units []unit) {
	role := n.MachineType()
	all.size[role]++
	for _, u := range units {
		v := vote{u, n, u.signature()}
		if all.order = append(all.order, v); all.having[v.signature] == nil {
			all.having[v.signature] = map[string]int{}
		}
		all.having[v.signature][role]++
		if e := u.edits[0]; !u.network && e.value != nil && e.value.Kind == yaml.ScalarNode {
			all.setting[[2]string{keyName(e.id(), e.path), role}]++
		}
	}
}

// elect reports, once, that a unit goes into a shared folder.
func (all *votes) elect(v vote, folder string) bool {
	id, total := [2]string{v.signature, folder}, 0
	if all.elected[id] {
		return false
	}
	for role, size := range all.size {
		count := all.having[v.signature][role]
		// Where nodes have different values, as for a zone, the most frequent one is no default.
		rivals := all.setting[[2]string{keyName(v.edits[0].id(), v.edits[0].path), role}] > count && !v.network
		enough := count == size || all.most && 2*count > size && !rivals && !v.needsAll()
		if total += count; !enough && (folder == "all" || folder == role) {
			return false
		}
	}
	all.elected[id] = total > 1 || !v.mayNameMachine()
	return all.elected[id]
}

var (
	// hardwareWords select a disk or a NIC, or are only for machines with a GPU.
	hardwareWords = regexp.MustCompile(`(?i)serial|wwid|uuid|/dev/|bus_?path|([0-9a-f]{2}:){5}[0-9a-f]{2}|enx[0-9a-f]{12}|nvidia|amdgpu|i915|gpu`)
	diskPlaces    = slices.Concat(mainKeys("machine.install.disk", "machine.install.diskSelector", "machine.disks"), wholeKinds(unattendedKind, "RAIDArrayConfig", "LVMVolumeGroupConfig"))
	driverPlaces  = slices.Concat(mainKeys("machine.kernel", "machine.udev", "machine.sysfs"), wholeKinds("KernelModuleConfig", "UdevRulesConfig", "SysfsConfig"))
	diskInVolume  = regexp.MustCompile(`\bdisk\.`)
)

func (v vote) namesHardware() bool {
	e := v.edits[0]
	return !v.network && (within(diskPlaces, e.place) || diskInVolume.MatchString(v.signature)) || hardwareWords.MatchString(v.signature)
}

// needsAll is true for what a node must not get from a majority. A deletion of a secret would fail in a clone without the
// key, and a diff does not show the installer.
func (v vote) needsAll() bool {
	e := v.edits[0]
	return !v.network && (v.namesHardware() || v.judge.isSecret(e) || slices.ContainsFunc(installerImages, e.contains))
}

// mayNameMachine is true for what is only shared if a second node has it too.
func (v vote) mayNameMachine() bool {
	own := func(word string) bool {
		return word == v.node.IP || word == v.node.Name || strings.HasPrefix(word, v.node.Name+".")
	}
	return v.namesHardware() || !v.network && within(driverPlaces, v.edits[0].place) ||
		slices.ContainsFunc(strings.FieldsFunc(canonical(v.edits[0].value), endsWord), own)
}
