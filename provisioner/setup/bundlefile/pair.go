package bundlefile

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// pair is a cluster of an inventory with its copies.
type pair struct {
	*copies

	source machineconfig.Source
	node   inventory.Node
	// here is the resolved folder of the inventory.
	here string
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
	p := pair{source: source, node: n, here: checkout.Resolved(source.Inventory)}
	if n.GeneratesConfig() {
		p.bundle, _ = pathOf(source, n) // a command that prints the bundle has no path
		p.stored, _ = input.Config.ReadBytes(p.bundle)
	}

	var here, named []*copies

	for _, c := range all {
		sameName := c.cluster() == n.Cluster

		switch {
		case p.bundle != "" && c.Bundle == checkout.Resolved(p.bundle), sameName && c.knows(p.here):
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

		if p.Latest == "" && p.Checkouts[p.here].Digest == digestOf(p.stored) {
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
