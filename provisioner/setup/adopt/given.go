package adopt

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

var contractPattern = regexp.MustCompile(`^v1\.\d{1,3}$`)

// Check returns an error for a bundle, a patch or a contract that the inventory could not name.
func (o Options) Check() error {
	if o.VersionContract != "" && !contractPattern.MatchString(o.VersionContract) {
		return fmt.Errorf("--version-contract %s: expected a minor Talos version, such as v1.13", o.VersionContract)
	}
	if info, err := os.Stat(o.Secrets); o.Secrets != "" && (err != nil || !info.Mode().IsRegular()) {
		return fmt.Errorf("--secrets %s: must be a file, because the inventory will refer to it", o.Secrets)
	}
	for _, path := range o.Patches {
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("--patches: %w", err)
		}
	}
	return nil
}

// FolderIn returns the folder for the new files. It is one of their own if the operator's patches are in dir.
func (o Options) FolderIn(dir string) string {
	info, err := os.Stat(dir)
	for _, path := range o.Patches {
		for _, folder := range []string{path, filepath.Dir(filepath.Clean(path))} {
			if theirs, errTheirs := os.Stat(folder); err == nil && errTheirs == nil && os.SameFile(info, theirs) {
				return filepath.Join(dir, "adopted")
			}
		}
	}
	return dir
}

// patches returns the entries of configPatches for the operator's own files. A folder with layers stands for them.
func (o Options) patches() (entries []string) {
	for _, path := range o.Patches {
		path = filepath.Clean(path)
		isFolder := func(name string) bool {
			info, err := os.Stat(filepath.Join(path, name))
			return err == nil && info.IsDir()
		}
		switch {
		case slices.ContainsFunc([]string{"all", layout.ControlPlane, "control-plane", layout.Worker, "node"}, isFolder):
			for i, folder := range derive.PatchFolders() {
				if i > 0 || isFolder(folder) { // only a folder that is named after a value need not exist
					entries = append(entries, path+"/"+folder)
				}
			}
		case isFolder("."):
			entries = append(entries, path+"/")
		default:
			entries = append(entries, path)
		}
	}
	return entries
}

func (o Options) given() (g derive.Given, err error) {
	g = derive.Given{VersionContract: o.VersionContract, Secret: o.Secret, Plain: o.Plain}
	here, err := os.Getwd()
	if err != nil {
		return g, err
	}
	absolute := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return here + "/" + path // the slash at the end of a folder stays
	}
	g.Inventory = filepath.Clean(absolute(o.Inventory))
	for _, entry := range o.patches() {
		g.Patches = append(g.Patches, absolute(entry))
	}
	if o.Secrets != "" {
		if g.Secrets, err = machineconfig.ReadSecrets(o.Secrets); err != nil {
			return g, refuse("--secrets: %w", err)
		}
	}
	return g, nil
}
