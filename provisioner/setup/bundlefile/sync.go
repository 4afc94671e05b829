package bundlefile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// Sync makes the recovery copies follow the working tree: a bundle from another host, an encryption, a colleague's rotation,
// and the files that git ignores. shared are further files that all clusters need. It returns the directories that are new.
func Sync(folder string, nodes []inventory.Node, shared ...string) (created []string, err error) {
	if os.Getenv("CI") != "" { // a runner gets its secrets for one job, and may keep its home for the next
		return nil, nil
	}

	created = keepFirst(folder, nodes, shared)

	for _, p := range findPairs(folder, nodes) {
		err = errors.Join(err, p.sync(nodes, shared))
	}

	return created, err
}

// keepFirst copies the secrets of each cluster that has no copies on this host. A host without a place for them gets none.
func keepFirst(folder string, nodes []inventory.Node, shared []string) (dirs []string) {
	source, seen := machineconfig.Source{Inventory: folder}, map[string]bool{}
	for _, p := range findPairs(folder, nodes) {
		seen[p.node.Cluster] = true
	}

	for _, n := range nodes {
		if seen[n.Cluster] || !n.GeneratesConfig() {
			continue
		}

		seen[n.Cluster] = true

		p := pair{source: source, node: n, here: checkout.Resolved(folder)}
		if secrets, found := p.findUncopied(nodes, shared); found {
			if dir, err := secrets.Keep(); err == nil {
				dirs = append(dirs, dir)
			}
		}
	}

	return dirs
}

// findUncopied returns the secrets of a cluster that may exist only in this checkout. A bundle that is encrypted, or kept
// elsewhere, is not one of them, but a patch that a colleague adds beside it is.
func (p pair) findUncopied(nodes []inventory.Node, shared []string) (_ New, found bool) {
	secrets := New{Cluster: p.node.Cluster, Inventory: p.source.Inventory, Endpoint: p.node.ClusterEndpoint}

	path, _ := pathOf(p.source, p.node) // a command that prints the bundle has no path
	if bundle, isIgnored := readIgnored(path); isIgnored && isIgnoredByName(bundle) {
		secrets.Bundle = bundle
	} else if others := p.findUncopiedOthers(nil, p.listNeeded(nodes, shared)); slices.ContainsFunc(others, isIgnoredByName) {
		secrets.Others = others
	} else {
		return New{}, false
	}

	keys, err := p.source.Bundle(p.node)
	secrets.Keys = keys

	return secrets, err == nil // whoever needs the bundle reports that
}

// isIgnoredByName reports whether git ignores a file by a line like ours. Any other may have been decrypted for one command.
func isIgnoredByName(f fileset.File) bool {
	lines, _ := fileset.Read(filepath.Join(filepath.Dir(f.Path), ".gitignore")) // one that cannot be read has no line

	return gitignore.MissingLines(lines, filepath.Base(f.Path)) == ""
}

// readIgnored returns a plain file that git ignores.
func readIgnored(path string) (_ fileset.File, isIgnored bool) {
	if path == "" || !machineconfig.GitIgnores(path) {
		return fileset.File{}, false
	}

	content, _ := input.Config.ReadBytes(path) // one that cannot be read has no secret

	return fileset.File{Path: path, After: content, Secret: true}, isPlainSecret(true, content)
}

func (p pair) sync(nodes []inventory.Node, shared []string) error {
	isPrinted := p.bundle == "" && p.node.GeneratesConfig()
	if p.stored == nil && !isPrinted { // the files are lost, or the configs are whole
		return nil
	}

	contents := map[string][]byte{}
	if p.keys != nil && p.followsBundle() {
		p.takeBundle(contents, p.bundle, p.stored, p.keys)
	}

	before, needed := p.Checkouts[p.here], p.listNeeded(nodes, shared)

	kept, err := p.forgetDeleted(before.Others, needed)
	if err != nil {
		return err
	}

	files := checkoutFiles{Others: kept}
	if !isPrinted {
		files.Bundle = checkout.Resolved(p.bundle)
	}

	if !isPrinted && p.Latest == "" {
		files.Digest = digestOf(p.stored)
	}

	for _, f := range p.findUncopiedOthers(kept, needed) {
		files.take(contents, p.here, f)
	}

	if len(contents) == 0 && files.Bundle == before.Bundle && files.Digest == before.Digest && slices.Equal(files.Others, before.Others) {
		return nil
	}

	p.setFiles(p.here, files)

	if err := p.update(contents); err != nil || !input.Encrypted(contents[p.Latest]) {
		return err
	}

	return p.removeReplacedPlain()
}

// removeReplacedPlain is for a bundle that has been encrypted. A copy from before a rotation has all keys that it has kept.
func (c *copies) removeReplacedPlain() error {
	names, err := fs.Glob(os.DirFS(c.dir), "*.yaml")

	for _, name := range names {
		content, _ := fileset.Read(c.path(name)) // one that cannot be read is no bundle
		if input.Encrypted(content) {
			continue
		}

		if keys, errParse := rotation.Parse(content); errParse == nil && c.hasReplaced(keys) {
			err = errors.Join(err, os.Remove(c.path(name)))
		}
	}

	return err
}

// findUncopiedOthers returns the needed files of the repository that git ignores, and that have no copy yet.
func (p pair) findUncopiedOthers(copied []string, needed map[string]bool) (found []fileset.File) {
	top := cmp.Or(checkout.Top(p.here), filepath.Dir(p.here))

	for path := range needed {
		below, _ := filepath.Rel(top, path) // both are absolute
		name, _ := filepath.Rel(p.here, path)

		if !filepath.IsLocal(below) || slices.Contains(copied, name) {
			continue
		}

		if f, isIgnored := readIgnored(path); isIgnored {
			found = append(found, f)
		}
	}

	return found
}

// forgetDeleted returns the names without those that were deleted on purpose. Their copies stay, unless sops has replaced the file.
func (p pair) forgetDeleted(names []string, needed map[string]bool) (kept []string, err error) {
	for _, name := range names {
		switch path := filepath.Join(p.here, name); {
		case needed[path] || !isMissing(path):
			kept = append(kept, name)
		case !isMissing(sops.Name(path)):
			err = errors.Join(err, os.RemoveAll(p.path(copyOf(p.here, name))))
		}
	}

	return kept, err
}

// followsBundle reports whether a bundle that differs from its copy may take its place.
func (p pair) followsBundle() bool {
	latest, _ := fileset.Read(p.path(p.Latest)) // one that cannot be read is written again
	if input.Encrypted(latest) && !input.Encrypted(p.stored) {
		return false
	}

	// The same keys in another form: a clone that tries sops must not lock the first checkout out of its copy.
	isOfAnotherCheckout := p.Bundle != checkout.Resolved(p.bundle) && !isMissing(p.Bundle)

	return digestStage(p.keys) != p.Stage || !isOfAnotherCheckout
}

// RefreshOthers copies the files beside the bundles again after an edit. Unlike Sync, it needs no nodes,
// so that every command can afford it.
func RefreshOthers(folder string) error {
	folder = checkout.Resolved(folder)
	seen := map[string]bool{} // an older directory is that of a former cluster with the same name

	for _, c := range listCopies() {
		if !c.knows(folder) || seen[c.cluster()] {
			continue
		}

		seen[c.cluster()] = true

		if contents := c.changedOthers(folder); len(contents) > 0 {
			if err := c.update(contents); err != nil {
				return err
			}
		}
	}

	return nil
}

func (c *copies) update(contents map[string][]byte) error {
	if err := c.save(contents); err != nil {
		return fmt.Errorf("update the recovery copy of the secrets of %s: %w", c.cluster(), err)
	}

	return nil
}

// changedOthers returns the new content of each copy whose file was edited.
func (c *copies) changedOthers(folder string) map[string][]byte {
	contents := map[string][]byte{}

	for _, name := range c.Checkouts[folder].Others {
		copied, err := os.ReadFile(c.path(copyOf(folder, name)))
		now, _ := input.Config.ReadBytes(filepath.Join(folder, name)) // without content, the copy stays

		if err == nil && len(now) > 0 && !bytes.Equal(now, copied) {
			contents[copyOf(folder, name)] = now
		}
	}

	return contents
}
