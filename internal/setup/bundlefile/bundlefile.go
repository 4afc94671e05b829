// Package bundlefile reads and rewrites the secrets bundle of a cluster in the operator's checkout.
package bundlefile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/config/rotation"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/sops"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// File is the bundle from which all configs of one cluster are generated.
type File struct {
	Path   string
	Bundle *rotation.Bundle
	// stored is the content of the file that Bundle was read from.
	stored []byte
}

// Open reads the bundle of a cluster. nodes are those of all clusters, because no other may share the file.
func Open(folder string, nodes []inventory.Node, cluster string) (*File, error) {
	source := machineconfig.Source{Inventory: folder}
	first, path, err := locate(source, nodes, cluster)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if other, err := pathOf(source, n); err == nil && other == path && n.Cluster != cluster {
			return nil, fmt.Errorf("%s is also the secrets bundle of %s: copy it, and give each cluster its own secretsBundle", path, n.Cluster)
		}
	}
	f := &File{Path: path}
	if f.stored, err = input.Config.ReadBytes(path); err != nil {
		return nil, err
	}
	f.Bundle, err = source.Bundle(first)
	return f, err
}

func locate(source machineconfig.Source, nodes []inventory.Node, cluster string) (first inventory.Node, path string, _ error) {
	for _, n := range nodes {
		if n.Cluster != cluster || n.MachineConfig == "" && n.SecretsBundle == "" {
			continue
		}
		if !n.GeneratesConfig() {
			return n, "", fmt.Errorf("%s has a machineConfig of its own, which a secrets bundle does not change: generate its config from secretsBundle and patches instead; see %s", n.ID(), wording.ManualURL("migration.md"))
		}
		switch own, err := pathOf(source, n); {
		case err != nil:
			return n, "", err
		case path == "":
			first, path = n, own
		case own != path:
			return n, "", fmt.Errorf("%s and %s have different secrets bundles: set one secretsBundle in the cluster's _defaults.yaml", first.ID(), n.ID())
		}
	}
	if path == "" {
		return first, "", fmt.Errorf("%s has no secretsBundle: set it in the cluster's _defaults.yaml; see %s", cluster, wording.ManualURL("migration.md"))
	}
	return first, path, nil
}

func pathOf(source machineconfig.Source, n inventory.Node) (string, error) {
	l, err := source.Locate(n, inventory.Reference{Field: "secretsBundle", Written: n.SecretsBundle, Origin: n.Origin("secretsBundle")})
	if err != nil {
		return "", err
	}
	if l.Command != nil {
		return "", fmt.Errorf("a command prints the secrets bundle of %s, so it cannot be written: keep it in a file that sops encrypts until the rotation has finished", n.ID())
	}
	return filepath.EvalSymlinks(l.Path)
}

// Write replaces the bundle, unless somebody else has changed the file since it was read.
func (f *File) Write(ctx context.Context, b *rotation.Bundle) error {
	plain, err := b.Marshal()
	if err != nil {
		return err
	}
	stored, err := replace(ctx, f.Path, f.stored, plain)
	if err == nil {
		f.Bundle, f.stored = b, stored
	}
	return err
}

// Replace gives an existing file another content, encrypted as it was.
func Replace(ctx context.Context, path string, plain []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	old, err := input.Config.ReadBytes(path)
	if err == nil {
		_, err = replace(ctx, path, old, plain)
	}
	return err
}

// replace returns when the content is on the disk, since it may be the only copy of keys that nodes get next.
func replace(ctx context.Context, path string, old, content []byte) (_ []byte, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	if input.Encrypted(old) {
		if content, err = sops.EncryptLike(ctx, old, content); err != nil {
			return nil, err
		}
	}
	if now, err := input.Config.ReadBytes(path); err != nil || !bytes.Equal(now, old) {
		return nil, errors.Join(err, errors.New("it was modified concurrently: run the command again"))
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	scratch, err := makeIgnoredFolder(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	pending, err := renameio.NewPendingFile(path, renameio.WithTempDir(scratch), renameio.WithStaticPermissions(info.Mode().Perm()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = pending.Cleanup() }() // it does nothing after the rename
	keepOwner(pending.File, info)
	if _, err := pending.Write(content); err != nil {
		return nil, err
	}
	if err := pending.CloseAtomicallyReplace(); err != nil {
		return nil, err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	return content, errors.Join(folder.Sync(), folder.Close())
}

// makeIgnoredFolder keeps git from adding a temporary file that a kill leaves behind, and that may not be encrypted.
func makeIgnoredFolder(in string) (string, error) {
	folder, err := os.MkdirTemp(in, ".provision-")
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, ".gitignore"), []byte("*\n"), 0o600)
	}
	return folder, err
}

// keepOwner leaves the file to its owner if the command runs under sudo. Nobody else may give a file away, and needs not.
func keepOwner(file *os.File, old os.FileInfo) {
	if stat, ok := old.Sys().(*syscall.Stat_t); ok {
		_ = file.Chown(int(stat.Uid), int(stat.Gid))
	}
}
