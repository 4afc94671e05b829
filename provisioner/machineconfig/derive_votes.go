package machineconfig

import (
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// vote is a unit of a node, for the folder of a layer.
type vote struct {
	unit
	node              inventory.Node
	running           Config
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
		if e := u.edits[0]; !u.network && e.value != nil && e.value.Kind == yaml.ScalarNode {
			all.setting[[2]string{keyName(e.id(), e.path), role}]++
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
		rivals := all.setting[[2]string{keyName(v.edits[0].id(), v.edits[0].path), role}] > count && !v.network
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
	key := keyName(v.edits[0].id(), v.edits[0].path)
	return !v.network && slices.ContainsFunc(all.order, func(other vote) bool {
		role := other.node.MachineType()
		return keyName(other.edits[0].id(), other.edits[0].path) == key && all.having[other.signature][role] < all.setting[[2]string{key, role}]
	})
}

var (
	// hardwareWords select a disk or a NIC, or are only for machines with a GPU.
	hardwareWords = regexp.MustCompile(`(?i)serial(?-i:[^a-z]|$)|wwid|uuid|/dev/|bus_?path|([0-9a-f]{2}:){5}[0-9a-f]{2}|enx[0-9a-f]{12}|nvidia|amdgpu|i915|gpu`)
	diskPlaces    = slices.Concat(mainKeys("machine.install.disk", "machine.install.diskSelector", "machine.disks"), wholeKinds(unattendedKind, "RAIDArrayConfig", "LVMVolumeGroupConfig"))
	modulePlaces  = append(mainKeys("machine.kernel"), wholeKinds("KernelModuleConfig")...)
	driverPlaces  = slices.Concat(modulePlaces, mainKeys("machine.udev", "machine.sysfs"), wholeKinds("UdevRulesConfig", "SysfsConfig"))
	diskInVolume  = regexp.MustCompile(`\bdisk\.`)
	// commonDevices mean the same on every machine. Any other device may be a disk (I14).
	commonDevices = regexp.MustCompile(`/dev/(watchdog\d*|null|zero|u?random|std(in|out|err)|shm|kmsg)\b`)
	// encodedData, such as a certificate, has short words by chance.
	encodedData = regexp.MustCompile(`[A-Za-z0-9+/]{64,}`)
)

func (v vote) namesHardware() bool {
	e := v.edits[0]
	text := commonDevices.ReplaceAllString(v.signature, "")
	text = encodedData.ReplaceAllString(text, "")
	return !v.network && (within(diskPlaces, e.place) || diskInVolume.MatchString(text)) || hardwareWords.MatchString(text)
}

// needsAll is true for what a node must not get from a majority. A deletion of a secret would fail in a clone without the
// key, and a diff does not show the installer.
func (v vote) needsAll() bool {
	e := v.edits[0]
	return !v.network && (v.namesHardware() || v.judge.isSecret(e) || slices.ContainsFunc(installerImages, e.contains))
}

// mayNameMachine is true for what is only shared if a second node has it too. A kernel module may need an extension, and
// a new node gets the schematic of a node that is alone in its cluster.
func (v vote) mayNameMachine(alone bool) bool {
	e, _ := v.values.edit(v.edits[0])
	named, _ := v.withNameTemplate().values.edit(v.edits[0])
	text := canonical(e.value)
	own := func(word string) bool {
		return word == v.node.IP || word == v.node.Name || strings.HasPrefix(word, v.node.Name+".")
	}
	return v.namesHardware() || within(driverPlaces, e.place) && (!alone || !within(modulePlaces, e.place)) ||
		named.signature() != e.signature() || slices.ContainsFunc(strings.FieldsFunc(text, endsWord), own)
}
