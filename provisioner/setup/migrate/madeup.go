package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// A made-up node stands for one that the operator may add later. It is a real node with another name, role, label or
// directory. Its config is compared like the others, so that the files keep their meaning for it too.

// madeUpName has no patches of its own.
const madeUpName = "made-up-node"

func (n *node) isMadeUp() bool { return n.standsFor != "" }

func (c *cluster) realNodes() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), (*node).isMadeUp)
}

// label names a node in a message.
func (n *node) label() string { return cmp.Or(n.standsFor, n.Name) }

func makeUp(like inventory.Node, standsFor string) *node {
	like.Name = madeUpName
	like.Labels = maps.Clone(like.Labels)
	return &node{Node: like, standsFor: standsFor}
}

// references returns the patches that the inventory names for a node. A made-up one lacks the extra ones of its model's file.
func (n *node) references() []inventory.Reference {
	return slices.DeleteFunc(n.Patches(), func(r inventory.Reference) bool {
		return n.isMadeUp() && r.Origin.File == n.File && r.Field != "configPatches"
	})
}

// addMadeUpNodes adds a node for each role and combination of layers, and one for each layer that no node reads.
func (c *cluster) addMadeUpNodes() {
	existing := slices.Clone(c.nodes)
	slices.SortStableFunc(existing, func(a, b *node) int { // as a control plane, a node of an unknown role loses no setting
		return cmp.Compare(a.MachineType(), b.MachineType())
	})
	tried := map[string]bool{}
	for _, n := range existing {
		c.admit(makeUp(n.Node, "a new "+n.MachineType()), tried)
	}
	if last := existing[len(existing)-1]; !last.isWorker() {
		worker, unproven := makeUp(last.Node, "a new worker"), maps.Clone(c.unproven)
		worker.Labels["role"] = "worker"
		c.admit(worker, tried)
		if !last.hasLayersByRole() { // its patches may be for control planes only
			c.unproven = unproven
		}
	}
	for _, n := range c.makeUpForEmptyDirectories(existing[len(existing)-1]) {
		c.admit(n, tried)
	}
	for _, like := range slices.Clone(c.nodes[len(existing):]) {
		for _, n := range c.makeUpForUnreadLayers(like) {
			c.admit(n, tried)
		}
	}
}

func (n *node) hasLayersByRole() bool {
	return slices.ContainsFunc(n.Patches(), func(r inventory.Reference) bool { return strings.Contains(strings.ToLower(r.Written), ".role") })
}

// admit adds a made-up node, unless one with the same layers was tried. If its config cannot be rendered, for example for a
// value that only its own file would have, its patches are noted as unproven.
func (c *cluster) admit(n *node, tried map[string]bool) {
	layers := make([]string, 0, len(n.references()))
	var files []machineconfig.Location
	for _, r := range n.references() {
		layer, _ := c.source.Locate(n.Node, r) // rendering reports the errors
		found, _ := c.source.Expand(n.Node, r)
		layers, files = append(layers, identify(layer)), append(files, found...)
	}
	key := n.MachineType() + strings.Join(layers, "\n")
	if tried[key] {
		return
	}
	tried[key] = true
	err := errors.New("a command would have to run for it")
	if !slices.ContainsFunc(n.Patches(), func(r inventory.Reference) bool {
		return secret.IsCommand(r.Written) && strings.Contains(r.Written, "{{")
	}) {
		err = c.readNode(n)
	}
	if err == nil {
		c.nodes = append(c.nodes, n)
		return
	}
	for _, l := range files {
		if _, errFile := os.Stat(l.Path); errFile == nil && l.Command == nil {
			c.unproven[l.Path] = fmt.Sprintf("the config of %s cannot be rendered: %s", n.label(), messageOf(n, err))
		}
	}
}

// makeUpForUnreadLayers returns a node for each name or label value that has patches and no node.
func (c *cluster) makeUpForUnreadLayers(like *node) (found []*node) {
	setters := []func(*node, string){func(n *node, value string) { n.Name = value }}
	for _, key := range slices.Sorted(maps.Keys(like.Labels)) {
		if key != "role" {
			setters = append(setters, func(n *node, value string) { n.Labels[key] = value })
		}
	}
	for _, set := range setters {
		wildcard := makeUp(like.Node, like.standsFor)
		set(wildcard, wildcardValue)
		for _, r := range like.references() {
			layers := c.findUnreadLayers(wildcard, r)
			for _, value := range slices.Sorted(maps.Keys(layers)) {
				n := makeUp(like.Node, "a node that reads "+shown(layers[value]))
				set(n, value)
				found = append(found, n)
			}
		}
	}
	return found
}

const wildcardValue = "any-value-here"

// findUnreadLayers returns the unread paths that a reference gives for other values in place of wildcardValue, by those values.
func (c *cluster) findUnreadLayers(wildcard *node, r inventory.Reference) map[string]string {
	l, err := c.source.Locate(wildcard.Node, r)
	if err != nil || l.Command != nil || !strings.Contains(l.Path, wildcardValue) {
		return nil
	}
	paths, _ := filepath.Glob(strings.ReplaceAll(l.Path, wildcardValue, "*")) // a bad pattern has no layers
	pattern := regexp.MustCompile(strings.NewReplacer(wildcardValue, "([^/.][^/]*)", `\*`, "[^/]*").Replace(regexp.QuoteMeta(l.Path)) + "$")
	layers := map[string]string{}
	for _, path := range paths {
		if c.strangers[identify(machineconfig.Location{Path: path})] != "" { // the unread ones may belong to that cluster too
			return nil
		}
		if m := pattern.FindStringSubmatch(path); m != nil && !c.isRead(path) {
			layers[m[1]] = path
		}
	}
	return layers
}

// isRead reports whether a node reads a file, or one below a directory.
func (c *cluster) isRead(path string) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.patches, func(p machineconfig.Patch) bool { return strings.HasPrefix(p.Location.Path+"/", path+"/") })
	})
}

// makeUpForEmptyDirectories returns a node for each directory of the cluster's inventory that has defaults and no node.
func (c *cluster) makeUpForEmptyDirectories(like *node) (found []*node) {
	text, err := input.Inventory.ReadBytes(filepath.Join(c.Inventory, like.File))
	if err != nil {
		return nil
	}
	var copies []discovery.Change
	top, _, _ := strings.Cut(like.File, "/")
	_ = fs.WalkDir(os.DirFS(c.Inventory), top, func(file string, _ fs.DirEntry, _ error) error { // the inventory was loaded from it
		folder := path.Dir(file) + "/"
		hasNodes := slices.ContainsFunc(c.Nodes, func(n inventory.Node) bool { return strings.HasPrefix(n.File, folder) })
		if strings.HasPrefix(path.Base(file), "_defaults.") && !hasNodes {
			copies = append(copies, discovery.Change{File: folder + madeUpName + ".yaml", After: text})
		}
		return nil
	})
	for _, added := range copies {
		tree, _, err := discovery.Load(c.Inventory, []discovery.Change{added}) // its findings are about the copied identifiers
		if err != nil {
			continue
		}
		for _, n := range tree.Nodes {
			if n.File == added.File && n.Cluster == c.Cluster && n.GeneratesConfig() {
				found = append(found, makeUp(n, "a new node in "+path.Dir(n.File)))
			}
		}
	}
	return found
}

// describeUnproven returns a note for each patch that only a node would read whose config cannot be rendered.
func (c *cluster) describeUnproven() (notes []string) {
	for _, path := range slices.Sorted(maps.Keys(c.unproven)) {
		if !c.isRead(path) {
			notes = append(notes, fmt.Sprintf("%s was not migrated. No node reads it, and %s. When you add such a node, validation prints the documents for it.", shown(path), c.unproven[path]))
		}
	}
	return notes
}
