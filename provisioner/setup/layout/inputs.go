package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
)

const (
	commonPatches = "all/"
	commonFile    = commonPatches + "common.yaml"
	subnetsFile   = commonPatches + "subnets.yaml"

	// commonText keeps the folder in git, which has no empty ones.
	commonText = `# The files in this directory patch every node's machine config, in file name order.
# Patches in ../controlplane/ or ../worker/ are applied next, then those in ../node/NAME/.
`
)

// Inputs is the folder of a cluster whose machine configs are generated in memory. The inventory says
// all that is known of such a cluster, so the folder needs no record.
type Inputs struct {
	*Configs
	layout *Layout
	source machineconfig.Source
	// model is a node that the inventory generates a config for already. It is nil for a new cluster.
	model *Node

	bundle   bundle
	contract string
	subnets  string // the new text of subnetsFile, or "" if that stays

	Switches Switches
	recipes  []patches.File // what the switches change
}

// OpenInputs returns nil for a cluster that has whole configs, or that runs without generated ones.
// Otherwise it sets c.From to what the inventory in dir says.
func OpenInputs(c *Configs, l *Layout, dir string) *Inputs {
	in := &Inputs{Configs: c, layout: l, source: machineconfig.Source{Inventory: dir}}
	if generated := l.Where((*Node).GeneratesConfig); len(generated) > 0 {
		in.model = generated[0]
		c.From = machineconfig.Cluster{Name: l.Name, Endpoint: in.model.ClusterEndpoint}
		return in
	}
	hasWhole := slices.ContainsFunc(l.Nodes, func(n *Node) bool { return n.MachineConfig != "" })
	if hasWhole || l.Runs() || slices.ContainsFunc([]string{recordFile, machineconfig.ControlPlaneFile, machineconfig.WorkerFile}, c.has) {
		return nil
	}
	return in
}

// Complete fills in what a person has not said again, and finds the cluster's secrets. A cluster never
// gets other keys than it has. While it runs, it keeps its contract, its endpoint and its subnets too.
func (in *Inputs) Complete(want machineconfig.Cluster) (machineconfig.Cluster, error) {
	var err error
	was, runs, contract := in.From, in.layout.Runs(), ""
	in.contract = machineconfig.ContractOf(want.TalosVersion)
	if in.model != nil {
		if contract = in.model.VersionContract; runs || in.model.TalosVersion == in.model.before.TalosVersion {
			in.contract = contract
		}
		if was.PodSubnet, was.ServiceSubnet, err = in.source.Subnets(in.model.Node); err != nil {
			return want, err
		}
	}
	want.PodSubnet, want.ServiceSubnet = cmp.Or(want.PodSubnet, was.PodSubnet), cmp.Or(want.ServiceSubnet, was.ServiceSubnet)
	moved := want.PodSubnet != was.PodSubnet || want.ServiceSubnet != was.ServiceSubnet
	if runs && (moved || want.Endpoint != was.Endpoint) {
		return want, errRuns(was)
	}
	if moved || contract != in.contract && in.has(subnetsFile) {
		text, err := os.ReadFile(in.path(subnetsFile))
		if in.model != nil && (!in.has(commonPatches) || err == nil && string(text) != was.SubnetPatch(contract)) {
			return want, fmt.Errorf("%w: %s must be rewritten, but you have edited or moved it: change the subnets in your patches, or name their directory with --out", ErrRefused, in.path(subnetsFile))
		}
		in.subnets = want.SubnetPatch(in.contract)
	}
	if err := in.planRecipes(contract); err != nil {
		return want, err
	}
	if in.bundle, err = in.findBundle(want.Secrets); err != nil {
		return want, err
	}
	want.Loaded = in.bundle.secrets
	return want, nil
}

// Describe gives the nodes the values that their configs are generated from. Without replaces, nodes
// keep the version of Kubernetes that they have.
func (in *Inputs) Describe(endpoint, kubernetes string, replaces bool) {
	for _, n := range in.layout.Nodes {
		if n.MachineConfig == "" && (replaces || n.KubernetesVersion == "") {
			n.KubernetesVersion = "v" + kubernetes
		}
		if !n.takesInputs() {
			continue
		}
		if n.ClusterEndpoint == "" || endpoint != in.From.Endpoint {
			n.ClusterEndpoint = endpoint
		}
		if n.VersionContract == "" || !in.layout.Runs() {
			n.VersionContract = in.contract
		}
	}
}

// takesInputs reports whether the node's config is to be generated.
func (n *Node) takesInputs() bool { return n.MachineConfig == "" }

// References returns how a file of the inventory names the bundle and the patches. The talosconfig is
// only for talosctl.
func (in *Inputs) References(file string) References {
	r := References{SecretsBundle: in.bundle.command, Talosconfig: ReferencesIn(file, in.Dir).Talosconfig}
	if r.SecretsBundle == "" {
		r.SecretsBundle = writtenIn(file, in.bundle.path)
	}
	for _, folder := range derive.PatchFolders() {
		r.ConfigPatches = append(r.ConfigPatches, writtenIn(file, in.path(folder))+"/")
	}
	return r
}

// plainBundle reports whether the keys are in a file of the folder that git ignores.
func (in *Inputs) plainBundle() bool {
	return samePath(in.bundle.path, in.path(machineconfig.SecretsFile))
}

// Stage adds the files that are missing or out of date to a set, and returns their names.
func (in *Inputs) Stage(ctx context.Context, set *fileset.Set, from machineconfig.Cluster, files machineconfig.Files) ([]string, error) {
	bundle, err := in.newBundle(ctx, files)
	if err != nil {
		return nil, err
	}
	contents := contentsOf(bundle)
	if name := machineconfig.TalosconfigFile; !in.has(name) {
		contents[name] = contentsOf(files)[name]
	} else if updated, err := in.updateTalosconfig(from); err != nil {
		return nil, err
	} else if updated != nil {
		contents[name] = updated
	}
	if in.subnets != "" {
		contents[subnetsFile] = []byte(in.subnets)
	}
	if !in.has(commonPatches) && slices.ContainsFunc(in.layout.Nodes, func(n *Node) bool { return n.takesInputs() && !n.GeneratesConfig() }) {
		contents[commonFile] = []byte(commonText)
	}
	for _, file := range in.recipes {
		if file.Text == "" {
			set.Put(fileset.File{Path: in.path(file.Path)})
		} else {
			contents[file.Path] = []byte(file.Text)
		}
	}
	set.Ignore(in.Dir, machineconfig.SecretsFile, machineconfig.TalosconfigFile)
	return in.stage(set, contents)
}

// talosconfig returns nil if the file is missing, encrypted or broken.
func (in *Inputs) talosconfig() *clientconfig.Config {
	data, err := os.ReadFile(in.path(machineconfig.TalosconfigFile))
	if err != nil || strings.Contains(string(data), "ENC[") {
		return nil
	}
	config, _ := clientconfig.FromBytes(data) // only talosctl needs the file, and reports it
	return config
}

// updateTalosconfig gives the talosconfig the addresses of the nodes if this command has changed them, and a new certificate if it
// expires or its CA was rotated. The rest stays, because talosctl edits the file too. It returns the new content, or nil.
func (in *Inputs) updateTalosconfig(to machineconfig.Cluster) ([]byte, error) {
	config := in.talosconfig()
	if config == nil {
		return nil, nil
	}
	updated, err := in.bundle.secrets.RenewTalosconfig(config)
	if err != nil {
		return nil, err
	}
	moved := slices.ContainsFunc(in.layout.Nodes, func(n *Node) bool { return n.IP != n.before.IP || n.Role() != n.before.Labels[RoleLabel] })
	if section := config.Contexts[to.Name]; moved && section != nil {
		section.Endpoints, section.Nodes, updated = to.Endpoints, to.Nodes, true
	}
	if !updated {
		return nil, nil
	}
	return config.Bytes()
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func samePath(a, b string) bool {
	relative, err := RelativePath(a, b)
	return err == nil && filepath.Clean(relative) == "."
}
