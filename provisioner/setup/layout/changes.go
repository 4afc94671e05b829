package layout

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// key is a key of the inventory that a layout decides.
type key struct {
	name string
	// shared means that the value belongs into the cluster's defaults, so that later nodes get it too.
	shared bool
	of     func(inventory.Node) string
}

// records are the keys that only write down what is so already. An installed node may get them.
var records = []string{"interface", "installDiskModel", "addresses"}

// keys join the items of a list with spaces.
var keys = []key{
	{"ip", false, writtenIP},
	{"installDisk", false, func(n inventory.Node) string { return n.InstallDisk }},
	{"installDiskModel", false, func(n inventory.Node) string { return n.InstallDiskModel }},
	{"interface", false, func(n inventory.Node) string { return n.Interface }},
	{"labels." + RoleLabel, false, func(n inventory.Node) string { return n.Labels[RoleLabel] }},
	{"bond.mode", false, func(n inventory.Node) string { return n.Bond.Mode }},
	{"bond.members", false, func(n inventory.Node) string { return strings.Join(n.Bond.Members, " ") }},
	{"addresses", true, func(n inventory.Node) string { return n.Addresses }},
	{"dns0", true, func(n inventory.Node) string { return n.DNS0 }},
	{"dns1", true, func(n inventory.Node) string { return n.DNS1 }},
	{"ntp", true, func(n inventory.Node) string { return n.NTP }},
	{"netmask", true, writtenNetmask},
	{"gateway", true, func(n inventory.Node) string { return n.Gateway }},
	{"vlan", true, func(n inventory.Node) string { return n.VLAN }},
	{"mtu", true, func(n inventory.Node) string { return n.MTU }},
	{"vip", true, func(n inventory.Node) string { return n.VIP }},
	{"talosVersion", true, func(n inventory.Node) string { return n.TalosVersion }},
	{"schematicID", true, func(n inventory.Node) string { return n.SchematicID }},
	{"kubernetesVersion", true, func(n inventory.Node) string { return n.KubernetesVersion }},
	{"clusterEndpoint", true, func(n inventory.Node) string { return n.ClusterEndpoint }},
	{"versionContract", true, func(n inventory.Node) string { return n.VersionContract }},
}

// hasPrefix reports whether the node's ip is written with a prefix length, which overrules netmask.
func hasPrefix(n inventory.Node) bool {
	return n.Origin("ip").File != "" && n.Origin("ip") == n.Origin("netmask")
}

func writtenIP(n inventory.Node) string {
	if hasPrefix(n) {
		return fmt.Sprintf("%s/%d", n.IP, networkAround(n.IP, n.Netmask).Bits())
	}
	return n.IP
}

func writtenNetmask(n inventory.Node) string {
	if hasPrefix(n) {
		return ""
	}
	return n.Netmask
}

// editor collects the fields to set in each file of the inventory.
type editor struct {
	*Layout
	dir string // of the inventory
	// defaults is the cluster's file of defaults, or "" if the cluster has no folder to itself.
	defaults string
	fields   map[string][]discovery.Field
}

// Changes returns what must change in the inventory in dir, so that it describes the layout and uses
// the machine configs in the folder configs.
func (l *Layout) Changes(dir, configs string) ([]discovery.Change, error) {
	return l.changes(dir, func(e *editor) error { return e.useConfigs(configs) })
}

// Changes returns what must change in the inventory, so that it describes the layout and generates the
// machine configs.
func (in *Inputs) Changes() ([]discovery.Change, error) {
	return in.layout.changes(in.source.Inventory, in.use)
}

func (l *Layout) changes(dir string, use func(*editor) error) ([]discovery.Change, error) {
	e := editor{Layout: l, dir: dir, defaults: l.defaultsFile(dir), fields: map[string][]discovery.Field{}}
	for _, k := range keys {
		if err := e.setKey(k); err != nil {
			return nil, err
		}
	}
	if err := use(&e); err != nil {
		return nil, err
	}
	changes := slices.Clone(l.unwritten)
	for _, file := range slices.Sorted(maps.Keys(e.fields)) {
		var err error
		if i := slices.IndexFunc(changes, func(c discovery.Change) bool { return c.File == file }); i >= 0 {
			changes[i], err = changes[i].With(e.fields[file])
		} else {
			changes = append(changes, discovery.Change{})
			changes[len(changes)-1], err = discovery.SetFields(dir, file, e.fields[file])
		}
		if err != nil {
			return nil, err
		}
	}
	return changes, nil
}

func (l *Layout) defaultsFile(dir string) string {
	for _, n := range l.tree.Nodes {
		if strings.HasPrefix(n.File, l.Name+"/") != (n.Cluster == l.Name) {
			return ""
		}
	}
	if _, err := os.Stat(filepath.Join(dir, l.Name, "_defaults.yml")); err == nil {
		return l.Name + "/_defaults.yml"
	}
	return l.Name + "/_defaults.yaml"
}

func (e *editor) set(file, name string, values ...string) {
	if !slices.ContainsFunc(e.fields[file], func(f discovery.Field) bool { return f.Name == name }) {
		e.fields[file] = append(e.fields[file], discovery.Field{Name: name, Values: values})
	}
}

// fileFor returns the cluster's defaults if a value there would reach the node, and else its own file.
func (e *editor) fileFor(n *Node, name string) string {
	if from := n.Origin(name).File; e.defaults != "" && (from == e.defaults || path.Dir(from) == ".") {
		return e.defaults
	}
	return n.File
}

func (e *editor) setKey(k key) error {
	common := k.shared && !slices.ContainsFunc(e.Nodes, func(n *Node) bool { return k.of(n.Node) != k.of(e.Nodes[0].Node) })
	for _, n := range e.Nodes {
		before, after := k.of(n.before), k.of(n.Node)
		values := strings.Fields(after)
		if k.name != "bond.members" && after != "" {
			values = []string{after}
		}
		switch {
		case before == after:
		case n.Installed && !slices.Contains(records, k.name):
			return fmt.Errorf("%w: %s is installed, and its %s would change from %q to %q, which the running node would not pick up: "+
				"keep that value, or change it in %s and see what that takes with %s", ErrRefused, n.Name, k.name, before, after, e.fileFor(n, k.name), advice.Plan.Of(e.Name).Inline())
		case common:
			e.set(e.fileFor(n, k.name), k.name, values...)
		default:
			e.set(n.File, k.name, values...)
		}
	}
	return nil
}

// References are the values by which a file of the inventory names the generated configs.
type References struct {
	MachineConfig string   `json:"machineConfig"`
	ConfigPatches []string `json:"configPatches"`
	Talosconfig   string   `json:"talosconfig"`
	// SecretsBundle takes the place of MachineConfig if the configs are generated in memory.
	SecretsBundle string `json:"secretsBundle,omitempty"`
}

// ReferencesIn returns the references for a file, to the configs in a folder.
func ReferencesIn(file, configs string) References {
	in := func(name string) string { return writtenIn(file, filepath.Join(configs, name)) }
	return References{
		MachineConfig: in("{{ .labels." + RoleLabel + " }}.yaml"), ConfigPatches: []string{in(machineconfig.NodePatchFile)}, Talosconfig: in(machineconfig.TalosconfigFile),
	}
}

// writtenIn returns how a file of the inventory names a path.
func writtenIn(file, target string) string {
	if relative, err := RelativePath(filepath.Dir(file), target); err == nil {
		target = relative
	}
	return filepath.ToSlash(target)
}

// RelativePath returns how a path is written in a file of the folder.
func RelativePath(folder, target string) (string, error) {
	folder, errFolder := filepath.Abs(folder)
	target, errTarget := filepath.Abs(target)
	if err := errors.Join(errFolder, errTarget); err != nil {
		return "", err
	}
	return filepath.Rel(folder, target)
}

// useConfigs lets the nodes use the generated configs. A spare gets none, because they would lack its disk.
func (e *editor) useConfigs(configs string) error {
	if slices.ContainsFunc(e.Nodes, (*Node).isSpare) {
		e.defaults = ""
	}
	in := func(file string) References { return ReferencesIn(filepath.Join(e.dir, file), configs) }
	for _, n := range e.Nodes {
		if from := n.Origin("machineConfig"); n.MachineConfig != "" {
			if n.MachineConfig != in(from.File).MachineConfig {
				return fmt.Errorf("%w: %s gives %s a different machineConfig than those in %s: name its directory with --out if this command wrote it, or remove that line", ErrRefused, from, n.Name, configs)
			}
			continue
		}
		if n.isSpare() {
			continue
		}
		file := e.fileFor(n, "machineConfig")
		e.set(file, "machineConfig", in(file).MachineConfig)
		file = e.fileFor(n, "talosconfig")
		e.set(file, "talosconfig", in(file).Talosconfig)
		e.addPatches(n, in)
	}
	return nil
}

// use lets the nodes name the bundle and the folders of patches.
func (in *Inputs) use(e *editor) error {
	if slices.ContainsFunc(e.Nodes, func(n *Node) bool { return !n.takesInputs() }) {
		e.defaults = ""
	}
	references := func(file string) References { return in.References(filepath.Join(e.dir, file)) }
	for _, n := range e.Where((*Node).takesInputs) {
		if l, err := in.locate(n.Node); !n.GeneratesConfig() || err == nil && in.bundle.command == "" && !samePath(l.Path, in.bundle.path) {
			file := e.fileFor(n, "secretsBundle")
			e.set(file, "secretsBundle", references(file).SecretsBundle)
		}
		if !n.GeneratesConfig() {
			e.addPatches(n, references)
		}
	}
	return nil
}

// addPatches puts the cluster's patches before those that a node has, so that these have the last word.
func (e *editor) addPatches(n *Node, in func(file string) References) {
	file := e.fileFor(n, "configPatches")
	patches := in(file).ConfigPatches
	for _, patch := range n.ConfigPatches {
		moved, err := filepath.Rel(path.Dir(file), path.Join(path.Dir(n.Origin("configPatches").File), patch))
		if err != nil || path.IsAbs(patch) || secret.IsCommand(patch) {
			moved = patch
		} else if strings.HasSuffix(patch, "/") {
			moved += "/"
		}
		if !slices.Contains(patches, moved) {
			patches = append(patches, moved)
		}
	}
	e.set(file, "configPatches", patches...)
}
