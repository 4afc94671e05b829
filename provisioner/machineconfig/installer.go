package machineconfig

import (
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// keepInstaller gives the config the installer that the running one names. A diff leaves the installer out, so a change of
// the config must not send another one (I16).
func (t tree) keepInstaller(running tree) {
	runs, _ := running.image(installerImages)
	image, p := t.image(installerImages)
	id := documentID{kind: p.kind}
	switch {
	case runs == image, p.kind == mainKind && find(t.root(id), "machine", "install") == nil:
	case runs != "":
		t.set(id, p.path, textNode(runs))
	case running.index(id) >= 0:
		t.set(id, p.path, nil)
	}
}

// InstallerRegistry returns the Image Factory from which a config installs, as upgrade.registry names it. It is empty
// for any other image.
func (c Config) InstallerRegistry() string {
	name := c.Install().Image
	image, ok := parseImage(name)
	if !ok || image.schematic == "" {
		return ""
	}
	repository, _, _ := strings.Cut(name, "/"+image.schematic)
	return repository[:max(0, strings.LastIndexByte(repository, '/'))]
}

// talosInTemplate stands in a patch where an installer has the version of Talos.
const talosInTemplate = "{{ .talosVersion }}"

// ownInstaller returns the installer of a running config as a patch must have it, or "" if the inventory can name it.
// A tag that begins with the node's version follows the inventory.
func ownInstaller(name string, n inventory.Node) string {
	image, isInstaller := parseImage(name)
	version, _, _ := strings.Cut(image.tag, "-")
	switch _, isVersion := parseVersion(version); {
	case isInstaller && (image.schematic != "" || image.release):
		return ""
	case strings.Contains(name, "@"), !isVersion:
		return name
	case strings.HasPrefix(image.tag+"-", n.TalosVersion+"-"):
		return withTag(name, n.TalosVersion, talosInTemplate)
	case isInstaller: // an upgrade has left the old version behind, and validation would refuse that
		return withTag(name, version, talosInTemplate)
	}
	return name
}
