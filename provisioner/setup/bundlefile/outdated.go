package bundlefile

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// Outdated has the files of a cluster that are missing, or that are back at a stage which a rotation by this user has replaced.
type Outdated struct {
	Cluster string
	Files   []Recoverable
	// These mean that the first file is the bundle, and that it has the keys from before a rotation, or is missing.
	Replaced, LacksBundle bool
	// Origin is the inventory that the copies were made for, if that is known and another one.
	Origin string
}

// Recoverable is a file with its recovery copy.
type Recoverable struct{ Path, Copy string }

// RestoreCommands returns the command lines that put the recovery copies in the place of the files, out of git's reach.
func (o Outdated) RestoreCommands(ctx context.Context) (commands []string) {
	for _, f := range o.Files {
		dir := filepath.Dir(f.Path)
		if create := wording.Command("mkdir", "-p", dir); isMissing(dir) && !slices.Contains(commands, create) {
			commands = append(commands, create)
		}

		content, _ := fileset.Read(f.Copy) // one that cannot be read counts as plain text

		level := protection.Of(ctx, f.Path, content)
		if level == protection.Tracked {
			commands = append(commands, protection.UntrackCommand(dir, filepath.Base(f.Path)))
		}

		if level == protection.Tracked || level == protection.Untracked {
			commands = append(commands, gitignore.AddCommand(dir, filepath.Base(f.Path)))
		}

		commands = append(commands, wording.Command("cp", f.Copy, f.Path))
	}

	return commands
}

func isMissing(path string) bool {
	_, err := os.Stat(path)

	return errors.Is(err, fs.ErrNotExist)
}

// FindOutdated compares the secrets of an inventory with their recovery copies. shared is as for Sync.
func FindOutdated(folder string, nodes []inventory.Node, shared ...string) (found []Outdated) {
	for _, p := range findPairs(folder, nodes) {
		o := Outdated{Cluster: p.node.Cluster, Replaced: p.keys != nil && p.hasReplaced(p.keys)}
		o.LacksBundle = p.hasBundle() && isMissing(p.bundle)

		if o.Replaced || o.LacksBundle {
			o.Files = append(o.Files, Recoverable{p.bundle, p.path(p.Latest)})
		}

		o.Files = append(o.Files, p.missingOthers(nodes, shared)...)

		if !p.knows(p.here) {
			o.Origin = p.Inventory
		}

		if len(o.Files) > 0 {
			found = append(found, o)
		}
	}

	return found
}

// LacksFile reports whether an inventory has lost a file that has a copy. Unlike FindOutdated, it needs no nodes.
func LacksFile(folder string) bool {
	here := checkout.Resolved(folder)
	isLost := func(name string) bool { return isMissing(filepath.Join(here, name)) }

	return slices.ContainsFunc(listCopies(), func(c *copies) bool {
		files := c.Checkouts[here]

		return files.Bundle != "" && isMissing(files.Bundle) || slices.ContainsFunc(files.Others, isLost)
	})
}

// missingOthers leaves out the files that the inventory no longer needs, unless they have gone together with the bundle: git clean
// also deletes a new .gitignore, which was all that named them.
func (p pair) missingOthers(nodes []inventory.Node, shared []string) []Recoverable {
	own := p.listMissing(p.here)

	var borrowed []Recoverable // for a new clone
	for _, folder := range append([]string{p.Inventory}, slices.Sorted(maps.Keys(p.Checkouts))...) {
		for _, f := range p.listMissing(folder) {
			if !slices.ContainsFunc(slices.Concat(own, borrowed), func(other Recoverable) bool { return other.Path == f.Path }) {
				borrowed = append(borrowed, f)
			}
		}
	}

	all := slices.Concat(own, borrowed)
	if len(all) == 0 {
		return nil
	}

	needed := p.listNeeded(nodes, shared)
	isNeeded := func(f Recoverable) bool { return needed[f.Path] }

	// Whole configs do not name the bundle from which they are generated.
	if p.bundle == "" && slices.ContainsFunc(all, isNeeded) {
		return all
	}

	wasCleaned := p.hasBundle() && isMissing(p.bundle)

	return slices.DeleteFunc(all, func(f Recoverable) bool { return !isNeeded(f) && (!wasCleaned || !slices.Contains(own, f)) })
}

// listMissing returns the files that are missing here, and that have a copy from the inventory in a folder.
func (p pair) listMissing(folder string) (missing []Recoverable) {
	for _, name := range p.Checkouts[folder].Others {
		f := Recoverable{filepath.Join(p.here, name), p.path(copyOf(folder, name))}
		if isMissing(f.Path) && !isMissing(f.Copy) {
			missing = append(missing, f)
		}
	}

	return missing
}
