package machineconfig

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// Lacks returns an error if a config is without patches that its node had (I20). A folder that is named after a node need
// not exist, so only the past shows that it was left behind by a rename, or deleted. running is the config that the node
// runs, and was its former name; both may be empty.
func (c Config) Lacks(n inventory.Node, running Config, was string) error {
	if err := c.lostValues(n, running); err != nil {
		return err
	}
	host, _, _ := strings.Cut(running.Hostname(), ".")
	former := slices.DeleteFunc([]string{was, host}, func(name string) bool { return name == n.Name || !filepath.IsLocal(name) })
	losesNetwork := n.NetworkFrom == inventory.NetworkFromPatches &&
		(host != "" && c.Hostname() == "" || len(running.Addresses()) > 0 && len(c.Addresses()) == 0)
	if len(former) == 0 && !losesNetwork {
		return nil
	}
	for _, r := range n.Patches() {
		folder, own := c.patchesNamed(n, r)
		for _, name := range former {
			before := n
			before.Name = name
			old, had := c.patchesNamed(before, r)
			if i := slices.IndexFunc(had, func(file string) bool { return !slices.Contains(own, file) }); i >= 0 && old != folder {
				return problem(n, r.Field, inventory.RuleConfigUnread, "move the patches to "+folder+" or delete them, also in .gitignore",
					"it was named %s, and would lose the patch %s", name, filepath.Join(old, had[i]))
			}
		}
		if losesNetwork && len(own) == 0 && filepath.Base(folder) == n.Name {
			return problem(n, r.Field, inventory.RuleConfigMissing, "restore the directory; if the node should use DHCP, leave a .yaml file with a comment in it",
				"%s has no patches, and the node would lose its hostname or its static addresses", folder)
		}
	}
	return nil
}

// patchesNamed returns the path that a reference means for a node, and the patches in it.
func (c Config) patchesNamed(n inventory.Node, r inventory.Reference) (path string, names []string) {
	l, err := Source{Inventory: c.Of().inventory, Fence: c.Of().fence}.Locate(n, r)
	if err != nil || l.Command != nil {
		return "", nil
	}
	names, _ = listPatches(l.Path, r.Written) // a folder that cannot be listed gives no config
	return l.Path, names
}
