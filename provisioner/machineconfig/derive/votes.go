package derive

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// vote is a unit of a node, for the folder of a layer.
type vote struct {
	unit
	node              inventory.Node
	running           machineconfig.Config
	signature, folder string
}

// id is equal for the votes that can share a patch.
func (v vote) id() [2]string { return [2]string{v.signature, v.folder} }

// votes counts which nodes have which units.
type votes struct {
	most   bool
	order  []vote
	nodes  int
	size   map[string]int            // by role
	having map[string]map[string]int // by signature and role
	// setting counts the nodes that have any scalar at a place, by its key and the role.
	setting map[[2]string]int
}

func newVotes(most bool) *votes {
	return &votes{most: most, size: map[string]int{}, having: map[string]map[string]int{}, setting: map[[2]string]int{}}
}

func (all *votes) add(r RunningNode, folder string, units []unit) {
	role := r.Node.MachineType()
	all.nodes++
	all.size[role]++
	for _, u := range units {
		v := vote{u, r.Node, r.Config, u.signature(), folder}
		if all.order = append(all.order, v); all.having[v.signature] == nil {
			all.having[v.signature] = map[string]int{}
		}
		all.having[v.signature][role]++
		if e := u.edits[0]; !u.network && e.Value != nil && e.Value.Kind == yaml.ScalarNode {
			all.setting[[2]string{machineconfig.KeyName(e.ID(), e.Path), role}]++
		}
	}
}

// elected returns one vote for each unit that goes into its shared folder.
func (all *votes) elected() (elected []vote) {
	done := map[[2]string]bool{}
	for _, v := range all.order {
		if !done[v.id()] && all.elects(v) {
			elected, done[v.id()] = append(elected, v), true
		}
	}
	return elected
}

func (all *votes) elects(v vote) bool {
	total := 0
	for role, size := range all.size {
		count := all.having[v.signature][role]
		// Where nodes have different values, as for a zone, the most frequent one is no default.
		rivals := all.setting[[2]string{machineconfig.KeyName(v.edits[0].ID(), v.edits[0].Path), role}] > count && !v.network
		enough := count == size || all.most && 2*count > size && !rivals && !v.needsAll()
		if total += count; !enough && (v.folder == "all" || v.folder == role) {
			return false
		}
	}
	return total > 1 || !v.mayNameMachine(all.nodes == 1) && !all.variesWithinARole(v)
}

// variesWithinARole reports whether nodes of one role differ in the key of a vote, as in a rack label. The value of a node
// that is alone in its role is then its own too.
func (all *votes) variesWithinARole(v vote) bool {
	key := machineconfig.KeyName(v.edits[0].ID(), v.edits[0].Path)
	return !v.network && slices.ContainsFunc(all.order, func(other vote) bool {
		role := other.node.MachineType()
		return machineconfig.KeyName(other.edits[0].ID(), other.edits[0].Path) == key && all.having[other.signature][role] < all.setting[[2]string{key, role}]
	})
}

func (v vote) namesHardware() bool {
	e := v.edits[0]
	text := machineconfig.CommonDevices.ReplaceAllString(v.signature, "")
	text = machineconfig.EncodedData.ReplaceAllString(text, "")
	return !v.network && (machineconfig.Within(machineconfig.DiskPlaces, e.Place) || machineconfig.DiskInVolume.MatchString(text)) ||
		machineconfig.HardwareWords.MatchString(text)
}

// needsAll is true for what a node must not get from a majority. A deletion of a secret would fail in a clone without the
// key, and a diff does not show the installer.
func (v vote) needsAll() bool {
	e := v.edits[0]
	return !v.network && (v.namesHardware() || v.judge.isSecret(e) || slices.ContainsFunc(machineconfig.InstallerImages, e.Contains))
}

// mayNameMachine is true for what is only shared if a second node has it too. A kernel module may need an extension, and
// a new node gets the schematic of a node that is alone in its cluster.
func (v vote) mayNameMachine(alone bool) bool {
	e, _ := v.values.edit(v.edits[0])
	named, _ := v.withNameTemplate().values.edit(v.edits[0])
	text := machineconfig.Canonical(e.Value)
	own := func(word string) bool {
		return word == v.node.IP || word == v.node.Name || strings.HasPrefix(word, v.node.Name+".")
	}
	return v.namesHardware() || machineconfig.Within(machineconfig.DriverPlaces, e.Place) && (!alone || !machineconfig.Within(machineconfig.ModulePlaces, e.Place)) ||
		signature(named) != signature(e) || slices.ContainsFunc(strings.FieldsFunc(text, machineconfig.EndsWord), own)
}
