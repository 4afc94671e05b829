package layout

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
)

// KeepCopy writes the recovery copy of the bundle that a set has, or of the plain one in the folder. It returns the
// directory of the copy, or "" if none is needed.
func (in *Inputs) KeepCopy(set *fileset.Set, from machineconfig.Cluster, files machineconfig.Files) (string, error) {
	isNew := slices.ContainsFunc(set.Files(), func(f fileset.File) bool { return f.Path == in.bundle.path })
	if !isNew && !in.plainBundle() {
		return "", nil
	}

	secrets := bundlefile.New{Cluster: from.Name, Inventory: in.source.Inventory, Endpoint: from.Endpoint, Bundle: secretAfter(set, in.bundle.path)}

	var err error
	if in.bundle.secrets != nil {
		secrets.Keys = in.bundle.secrets.Keys()
	} else if secrets.Keys, err = rotation.Parse(contentsOf(files)[machineconfig.SecretsFile]); err != nil {
		return "", err
	}

	return secrets.Keep()
}

// KeepWholeCopies is like KeepCopy for a cluster with a file for each role. Those of a bundle that the operator keeps
// elsewhere can be generated again, and need none.
func (c *Configs) KeepWholeCopies(set *fileset.Set, inventory string) (string, error) {
	bundle := secretAfter(set, c.path(machineconfig.SecretsFile))

	keys, err := rotation.Parse(bundle.After)
	if err != nil {
		return "", nil //nolint:nilerr // the folder has no plain bundle
	}

	secrets := bundlefile.New{Cluster: c.From.Name, Inventory: inventory, Endpoint: c.From.Endpoint, Keys: keys}
	for _, name := range secretFiles {
		secrets.Others = append(secrets.Others, secretAfter(set, c.path(name)))
	}

	return secrets.Keep()
}

// secretAfter returns a file as it is going to be when a set has been written.
func secretAfter(set *fileset.Set, path string) fileset.File {
	for _, f := range set.Files() {
		if f.Path == path {
			return f
		}
	}

	content, _ := fileset.Read(path) // one that cannot be read gets no copy

	return fileset.File{Path: path, After: content, Secret: true}
}
