package layout

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// encryptedSecretsFile is the copy of a bundle that sops has encrypted. It belongs into git.
const encryptedSecretsFile = "secrets.sops.yaml"

// bundle is the secrets of a cluster, and where the inventory finds them.
type bundle struct {
	secrets *machineconfig.Secrets // nil if new ones are to be made
	path    string
	command string              // as the inventory has it, in place of a path
	missing machineconfig.Files // the copy to write, if any
}

// Encrypter returns the encrypted form of a file with a plain text.
type Encrypter func(file string, text []byte) ([]byte, error)

// newBundle returns the bundle to write, if any: the copy of a given one, or the generated one.
func (in *Inputs) newBundle(ctx context.Context, generated machineconfig.Files) (machineconfig.Files, error) {
	files := in.bundle.missing
	if in.bundle.secrets == nil {
		files = generated.Only(machineconfig.SecretsFile)
	}
	files, err := files.Replace(encryptedSecretsFile, encryptedSecretsFile, func(given []byte) ([]byte, error) {
		return sops.UpdateKeys(ctx, in.path(encryptedSecretsFile), given)
	})
	if err != nil || in.Encrypt == nil {
		return files, err
	}
	return files.Replace(machineconfig.SecretsFile, encryptedSecretsFile, func(text []byte) ([]byte, error) {
		return in.Encrypt(in.path(machineconfig.SecretsFile), text)
	})
}

// findBundle returns the secrets that the cluster has, or else those of the file that a person has given.
func (in *Inputs) findBundle(given string) (bundle, error) {
	b, err := in.presentBundle()
	if err != nil {
		return b, err
	}
	if given != "" {
		if b, err = in.givenBundle(b, given); err != nil {
			return b, err
		}
	}
	if b.secrets == nil && (in.model != nil || in.has(machineconfig.TalosconfigFile)) {
		return b, errNoKeys(b.path)
	}
	for _, n := range in.layout.tree.Nodes {
		if n.Cluster == in.layout.Name || n.SecretsBundle == "" {
			continue
		}
		if l, err := in.locate(n); err == nil && l.Command == nil && samePath(l.Path, b.path) {
			return b, fmt.Errorf("%w: %s has the keys of the cluster %s: choose another directory with --out, or other --secrets", ErrRefused, b.path, n.Cluster)
		}
	}
	if config := in.talosconfig(); config != nil {
		if renewed, err := b.secrets.RenewTalosconfig(config); renewed || err != nil { // Stage stores the result
			return b, err
		}
		if c := config.Contexts[in.layout.Name]; c != nil && !b.secrets.HasAuthority(c.CA) {
			return b, fmt.Errorf("%w: %s was generated from different keys: pass those with --secrets, or move the file away", ErrRefused, in.path(machineconfig.TalosconfigFile))
		}
	}
	return b, nil
}

func (in *Inputs) locate(n inventory.Node) (machineconfig.Location, error) {
	return in.source.Locate(n, inventory.Reference{Field: "secretsBundle", Written: n.SecretsBundle, Origin: n.Origin("secretsBundle")})
}

// presentBundle returns the bundle that the inventory names, or else the one in the folder. Its file may
// be missing.
func (in *Inputs) presentBundle() (b bundle, err error) {
	if in.model == nil {
		if b.path = in.path(machineconfig.SecretsFile); in.has(encryptedSecretsFile) || in.Encrypt != nil && !exists(b.path) {
			b.path = in.path(encryptedSecretsFile)
		}
		if exists(b.path) {
			b.secrets, err = readSecrets(b.path)
		}
		return b, err
	}
	l, err := in.locate(in.model.Node)
	if b.path = l.Path; l.Command != nil {
		b.command = in.model.SecretsBundle
	}
	if err == nil && exists(l.Path) {
		b.secrets, err = in.source.Secrets(in.model.Node)
	}
	return b, err
}

// givenBundle decides where the secrets of --secrets stay. A file of sops is never copied in plain text,
// and takes the place of a plain one with the same keys.
func (in *Inputs) givenBundle(present bundle, file string) (bundle, error) {
	secrets, err := readSecrets(file)
	name := machineconfig.SecretsFile
	switch {
	case err != nil:
		return present, err
	case present.secrets != nil && !present.secrets.Equal(secrets):
		return present, errOtherKeys(present.path, file)
	case secrets.Encrypted() && isFile(file) && in.inRepository(file):
		return bundle{secrets: secrets, path: file}, nil
	case present.secrets != nil && (!secrets.Encrypted() || in.has(encryptedSecretsFile)):
		return present, nil
	case secrets.Encrypted():
		name = encryptedSecretsFile
	case in.Encrypt != nil:
		return bundle{secrets: secrets, path: in.path(encryptedSecretsFile), missing: secrets.Copy(name)}, nil
	}
	return bundle{secrets: secrets, path: in.path(name), missing: secrets.Copy(name)}, nil
}

// inRepository reports whether a clone has the file too. Without git, the folder around the inventory counts.
func (in *Inputs) inRepository(file string) bool {
	dir, err := filepath.Abs(in.source.Inventory)
	if err != nil {
		return false
	}
	root := filepath.Dir(dir)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if exists(filepath.Join(dir, ".git")) {
			root = dir
			break
		}
	}
	inside, err := RelativePath(root, file)
	return err == nil && filepath.IsLocal(inside)
}

// isFile reports whether a path can be read again, which a pipe cannot.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func readSecrets(file string) (*machineconfig.Secrets, error) {
	secrets, err := machineconfig.ReadSecrets(file)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's secrets: %w", err)
	}
	return secrets, nil
}

func errNoKeys(file string) error {
	return fmt.Errorf("%w: the cluster already has keys, but %s is missing: put it there, or name it with --secrets", ErrRefused, file)
}

func errOtherKeys(has, given string) error {
	return fmt.Errorf("%w: the cluster has the keys in %s, and %s differs: omit --secrets", ErrRefused, has, given)
}

func errRuns(was machineconfig.Cluster) error {
	return fmt.Errorf("%w: nodes are installed, so the cluster must keep its endpoint %s and its subnets", ErrRefused, was.Endpoint)
}
