package derive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// RunningNode is a node with the config that it runs.
type RunningNode struct {
	Node   inventory.Node
	Config machineconfig.Config
}

// DerivedFile is a secrets bundle or a patch.
type DerivedFile struct {
	// Path is relative to the folder of the cluster's configs.
	Path   string
	Secret bool
	Data   []byte `json:"-"`
	// Review are the keys of a plain patch that have URLs, domains or free text. No rule can tell that these are public.
	Review []string
}

// Derivation has the inputs from which the configs of a running cluster are generated again.
type Derivation struct {
	// Nodes have their role, install disk, endpoint and version contract, and the config that the files
	// give them. That is the running one, except that the type init becomes controlplane.
	Nodes []RunningNode
	// Files begin with the bundle. The patches are in the folders of PatchFolders.
	Files []DerivedFile
	// SharesNetwork means that the patches give a new worker its links or leave it to DHCP, so that it needs networkFrom: patches.
	SharesNetwork bool
}

// Given is what the operator of a cluster has or has decided. Each field is optional.
type Given struct {
	// Inventory is the folder of the nodes' files.
	Inventory string
	// Secrets must have the cluster's CAs.
	Secrets         *machineconfig.Secrets
	VersionContract string
	// Patches are absolute entries of configPatches. The derived patches follow them, and have only what is left over.
	Patches []string
	// Secret and Plain name keys as `config diff` prints them, with all that is below them.
	Secret, Plain []string
}

// deriver makes a Derivation.
type deriver struct {
	Derivation
	given    Given
	sorter   *sorter
	dhcp     bool               // see workersUseDHCP
	hostname machineconfig.Tree // see nameNewNodes
}

// oldestContract is the first version of Talos whose defaults are tried.
const oldestContract = 2

// Patches finds the secrets, the version contract and the patches that generate the configs of running
// nodes. Each node needs its name, cluster, ip and versions. The result was tried on each node.
func Patches(running []RunningNode) (Derivation, error) { return Given{}.Derive(running) }

// Derive is the function Derive with what is given. Shared links take the netmask, gateway and macs from a node that has them.
func (g Given) Derive(running []RunningNode) (Derivation, error) {
	nodes := slices.Clone(running)
	i := slices.IndexFunc(nodes, func(r RunningNode) bool { return r.Config.ControlPlane() })
	if i < 0 {
		return Derivation{}, errors.New("no control plane was read, and only its config has the cluster's secrets: specify a talosconfig whose endpoints are control planes")
	}
	for i := range nodes {
		if unknown := effective.ListUnknown(nodes[i].Config.Data()); len(unknown) > 0 {
			return Derivation{}, fmt.Errorf("this version of provision cannot read %s in the machine config of %s, so no patch could set that: keep full configs with machineConfig instead",
				strings.Join(unknown, ", "), nodes[i].Node.Name)
		}
		if err := nodes[i].prepare(); err != nil {
			return Derivation{}, fmt.Errorf("read the machine config of %s: %w", nodes[i].Node.Name, err)
		}
	}
	bundle, endpoint, err := nodes[i].clusterInputs()
	if err == nil && g.Secrets != nil {
		bundle, err = g.Secrets.InPlaceOf(bundle)
	}
	if err != nil {
		return Derivation{}, fmt.Errorf("extract the cluster's secrets from %s: %w", nodes[i].Node.Name, err)
	}
	for i := range nodes {
		nodes[i].Node.ClusterEndpoint = endpoint
	}
	d := &deriver{
		Derivation: Derivation{Nodes: nodes, Files: []DerivedFile{{Path: machineconfig.SecretsFile, Secret: true, Data: bundle}}},
		given:      g, sorter: newSorter(g),
	}
	d.dhcp = d.workersUseDHCP()
	d.hostname = d.nameNewNodes()
	if err := d.chooseContract(); err != nil {
		return Derivation{}, err
	}
	if err := d.findPatches(); err != nil {
		return Derivation{}, fmt.Errorf("%w; keep full configs with machineConfig instead", err)
	}
	return d.Derivation, d.sorter.checkNames()
}

// prepare writes the config as Talos' generator does, and takes the node's own values from it.
func (r *RunningNode) prepare() error {
	documents, err := machineconfig.DocumentsOf(r.Config.Data())
	if err != nil {
		return err
	}
	t := machineconfig.Tree(documents)
	for i, d := range t {
		var known bool
		if t[i], known = d.Normalized(); !known {
			return fmt.Errorf("this version of provision does not fully support its document %s, so no patch can express it: use a newer release, or keep full configs with machineConfig", d.Kind)
		}
	}
	role := "worker"
	if r.Config.ControlPlane() {
		role = "controlplane" // a node of the type init would bootstrap a new cluster at its next installation
	}
	t.Set(machineconfig.DocumentID{Kind: machineconfig.MainKind}, []string{"machine", "type"}, machineconfig.TextNode(role))
	r.Node = withRole(r.Node, role)
	r.Node.NetworkFrom, r.Node.InstallDisk, r.Node.InstallDiskModel, r.Node.MachineConfig = inventory.NetworkFromPatches, "", "", ""
	install := r.Config.Install()
	if m := machineconfig.MatchedPath.FindStringSubmatch(install.Match); m != nil && machineconfig.MatchOfPath(m[1]+m[2]) == install.Match {
		r.Node.InstallDisk = m[1] + m[2]
	} else if install.Selector == nil && strings.HasPrefix(install.Disk, "/dev/") {
		r.Node.InstallDisk = install.Disk
	}
	r.Config, err = t.Config()
	return err
}

func withRole(n inventory.Node, role string) inventory.Node {
	n.Labels = maps.Clone(machineconfig.Labels(n))
	n.Labels["role"] = role
	return n
}

// clusterInputs returns the secrets bundle and the endpoint in the config of a control plane.
func (r RunningNode) clusterInputs() (data []byte, endpoint string, err error) {
	provider, err := configloader.NewFromBytes(r.Config.Data())
	if err != nil {
		return nil, "", machineconfig.Redacted(err)
	}
	cluster := provider.K8sClusterConfig()
	if cluster == nil || cluster.ClusterEndpoint() == nil {
		return nil, "", errors.New("its config has no Kubernetes cluster: keep full configs with machineConfig")
	}
	if endpoint = cluster.ClusterEndpoint().String(); machineconfig.CheckEndpoint(endpoint) != nil { // such as 127.0.0.1: a patch has the real one
		endpoint = "https://" + net.JoinHostPort(r.Node.IP, "6443")
	}
	bundle, err := secrets.NewBundleFromConfig(secrets.NewClock(), provider)
	if err != nil {
		return nil, "", machineconfig.Redacted(err)
	}
	if bundle.Secrets.SecretboxEncryptionSecret != "" {
		bundle.Secrets.AESCBCEncryptionSecret = "" // a bundle has one of the two, and a patch can have the other
	}
	if bundle.Validate(config.TalosVersionCurrent) != nil { // it gets what the cluster does without, and a patch removes that
		spare, err := machineconfig.StandIn()
		if err != nil {
			return nil, "", err
		}
		bundle.Cluster.ID, bundle.Cluster.Secret = cmp.Or(bundle.Cluster.ID, spare.Cluster.ID), cmp.Or(bundle.Cluster.Secret, spare.Cluster.Secret)
		if s := bundle.Secrets; s.SecretboxEncryptionSecret+s.AESCBCEncryptionSecret == "" {
			s.SecretboxEncryptionSecret = spare.Secrets.SecretboxEncryptionSecret
		}
	}
	if data, err = yaml.Marshal(bundle); err != nil {
		return nil, "", machineconfig.Redacted(err)
	}
	_, err = machineconfig.ParseBundle("what its config has", data)
	return data, endpoint, err
}

// chooseContract takes the given contract, or else the one that leaves the fewest differences on one node of each role.
// Among equals it takes the newest. Given patches may not apply to some.
func (d *deriver) chooseContract() error {
	newest, samples := machineconfig.NewestKnown, map[string]RunningNode{}
	for _, r := range slices.Backward(d.Nodes) {
		runs, _ := machineconfig.ParseVersion(r.Node.TalosVersion)
		newest, samples[r.Node.MachineType()] = min(newest, runs[1]), r
	}
	best, fewest := d.given.VersionContract, 0
	var first error
	for minor := max(newest, oldestContract); minor >= oldestContract && d.given.VersionContract == ""; minor-- {
		contract := fmt.Sprintf("v1.%d", minor)
		count, err := d.countEdits(samples, contract)
		if first = cmp.Or(first, err); err == nil && (best == "" || count < fewest) {
			best, fewest = contract, count
		}
	}
	if best == "" {
		return first
	}
	for i := range d.Nodes {
		d.Nodes[i].Node.VersionContract = best
	}
	return nil
}

func (d *deriver) countEdits(samples map[string]RunningNode, contract string) (count int, err error) {
	for _, role := range slices.Sorted(maps.Keys(samples)) {
		r := samples[role]
		r.Node.VersionContract = contract
		generated, running, err := d.treesOf(r)
		if err != nil {
			return 0, err
		}
		count += len(editsBetween(generated, running, r.Node))
	}
	return count, nil
}

// generate returns the config that files give to a node. Their folder cannot exist, so that nothing else
// than the given patches is read.
func (d *deriver) generate(n inventory.Node, files []DerivedFile) (machineconfig.Config, error) {
	folder := filepath.Join(os.DevNull, "configs")
	n.SecretsBundle, n.ConfigPatches = filepath.Join(folder, machineconfig.SecretsFile), d.given.patchesFor(n)
	byPath := make(map[string][]byte, len(files))
	for _, f := range files {
		byPath[filepath.Join(folder, f.Path)] = f.Data
	}
	for _, layer := range machineconfig.LayersOf(n) {
		if slices.ContainsFunc(files, func(f DerivedFile) bool { return filepath.Dir(f.Path) == layer }) {
			n.ConfigPatches = append(n.ConfigPatches, filepath.Join(folder, layer))
		}
	}
	c, _, err := machineconfig.Source{Inventory: d.given.Inventory}.ReadFrom(n, byPath)
	if p, isProblem := errors.AsType[*machineconfig.Problem](err); isProblem { // no file of the inventory is at fault
		err = fmt.Errorf("generate the machine config of %s: %s", n.Name, strings.ReplaceAll(p.Finding.Message, folder+"/", ""))
	}
	return c, err
}

// patchesFor returns the given patches as the inventory is going to name them. An absolute path would count as secret.
func (g Given) patchesFor(n inventory.Node) []string {
	patches := slices.Clone(g.Patches)
	for i, path := range patches {
		if relative, err := filepath.Rel(filepath.Join(g.Inventory, filepath.Dir(n.Origin("configPatches").File)), path); err == nil {
			patches[i] = relative + path[len(strings.TrimRight(path, "/")):]
		}
	}
	return patches
}

// treesOf returns the config that the files give to a node so far, and the one that it runs.
func (d *deriver) treesOf(r RunningNode) (generated, running machineconfig.Tree, err error) {
	base, err := d.generate(r.Node, d.Files)
	if err != nil {
		return nil, nil, err
	}
	generated, errGenerated := machineconfig.DocumentsOf(base.Data())
	running, errRunning := machineconfig.DocumentsOf(r.Config.Data())
	return generated, running, errors.Join(errGenerated, errRunning)
}

func (d *deriver) check() error {
	for _, r := range d.Nodes {
		generated, err := d.generate(r.Node, d.Files)
		if err != nil {
			return err
		}
		if err := r.Matches(generated); err != nil {
			return err
		}
	}
	return nil
}

// Matches returns an error with the keys in which a config differs from the one that the node runs.
func (r RunningNode) Matches(c machineconfig.Config) error {
	drift, err := compare.Configs(r.Config, c)
	if err != nil || len(drift.Keys) == 0 {
		return err
	}
	return fmt.Errorf("the files would give %s a machine config that differs from the running one: %v", r.Node.Name, drift.Keys)
}
