package machineconfig

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// defaultDiskFile returns the patch from which a node to install has a disk that nobody has chosen for it, or "".
// `talosctl gen config` writes disk: /dev/sda, which stays in a config beside the selector that overrules it. Earlier
// releases adopted it into a shared patch, although it may be a data disk (I16). A disk that nodes did use went into installDisk.
func (c Config) defaultDiskFile(n inventory.Node) string {
	r, install := c.Of().Recipe, c.Install()
	if r == nil || !n.Install || n.InstallDisk+n.InstallDiskModel != "" || install.selectorNode != nil {
		return ""
	}
	p := At(MainKind, "machine.install.disk")
	if MatchedPath.MatchString(install.Match) { // as `config migrate` writes it
		p = At(UnattendedKind, "provisioning.diskSelector.match")
	} else if install.Disk == "" {
		return ""
	}
	for _, last := range slices.Backward(r.Parts[1:]) {
		line := last.lineOf(p.Kind, p.Path)
		if line == 0 {
			continue
		}
		isShared := slices.Contains(LayersOf(n)[:NodeLayer], filepath.Base(filepath.Dir(last.File)))
		if isShared && filepath.Base(last.File) == SettingsFile && c.othersSelectDisks(n) {
			return r.NameOf(last, line)
		}
		break
	}
	return ""
}

// othersSelectDisks reports whether another node has a disk selector in its own patches.
func (c Config) othersSelectDisks(n inventory.Node) bool {
	for _, r := range n.Patches() {
		own, _ := c.patchesNamed(n, r)
		if filepath.Base(own) != n.Name {
			continue
		}
		others, _ := os.ReadDir(filepath.Dir(own)) // the folder need not exist
		for _, entry := range others {
			other := n
			other.Name = entry.Name()
			folder, names := c.patchesNamed(other, r)
			for _, name := range names {
				if text, _ := readFile(filepath.Join(folder, name)); bytes.Contains(text, []byte("diskSelector")) { // sops leaves keys readable
					return true
				}
			}
		}
	}
	return false
}
