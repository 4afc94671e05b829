package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// RunningNode is a node with the config that it runs.
type RunningNode struct {
	Node   inventory.Node
	Config Config
}

// DerivedFile is a secrets bundle or a patch.
type DerivedFile struct {
	// Path is relative to the folder of the cluster's configs.
	Path   string
	Secret bool
	Data   []byte `json:"-"`
}

// Derivation has the inputs from which the configs of a running cluster are generated again.
type Derivation struct {
	// Nodes have their role, install disk, endpoint and version contract, and the config that the files
	// give them. That is the running one, except that the type init becomes controlplane.
	Nodes []RunningNode
	// Files begin with the bundle. The patches are in the folders of PatchFolders.
	Files []DerivedFile
}

// oldestContract is the first version of Talos whose defaults are tried.
const oldestContract = 2

// Derive finds the secrets, the version contract and the patches that generate the configs of running
// nodes. Each node needs its name, cluster, ip and versions. The result was tried on each node.
func Derive(running []RunningNode) (Derivation, error) {
	nodes := slices.Clone(running)
	i := slices.IndexFunc(nodes, func(r RunningNode) bool { return r.Config.ControlPlane() })
	if i < 0 {
		return Derivation{}, errors.New("no control plane was read, and only its config has the cluster's secrets: give a talosconfig whose endpoints are control planes")
	}
	for i := range nodes {
		if err := nodes[i].prepare(); err != nil {
			return Derivation{}, fmt.Errorf("read the machine config of %s: %w", nodes[i].Node.Name, err)
		}
	}
	bundle, endpoint, err := nodes[i].clusterInputs()
	if err != nil {
		return Derivation{}, fmt.Errorf("take the cluster's secrets from %s: %w", nodes[i].Node.Name, err)
	}
	for i := range nodes {
		nodes[i].Node.ClusterEndpoint = endpoint
	}
	d := Derivation{Nodes: nodes, Files: []DerivedFile{{SecretsFile, true, bundle}}}
	if err := d.chooseContract(); err != nil {
		return Derivation{}, err
	}
	edits := make([][]edit, len(nodes))
	for i, r := range nodes {
		if edits[i], err = d.editsOf(r); err != nil {
			return Derivation{}, err
		}
	}
	// Talos merges some values in ways that depend on what an earlier patch has set. Patches that
	// no two nodes share avoid that.
	for _, share := range []bool{true, false} {
		patches, errPatches := patchFiles(nodes, edits, share)
		d.Files = append(d.Files[:1], patches...)
		if err = cmp.Or(errPatches, d.check()); err == nil {
			return d, nil
		}
	}
	return Derivation{}, err
}

var matchedPath = regexp.MustCompile(`^(?:disk\.dev_path == "(/dev/[^"]+)"|"(/dev/disk/[^"]+)" in disk\.symlinks)$`)

// prepare writes the config as Talos' generator does, and takes the node's own values from it.
func (r *RunningNode) prepare() error {
	documents, err := documentsOf(r.Config.Data())
	if err != nil {
		return err
	}
	t := tree(documents)
	for i, d := range t {
		var known bool
		if t[i], known = d.normalized(); !known {
			return fmt.Errorf("this program does not know all of its document %s, so no patch can carry it: take a newer release, or keep whole configs with machineConfig", d.kind)
		}
	}
	role := "worker"
	if r.Config.ControlPlane() {
		role = "controlplane" // a node of the type init would bootstrap a new cluster at its next installation
	}
	t.set(documentID{kind: mainKind}, []string{"machine", "type"}, textNode(role))
	r.Node.Labels, r.Node.NetworkFrom = map[string]string{"role": role}, inventory.NetworkFromPatches
	install := r.Config.Install()
	if m := matchedPath.FindStringSubmatch(install.Match); m != nil && matchOfPath(m[1]+m[2]) == install.Match {
		r.Node.InstallDisk = m[1] + m[2]
	} else if install.Selector == nil && strings.HasPrefix(install.Disk, "/dev/") {
		r.Node.InstallDisk = install.Disk
	}
	r.Config, err = t.config()
	return err
}

// clusterInputs returns the secrets bundle and the endpoint in the config of a control plane.
func (r RunningNode) clusterInputs() (data []byte, endpoint string, err error) {
	provider, err := configloader.NewFromBytes(r.Config.Data())
	if err != nil {
		return nil, "", redacted(err)
	}
	cluster := provider.K8sClusterConfig()
	if cluster == nil || cluster.ClusterEndpoint() == nil {
		return nil, "", errors.New("its config has no Kubernetes cluster: keep whole configs with machineConfig")
	}
	if endpoint = cluster.ClusterEndpoint().String(); checkEndpoint(endpoint) != nil { // such as 127.0.0.1: a patch has the real one
		endpoint = "https://" + net.JoinHostPort(r.Node.IP, "6443")
	}
	bundle, err := secrets.NewBundleFromConfig(secrets.NewClock(), provider)
	if err != nil {
		return nil, "", redacted(err)
	}
	if bundle.Secrets.SecretboxEncryptionSecret != "" {
		bundle.Secrets.AESCBCEncryptionSecret = "" // a bundle has one of the two, and a patch can have the other
	}
	if bundle.Validate(config.TalosVersionCurrent) != nil { // it gets what the cluster does without, and a patch removes that
		spare, err := standIn()
		if err != nil {
			return nil, "", err
		}
		bundle.Cluster.ID, bundle.Cluster.Secret = cmp.Or(bundle.Cluster.ID, spare.Cluster.ID), cmp.Or(bundle.Cluster.Secret, spare.Cluster.Secret)
		if s := bundle.Secrets; s.SecretboxEncryptionSecret+s.AESCBCEncryptionSecret == "" {
			s.SecretboxEncryptionSecret = spare.Secrets.SecretboxEncryptionSecret
		}
	}
	if data, err = yaml.Marshal(bundle); err != nil {
		return nil, "", redacted(err)
	}
	_, err = parseBundle("what its config has", data)
	return data, endpoint, err
}

// chooseContract takes the contract that leaves the fewest differences on one node of each role. Among
// equals it takes the newest.
func (d *Derivation) chooseContract() error {
	newest, samples := newestKnown, map[string]RunningNode{}
	for _, r := range slices.Backward(d.Nodes) {
		runs, _ := parseVersion(r.Node.TalosVersion)
		newest, samples[r.Node.MachineType()] = min(newest, runs[1]), r
	}
	best, fewest := "", 0
	for minor := max(newest, oldestContract); minor >= oldestContract; minor-- {
		contract, count := fmt.Sprintf("v1.%d", minor), 0
		for _, r := range samples {
			r.Node.VersionContract = contract
			edits, err := d.editsOf(r)
			if err != nil {
				return err
			}
			count += len(edits)
		}
		if best == "" || count < fewest {
			best, fewest = contract, count
		}
	}
	for i := range d.Nodes {
		d.Nodes[i].Node.VersionContract = best
	}
	return nil
}

// generate returns the config that files give to a node. Their folder cannot exist, so that nothing else
// is read.
func (d *Derivation) generate(n inventory.Node, files []DerivedFile) (Config, error) {
	folder := filepath.Join(os.DevNull, "configs")
	n.SecretsBundle, n.ConfigPatches = filepath.Join(folder, SecretsFile), nil
	byPath := make(map[string][]byte, len(files))
	for _, f := range files {
		byPath[filepath.Join(folder, f.Path)] = f.Data
	}
	for _, layer := range layersOf(n) {
		if slices.ContainsFunc(files, func(f DerivedFile) bool { return filepath.Dir(f.Path) == layer }) {
			n.ConfigPatches = append(n.ConfigPatches, filepath.Join(folder, layer))
		}
	}
	c, _, err := Source{}.readFrom(n, byPath)
	if p, isProblem := errors.AsType[*Problem](err); isProblem { // no file of the inventory is at fault
		err = fmt.Errorf("generate the machine config of %s: %s", n.Name, strings.ReplaceAll(p.Finding.Message, folder+"/", ""))
	}
	return c, err
}

func (d *Derivation) editsOf(r RunningNode) ([]edit, error) {
	base, err := d.generate(r.Node, d.Files[:1])
	if err != nil {
		return nil, err
	}
	from, errFrom := documentsOf(base.Data())
	to, errTo := documentsOf(r.Config.Data())
	if err := errors.Join(errFrom, errTo); err != nil {
		return nil, err
	}
	return editsBetween(from, to, r.Node), nil
}

func (d *Derivation) check() error {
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
func (r RunningNode) Matches(c Config) error {
	drift, err := Compare(r.Config, c)
	if err != nil || len(drift.Keys) == 0 {
		return err
	}
	return fmt.Errorf("the files would give %s another machine config than it runs: %v", r.Node.Name, drift.Keys)
}
