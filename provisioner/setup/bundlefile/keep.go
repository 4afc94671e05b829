package bundlefile

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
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

	contents, files := map[string][]byte{}, c.Checkouts[c.Inventory]
	if n.Bundle.After != nil {
		c.takeBundle(contents, n.Bundle.Path, n.Bundle.After, n.Keys)
		files.Bundle = checkout.Resolved(n.Bundle.Path)
	}

	for _, f := range n.Others {
		files.take(contents, c.Inventory, f)
	}

	c.setFiles(c.Inventory, files)

	if err := c.save(contents); err != nil {
		return "", fmt.Errorf("keep a recovery copy of the secrets of %s: %w: %s", n.Cluster, err, copyHint)
	}

	return c.dir, nil
}

// copyOf returns the name for the copy of one of the Others.
func copyOf(folder, name string) string {
	return digestOf([]byte(filepath.Join(folder, name)))[:8] + "-" + filepath.Base(name)
}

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

// take adds a file of the inventory in a folder.
func (c *checkoutFiles) take(contents map[string][]byte, folder string, f fileset.File) {
	name := nameIn(folder, f.Path)
	contents[copyOf(folder, name)] = f.After

	if !slices.Contains(c.Others, name) {
		c.Others = append(c.Others, name)
	}
}

// nameIn returns a path as Others has it.
func nameIn(folder, path string) string {
	name, _ := filepath.Rel(folder, checkout.Resolved(path)) // both are absolute

	return name
}
