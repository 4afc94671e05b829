package migrate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"golang.org/x/sync/errgroup"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// cluster is what a migration starts from.
type cluster struct {
	Options
	source machineconfig.Source
	top    string // of the repository
	// contract is the version contract that the nodes get.
	contract string
	// nodes end with the made-up ones.
	nodes []*node
	files []*file
	// strangers has a node of another cluster for each file and folder that one reads.
	strangers map[string]string
	readers   map[string][]*node // of each folder
	// unproven has the patches of the made-up nodes that cannot be rendered, each with the reason.
	unproven map[string]string
	// generator has what the generator changes, by role, contract and legacySections.
	generator map[string]generatorDiff
}

// node is a node of the cluster before the migration.
type node struct {
	inventory.Node
	patches []machineconfig.Patch
	slots   []*slot
	config  machineconfig.Config
	form    canonical.Form
	pasted  bool       // a patch has documents for the new contract already
	legacy  *yaml.Node // the v1alpha1 document of the config
	// findings and rejected are what validation reports already.
	findings inventory.Findings
	rejected []string
	// standsFor describes a made-up node.
	standsFor string
}

func (n *node) isWorker() bool { return n.MachineType() == "worker" }

// slot is an entry of a node's list of patches.
type slot struct {
	reference inventory.Reference
	// folder is set if it is one to which the migration may add files.
	folder string
	// anyRole means that a future worker would read it too.
	anyRole bool
	// added means that the inventory does not have it yet.
	added bool
	files []*file
}

// file is a patch, or the output of a command.
type file struct {
	machineconfig.Patch
	stored  []byte
	level   protection.Level
	readers []*node
	// fixed says why it cannot be rewritten.
	fixed string
}

func (f *file) path() string { return f.Location.Path }

func readCluster(ctx context.Context, o Options) (*cluster, error) {
	c := &cluster{Options: o, source: machineconfig.Source{Inventory: o.Inventory}, strangers: map[string]string{}, unproven: map[string]string{}, readers: map[string][]*node{}, generator: map[string]generatorDiff{}}
	if c.top = checkout.Top(o.Inventory); c.top == "" {
		c.top = filepath.Dir(checkout.Resolved(o.Inventory))
	}
	for _, n := range o.Nodes {
		switch {
		case n.Cluster != o.Cluster:
			c.noteStranger(n)
		case n.GeneratesConfig() || n.MachineConfig != "":
			c.nodes = append(c.nodes, &node{Node: n})
		}
	}
	if err := c.checkNodes(); err != nil {
		return nil, err
	}
	c.contract = c.chooseContract()
	err := c.forEach(ctx, c.nodes, func(_ int, n *node) error { return c.readNode(n) })
	if err != nil {
		return nil, err
	}
	c.addMadeUpNodes()
	return c, c.findSlots(ctx)
}

func (c *cluster) forEach(ctx context.Context, nodes []*node, do func(int, *node) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for i, n := range nodes {
		workers.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if c.Progress != nil {
				defer c.Progress()
			}
			return do(i, n)
		})
	}
	return workers.Wait()
}

// namesOf names a made-up node only if no real one applies.
func namesOf(nodes []*node, applies func(*node) bool) string {
	var names []string
	for _, n := range nodes {
		switch {
		case !applies(n):
		case !n.isMadeUp():
			names = append(names, n.Name)
		case len(names) == 0:
			return n.label()
		}
	}
	return wording.FoldNames(names)
}

func (c *cluster) checkNodes() error {
	whole := namesOf(c.nodes, func(n *node) bool { return !n.GeneratesConfig() })
	old := namesOf(c.nodes, func(n *node) bool {
		runs, err := config.ParseContractFromVersion(n.TalosVersion)
		return err != nil || !runs.MultidocKubernetesConfigSupported()
	})
	switch {
	case len(c.nodes) == 0:
		return refuse("no node of %s has a machine config: import the running cluster with\n  %s", c.Cluster, c.adoptCommand())
	case whole != "":
		return refuse("machineConfig gives %s a complete config, which has no version contract. "+
			"Turn the running configs into patches first:\n  %s", whole, c.adoptCommand())
	case old != "":
		return refuse("the documents need Talos 1.14, and the talosVersion of %s is older. Raise it in the inventory, one minor version at a time, and upgrade first:\n  %s",
			old, advice.Upgrade.Of(c.Cluster).String())
	}
	return nil
}

func (c *cluster) adoptCommand() string {
	talosconfig := "talosconfig"
	for _, n := range c.nodes {
		if path, found, _ := c.source.Talosconfig(n.Node); found {
			talosconfig = shown(path)
		}
	}
	return wording.Command("provision", "cluster", "adopt", "--cluster", c.Cluster, "--talosconfig", talosconfig)
}

func (c *cluster) readNode(n *node) error {
	all, err := c.source.Patches(n.Node)
	if err != nil {
		return err
	}
	references := n.references()
	n.patches = slices.DeleteFunc(all, func(p machineconfig.Patch) bool { return !slices.Contains(references, p.Reference) })
	config, findings, err := c.source.PreviewPatches(n.Node, n.patches)
	if err == nil && isRejected(findings) && patches.FormOf(n.VersionContract) == patches.Legacy {
		config, findings, err = c.source.PreviewPatches(n.Node, beforePasting(config, n.patches))
		n.pasted = !n.isMadeUp()
	}
	if err != nil {
		return err
	}
	for _, f := range findings {
		if f.Severity == inventory.Error && f.Rule == inventory.RuleConfigTalos && !n.isMadeUp() {
			return refuse("the config is invalid already: %s; see\n  provision inventory validate", f.Message)
		}
	}
	if n.form, err = canonical.Of(config.Data(), canonical.Hardware{}); err != nil {
		return fmt.Errorf("read the machine config of %s: %w", n.ID(), err)
	}
	n.config, n.findings, n.rejected = config, findings, findRejectedKinds(config, n.TalosVersion)
	n.legacy = cmp.Or(legacyRoots(config.Data())...)
	return nil
}

func isRejected(findings inventory.Findings) bool {
	return slices.ContainsFunc(findings, func(f inventory.Finding) bool {
		return f.Severity == inventory.Error && f.Rule == inventory.RuleConfigTalos
	})
}

func identify(l machineconfig.Location) string {
	return strings.Join(append([]string{checkout.Resolved(l.Path)}, l.Command...), "\x00")
}

// noteStranger notes what a node of another cluster reads. What cannot be listed is an error of that cluster.
func (c *cluster) noteStranger(n inventory.Node) {
	for _, r := range n.Patches() {
		locations, _ := c.source.Expand(n, r)
		if l, err := c.source.Locate(n, r); err == nil && l.Command == nil {
			if strings.ContainsAny(filepath.Base(l.Path), "*?[") {
				l.Path = filepath.Dir(l.Path)
			}
			locations = append(locations, l)
		}
		for _, l := range locations {
			c.strangers[identify(l)] = n.ID()
		}
	}
}

func (c *cluster) findSlots(ctx context.Context) error {
	known := map[string]*file{}
	for _, n := range c.nodes {
		byRole := n.hasLayersByRole()
		for _, r := range n.references() {
			s := &slot{reference: r, folder: c.ownFolder(n, r), anyRole: byRole && !strings.Contains(r.Written, "{{")}
			for _, p := range n.patches {
				id := identify(p.Location)
				if p.Reference != r {
					continue
				}
				if known[id] == nil {
					known[id] = c.newFile(ctx, p)
					c.files = append(c.files, known[id])
				}
				s.files, known[id].readers = append(s.files, known[id]), append(known[id].readers, n)
			}
			n.slots, c.readers[s.folder] = append(n.slots, s), append(c.readers[s.folder], n)
		}
	}
	return c.ensureFolders()
}

// ownFolder returns the folder that a reference names, if it is in the repository and no other cluster reads it.
func (c *cluster) ownFolder(n *node, r inventory.Reference) string {
	l, err := c.source.Locate(n.Node, r)
	if err != nil || l.Command != nil || filepath.IsAbs(r.Written) || !c.contains(l.Path) || c.strangers[identify(l)] != "" {
		return ""
	}
	if strings.Contains(l.Path, madeUpName) {
		return ""
	}
	if info, err := os.Stat(l.Path); err == nil && info.IsDir() || err != nil && strings.HasSuffix(r.Written, "/") {
		return l.Path
	}
	return ""
}

func (c *cluster) contains(path string) bool {
	below, err := filepath.Rel(c.top, checkout.Resolved(path))
	return err == nil && filepath.IsLocal(below)
}

func (c *cluster) newFile(ctx context.Context, p machineconfig.Patch) *file {
	f := &file{Patch: p}
	if p.Location.Command != nil {
		f.fixed = "a command prints it"
		return f
	}
	f.Protected = f.Protected || c.source.OutsideGit(f.path()) && !c.source.OutsideGit(c.Inventory)
	var err error
	switch f.stored, err = input.Config.ReadBytes(f.path()); {
	case err != nil:
		f.fixed = "it is not on this host"
	case filepath.IsAbs(p.Reference.Written) || !c.contains(f.path()):
		f.fixed = "it is outside the repository"
	case c.strangers[identify(p.Location)] != "":
		f.fixed = c.strangers[identify(p.Location)] + " reads it too"
	case input.Encrypted(f.stored) && input.SopsFormat(f.stored) != "yaml":
		f.fixed = "sops has not encrypted it as YAML"
	}
	f.level = protection.Of(ctx, f.path(), f.stored)
	f.Protected = f.Protected || f.level == protection.Filter
	if f.Protected && f.level == protection.Tracked && protection.FilterOf(ctx, f.path()) != "" { // its filter hides nothing
		f.Protected = false
	}
	return f
}

// shown returns a path from the working directory, if it is below that.
func shown(path string) string {
	if dir, err := os.Getwd(); err == nil && filepath.IsAbs(path) {
		if below, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(below) {
			return below
		}
	}
	return path
}
