package bundlefile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/config/rotation"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/internal/setup/fileset"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// New has the secrets that a command is about to write for a cluster.
type New struct {
	Cluster, Inventory, Endpoint string
	Keys                         *rotation.Bundle
	// Bundle is the file with the Keys. It is zero if the operator keeps that file.
	Bundle fileset.File
	// Others are the other files that the cluster's configs need. Only those with secrets in plain text are copied.
	Others []fileset.File
}

// Keep writes the recovery copies, which must exist before a node can get the secrets (I25). It returns their directory,
// or "" if none was needed.
func (n New) Keep() (dir string, err error) {
	n.Others = slices.DeleteFunc(slices.Clone(n.Others), func(f fileset.File) bool { return !isPlainSecret(f.Secret, f.After) })
	if n.Bundle.After == nil && len(n.Others) == 0 {
		return "", nil
	}

	dir, err = n.keep()

	// An encrypted bundle goes into git. Its copy is only for the time until that commit, and not worth a refusal.
	if err != nil && len(n.Others) == 0 && input.Encrypted(n.Bundle.After) {
		return "", nil
	}

	return dir, err
}

func isPlainSecret(isSecret bool, content []byte) bool {
	return isSecret && len(content) > 0 && !input.Encrypted(content)
}

func (n New) keep() (string, error) {
	c, err := openCopies(n.Cluster, n.Inventory, n.Keys)
	if err != nil {
		return "", err
	}

	c.Inventory, c.Endpoint, c.Commit = checkout.Resolved(n.Inventory), n.Endpoint, checkout.Head(n.Inventory)

	contents := map[string][]byte{}
	if n.Bundle.After != nil {
		c.takeBundle(contents, n.Bundle.Path, n.Bundle.After, n.Keys)
	}

	for _, f := range n.Others {
		name, _ := filepath.Rel(c.Inventory, checkout.Resolved(f.Path)) // both are absolute
		contents[copyOf(name)] = f.After

		if !slices.Contains(c.Others, name) {
			c.Others = append(c.Others, name)
		}
	}

	if err := c.save(contents); err != nil {
		return "", fmt.Errorf("keep a recovery copy of the secrets of %s: %w: %s", n.Cluster, err, copyHint)
	}

	return c.dir, nil
}

// copyOf returns the name for the copy of one of the Others.
func copyOf(name string) string { return digestOf([]byte(name))[:8] + "-" + filepath.Base(name) }

// takeBundle makes a file the newest copy. It never overwrites other keys.
func (c *copies) takeBundle(contents map[string][]byte, path string, stored []byte, keys *rotation.Bundle) {
	if c.hasReplaced(keys) {
		return
	}

	if stage := digestStage(keys); stage != c.Stage {
		c.Latest, c.Stage = "secrets-"+stage[:8]+".yaml", stage
	}

	c.Bundle = checkout.Resolved(path)
	contents[c.Latest] = stored
}

// Refresh brings the copies of the bundles up to date with an encryption or a colleague's rotation.
func Refresh(folder string, nodes []inventory.Node) error {
	for _, p := range findPairs(folder, nodes) {
		if p.keys == nil || !p.followsBundle() {
			continue
		}

		contents := map[string][]byte{}
		p.takeBundle(contents, p.bundle, p.stored, p.keys)

		if err := p.update(contents); err != nil {
			return err
		}
	}

	return nil
}

// RefreshOthers does the same for the other files after an edit. It needs no nodes, so that every command can afford it.
func RefreshOthers(folder string) error {
	seen := map[string]bool{} // an older directory is that of a former cluster with the same name

	for _, c := range listCopies() {
		if c.Inventory != checkout.Resolved(folder) || seen[c.cluster()] {
			continue
		}

		seen[c.cluster()] = true

		if err := c.update(c.changedOthers()); err != nil {
			return err
		}
	}

	return nil
}

func (c *copies) update(contents map[string][]byte) error {
	if len(contents) == 0 {
		return nil
	}

	if err := c.save(contents); err != nil {
		return fmt.Errorf("update the recovery copy of the secrets of %s: %w", c.cluster(), err)
	}

	return nil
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

// changedOthers returns the new content of each copy whose file was edited.
func (c *copies) changedOthers() map[string][]byte {
	contents := map[string][]byte{}

	for _, name := range c.Others {
		copied, err := os.ReadFile(c.path(copyOf(name)))
		now, _ := input.Config.ReadBytes(filepath.Join(c.Inventory, name)) // without content, the copy stays

		if err == nil && len(now) > 0 && !bytes.Equal(now, copied) {
			contents[copyOf(name)] = now
		}
	}

	return contents
}

// KeepBeside copies further files with secrets that git ignores, if the cluster of a node has recovery copies.
func KeepBeside(folder string, n inventory.Node, files []fileset.File) error {
	if len(findPairs(folder, []inventory.Node{n})) == 0 {
		return nil
	}

	keys, err := machineconfig.Source{Inventory: folder}.Bundle(n)
	if err != nil || keys == nil {
		return err
	}

	_, err = New{Cluster: n.Cluster, Inventory: folder, Endpoint: n.ClusterEndpoint, Keys: keys, Others: files}.Keep()

	return err
}
