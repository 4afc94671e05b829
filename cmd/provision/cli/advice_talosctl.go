package cli

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// adviseTalosconfig ends a command whose report recommends talosctl to an operator who has not set that up.
func (a *app) adviseTalosconfig() {
	c := a.loaded.Load()
	if c == nil || !a.placedOut.advisedTalosctl.Load() || !a.rule.works("server") || a.printsData() || hasTalosconfig() {
		return
	}
	tree, _, err := inventory.Load(c.Inventory)
	if err != nil {
		return
	}
	s := &session{app: a, config: *c, tree: tree}
	cluster := a.flags.cluster
	if all := tree.Clusters(); len(all) == 1 {
		cluster = all[0]
	}
	files := append(s.talosconfigsOf(cluster), filepath.Join(s.configFolderOf(cluster), "talosconfig"))
	if !exists(files[0]) {
		say(a.errOut, "The talosctl commands above need the cluster's talosconfig, which cluster init writes: see %s\n", wording.ManualURL("secrets.md#use-talosctl"))
		return
	}
	say(a.errOut, "For the talosctl commands above, first run: export %s\n", quotedWords([]string{"TALOSCONFIG=" + rootForReports(files[0])}))
}

func hasTalosconfig() bool {
	home, _ := os.UserHomeDir()
	config, err := os.ReadFile(filepath.Join(home, ".talos", "config"))
	hasContext := err == nil && bytes.Contains(config, []byte("crt:")) // talosctl creates an empty file at its first use
	return hasContext || os.Getenv("TALOSCONFIG") != ""
}
