package adopt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// Options say where the files of a cluster go.
type Options struct {
	Name string
	// Inventory and Configs are folders, which need not exist.
	Inventory, Configs string
	// Registry is where installers come from.
	Registry string
	// Secrets is the file of the cluster's bundle, and Patches are its files and folders of patches. They stay where they are.
	Secrets string
	Patches []string
	// VersionContract is chosen if it is empty.
	VersionContract string
	// Secret and Plain name keys of machine configs.
	Secret, Plain []string
	// BMCs are the answers of a scan, and BMCFields the settings that a node needs for its BMC.
	BMCs      []discovery.Sighting
	BMCFields []discovery.Field
}

// Plan has all files of an adoption. They were tried, and give each node the config that it runs.
type Plan struct {
	Cluster         string `json:"cluster"`
	Endpoint        string `json:"endpoint"`
	VersionContract string `json:"versionContract"`
	Nodes           []Node `json:"nodes"`
	Files           []File `json:"files"`
	// Overrides are the values of the operator's patches that the new ones undo, because the nodes do not run them.
	Overrides []Override `json:"overrides,omitempty"`
	// Notes are sentences about what a person should know or do.
	Notes []string `json:"notes,omitempty"`
	// RecoveryCopy is the directory with a copy of the secrets, outside of the working tree. Write sets it.
	RecoveryCopy string `json:"recoveryCopy,omitempty"`
	// Findings are those of validation. They are also set if the plan is refused because of them.
	Findings inventory.Findings `json:"-"`
	// Adopted are the nodes for the state.
	Adopted []cluster.Adopted `json:"-"`

	options Options
	changes []discovery.Change
	keys    *rotation.Bundle
}

// Node is a member as the inventory is going to have it.
type Node struct {
	Name              string `json:"node"`
	Role              string `json:"role"`
	IP                string `json:"ip"`
	TalosVersion      string `json:"talosVersion"`
	KubernetesVersion string `json:"kubernetesVersion"`
	SchematicID       string `json:"schematicID,omitempty"`
	BMC               string `json:"bmc,omitempty"`
}

// Override is a value of the operator's that some nodes do not get.
type Override struct {
	derive.Override
	Nodes []string `json:"nodes"`
}

// File is a file to write.
type File struct {
	Path string `json:"path"`
	// Protection is set for a file with secrets.
	Protection protection.Level `json:"protection,omitempty"`
	// Recipients can decrypt a file of sops.
	Recipients []string `json:"recipients,omitempty"`
	// Review are the keys of a plain patch that have URLs, domains or free text.
	Review []string `json:"review,omitempty"`
	data   []byte   // nil for a file of the inventory
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// Plan makes the files in memory. The result is never nil.
func (c *Cluster) Plan(ctx context.Context, o Options) (*Plan, error) {
	p := &Plan{Cluster: o.Name, Notes: slices.Clone(c.notes), options: o}
	given, err := o.given()
	if err = cmp.Or(checkUnused(o), err); err != nil {
		return p, err
	}
	for _, m := range c.members {
		p.noteOddities(m)
	}
	e := &editor{Plan: p, fields: map[string][]discovery.Field{}}
	running, err := e.prepare(c.members)
	if err != nil {
		return p, err
	}
	derived, err := given.Derive(running)
	if err != nil {
		return p, refuse("%w", err)
	}
	p.Endpoint, p.VersionContract = derived.Nodes[0].Node.ClusterEndpoint, derived.Nodes[0].Node.VersionContract
	if o.Secrets != "" {
		p.keys, derived.Files = given.Secrets.Keys(), derived.Files[1:]
	} else if p.keys, err = rotation.Parse(derived.Files[0].Data); err != nil {
		return p, err
	}
	if err := p.protect(ctx, derived.Files); err != nil {
		return p, err
	}
	nodes, err := e.describe(derived)
	if err != nil {
		return p, err
	}
	if err := p.try(nodes, derived.Nodes); err != nil {
		return p, err
	}
	for i, n := range nodes {
		p.Adopted = append(p.Adopted, cluster.Adopted{Node: n, Running: c.members[i].Running})
	}
	for _, change := range p.changes {
		p.Files = append(p.Files, File{Path: filepath.Join(o.Inventory, change.File)})
	}
	if err := p.fileSet().Check(ctx); err != nil {
		return p, refuse("%w", err)
	}
	return p, nil
}

func (p *Plan) noteOddities(m *member) {
	if m.pending {
		p.note("%s has a different config staged for its next boot. The files describe the running one.", m.Hostname)
	}
	if m.config.MachineType() == "init" {
		p.note("%s has the machine type init, with which an installation would bootstrap a new cluster. The files install it as a controlplane, and keep its running type.", m.Hostname)
	}
	if m.Facts.NodeID != "" {
		p.note("%s has no serial, UUID or physical MAC, so its Talos node ID identifies it. It is never installed or booted from the network.", m.Hostname)
	}
	if m.Schematic == "" && !m.Container {
		p.note("%s runs an image that is not from an Image Factory. A custom installer stays in its patches, for reinstallations. Give it a schematic with its extensions before you upgrade it.", m.Hostname)
	}
}

// try generates each node's config from the files as they are going to be, encrypted or not.
func (p *Plan) try(nodes []inventory.Node, running []derive.RunningNode) error {
	dir, err := filepath.Abs(p.options.Inventory)
	if err != nil {
		return err
	}
	files := make(map[string][]byte, len(p.Files))
	for _, f := range p.Files {
		path, err := filepath.Abs(f.Path)
		if err != nil {
			return err
		}
		files[path] = f.data
	}
	paths, listed := slices.Collect(maps.Keys(files)), map[derive.Override]int{}
	for i, n := range nodes {
		config, findings, err := machineconfig.Source{Inventory: dir, Registry: p.options.Registry}.Preview(n, files)
		if err == nil {
			err = running[i].Matches(config)
		}
		if err != nil {
			return refuse("%w", err)
		}
		p.Findings = append(p.Findings, findings...)
		for _, o := range derive.OverriddenBy(config, n, paths) {
			if _, known := listed[o]; !known {
				listed[o], p.Overrides = len(p.Overrides), append(p.Overrides, Override{Override: o})
			}
			p.Overrides[listed[o]].Nodes = append(p.Overrides[listed[o]].Nodes, n.Name)
		}
		w, _ := n.Network() // the inventory has no errors
		p.Nodes = append(p.Nodes, Node{n.Name, n.MachineType(), w.Address.String(), n.TalosVersion, n.KubernetesVersion, n.SchematicID, n.BMC.Address})
	}
	if p.Findings.HasErrors() {
		return refuse("the running configs have the errors above, which would prevent reinstalling the nodes: fix them with talosctl")
	}
	return nil
}
