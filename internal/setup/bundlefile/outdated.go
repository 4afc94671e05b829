package bundlefile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/config/rotation"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Outdated has the files of a cluster that are missing, or that are back at a stage which a rotation by this user has replaced.
type Outdated struct {
	Cluster string
	Files   []Recoverable
	// Replaced means that the first file is a bundle with keys from before a rotation.
	Replaced bool
	// Origin is the inventory that the copies were made for, if that is known and another one.
	Origin string
}

// Recoverable is a file with its recovery copy.
type Recoverable struct{ Path, Copy string }

// RestoreCommand returns the command line that puts the recovery copies in the place of the files.
func (o Outdated) RestoreCommand() string {
	var steps []string

	for _, f := range o.Files {
		dir := filepath.Dir(f.Path)
		if create := wording.Command("mkdir", "-p", dir); isMissing(dir) && !slices.Contains(steps, create) {
			steps = append(steps, create)
		}

		steps = append(steps, wording.Command("cp", f.Copy, f.Path))
	}

	return strings.Join(steps, " && ")
}

func isMissing(path string) bool {
	_, err := os.Stat(path)

	return errors.Is(err, fs.ErrNotExist)
}

// FindOutdated compares the secrets of an inventory with their recovery copies.
func FindOutdated(folder string, nodes []inventory.Node) (found []Outdated) {
	for _, p := range findPairs(folder, nodes) {
		o := Outdated{Cluster: p.node.Cluster, Replaced: p.keys != nil && p.hasReplaced(p.keys)}

		if o.Replaced || p.hasBundle() && isMissing(p.bundle) {
			o.Files = append(o.Files, Recoverable{p.bundle, p.path(p.Latest)})
		}

		o.Files = append(o.Files, p.missingOthers(nodes)...)

		if p.Inventory != checkout.Resolved(folder) {
			o.Origin = p.Inventory
		}

		if len(o.Files) > 0 {
			found = append(found, o)
		}
	}

	return found
}

// LacksBundle reports whether an inventory has lost a bundle that has a copy. Unlike FindOutdated, it needs no nodes.
func LacksBundle(folder string) bool {
	return slices.ContainsFunc(listCopies(), func(c *copies) bool {
		return c.Inventory == checkout.Resolved(folder) && c.Bundle != "" && isMissing(c.Bundle)
	})
}

// missingOthers leaves out the files that the inventory no longer needs, because they were deleted on purpose.
func (p pair) missingOthers(nodes []inventory.Node) []Recoverable {
	var missing, bundles []Recoverable

	for _, name := range p.Others {
		f := Recoverable{filepath.Join(checkout.Resolved(p.source.Inventory), name), p.path(copyOf(name))}
		needs := func(n inventory.Node) bool { return n.Cluster == p.node.Cluster && p.needs(n, f.Path) }

		switch {
		case !isMissing(f.Path) || isMissing(f.Copy):
		case slices.ContainsFunc(nodes, needs):
			missing = append(missing, f)
		case p.bundle == "" && filepath.Base(name) == machineconfig.SecretsFile:
			bundles = append(bundles, f)
		}
	}

	if len(missing) == 0 {
		return nil
	}

	// Whole configs do not name the bundle from which they are generated.
	return append(missing, bundles...)
}

func (p pair) needs(n inventory.Node, path string) bool {
	for _, r := range append(n.Patches(),
		inventory.Reference{Field: "machineConfig", Written: n.MachineConfig, Origin: n.Origin("machineConfig")},
		inventory.Reference{Field: "talosconfig", Written: n.Talosconfig, Origin: n.Origin("talosconfig")},
	) {
		if r.Written == "" {
			continue
		}

		files, _ := p.source.Expand(n, r) // whoever needs the files reports that
		if slices.ContainsFunc(files, func(l machineconfig.Location) bool { return checkout.Resolved(l.Path) == path }) {
			return true
		}
	}

	return false
}

// pair is a cluster of an inventory with its copies.
type pair struct {
	*copies

	source machineconfig.Source
	node   inventory.Node
	// bundle is the path that the inventory names, or "".
	bundle string
	// stored is the content of that file. keys is only set if it differs from its copy, to spare a decryption.
	stored []byte
	keys   *rotation.Bundle
}

func (p pair) hasBundle() bool {
	return p.bundle != "" && p.Latest != "" && !isMissing(p.path(p.Latest))
}

func findPairs(folder string, nodes []inventory.Node) (pairs []pair) {
	all := listCopies()
	if len(all) == 0 {
		return nil
	}

	seen := map[string]bool{}

	for _, n := range nodes {
		if seen[n.Cluster] || n.SecretsBundle == "" && n.MachineConfig == "" {
			continue
		}

		seen[n.Cluster] = true

		if p, found := pairWith(all, machineconfig.Source{Inventory: folder}, n); found {
			pairs = append(pairs, p)
		}
	}

	return pairs
}

// listCopies returns the newest first, because a cluster that was created again has the path and the name of the old one.
func listCopies() (all []*copies) {
	root := copiesRoot()
	if !filepath.IsAbs(root) {
		return nil
	}

	written := map[*copies]time.Time{}
	dirs, _ := fs.Glob(os.DirFS(root), "*/*") // the pattern is valid

	for _, name := range dirs {
		c := &copies{dir: filepath.Join(root, name)}
		if info, err := os.Stat(c.path(indexFile)); err == nil {
			c.index, written[c] = readIndex(c.dir), info.ModTime()
			all = append(all, c)
		}
	}

	slices.SortStableFunc(all, func(a, b *copies) int { return written[b].Compare(written[a]) })

	return all
}

// pairWith chooses the copies of a node's cluster: by the keys if its bundle is there, and else by where they came from.
func pairWith(all []*copies, source machineconfig.Source, n inventory.Node) (_ pair, found bool) {
	p := pair{source: source, node: n}
	if n.GeneratesConfig() {
		p.bundle, _ = pathOf(source, n) // a command that prints the bundle has no path
		p.stored, _ = input.Config.ReadBytes(p.bundle)
	}

	var here, named []*copies

	for _, c := range all {
		sameName := c.cluster() == n.Cluster

		switch {
		case p.bundle != "" && c.Bundle == checkout.Resolved(p.bundle), sameName && c.Inventory == checkout.Resolved(source.Inventory):
			here = append(here, c)
		case sameName:
			named = append(named, c)
		}
	}

	if p.stored != nil {
		return p.withKeys(slices.Concat(here, named))
	}

	clones := slices.DeleteFunc(named, func(c *copies) bool {
		sameEndpoint := c.Endpoint != "" && c.Endpoint == n.ClusterEndpoint

		return !sameEndpoint && !checkout.HasCommit(source.Inventory, c.Commit)
	})

	candidates := slices.Concat(here, clones)
	if len(candidates) == 0 {
		return p, false
	}

	p.copies = candidates[0]

	return p, true
}

func (p pair) withKeys(candidates []*copies) (_ pair, found bool) {
	for _, p.copies = range candidates {
		if latest, err := os.ReadFile(p.path(p.Latest)); err == nil && bytes.Equal(latest, p.stored) {
			return p, true
		}
	}

	if len(candidates) == 0 {
		return p, false
	}

	keys, err := p.source.Bundle(p.node)
	if err != nil { // whoever needs the bundle reports that
		return p, false
	}

	for _, p.copies = range candidates {
		if filepath.Base(p.dir) != digestID(keys) {
			continue
		}

		if p.hasBundle() { // the operator may have deleted that copy
			p.keys = keys
		}

		return p, true
	}

	return p, false
}
