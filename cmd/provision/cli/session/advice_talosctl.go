package session

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// adviseTalosconfig ends a command whose report recommends talosctl to an operator who has not set that up.
func (a *App) adviseTalosconfig() {
	c := a.Loaded.Load()
	if c == nil || !a.placedOut.advisedTalosctl.Load() || !a.Rule.works("server") || a.PrintsData() || hasTalosconfig() {
		return
	}
	tree, _, err := inventory.Load(c.Inventory)
	if err != nil {
		return
	}
	s := &Session{App: a, Config: *c, Tree: tree}
	cluster := a.Flags.Cluster
	if all := tree.Clusters(); len(all) == 1 {
		cluster = all[0]
	}
	files := append(s.TalosconfigsOf(cluster), filepath.Join(s.ConfigFolderOf(cluster), "talosconfig"))
	if !Exists(files[0]) {
		Say(a.ErrOut, "The talosctl commands above need the cluster's talosconfig, which cluster init writes: see %s\n", wording.ManualURL("secrets.md#use-talosctl"))
		return
	}
	Say(a.ErrOut, "For the talosctl commands above, first run: export %s\n", wording.Command("TALOSCONFIG="+RootForReports(files[0])))
}

func hasTalosconfig() bool {
	home, _ := os.UserHomeDir()
	config, err := os.ReadFile(filepath.Join(home, ".talos", "config"))
	hasContext := err == nil && bytes.Contains(config, []byte("crt:")) // talosctl creates an empty file at its first use
	return hasContext || os.Getenv("TALOSCONFIG") != ""
}
