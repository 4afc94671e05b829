package taloslab

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/e2e/internal/lab"
)

//go:embed rootfs.sh
var rootfsScript string

const (
	rootfs = scratch + "/rootfs"
	// upgradeLayer lies over rootfs on a machine that was upgraded.
	upgradeLayer = scratch + "/upgrade"
)

func (l *Lab) makeRoot() {
	l.t.Helper()
	l.Shell(fmt.Sprintf("FILES='%s' SCRATCH=%s VERSION=%s NEWEST=%s UPGRADE_LAYER=%s NAMESERVER=%s OWNER=%d\n%s",
		l.Files, scratch, l.Talos, l.newest, upgradeLayer, lab.Nameserver, nodeRoot, rootfsScript))
}

// rootLayers returns the lower folders of a boot's root, as overlayfs takes them.
func (b boot) rootLayers() string {
	if b.upgraded {
		return upgradeLayer + ":" + rootfs
	}
	return rootfs
}

// bootFiles returns what differs between boots. The folder upper lies over the shared root.
func (n *Node) bootFiles(b boot) map[string]string {
	files := map[string]string{
		"root/": "", "work/": "", "cmdline": b.cmdline + "\n",
		"upper/etc/hostname":        b.hostname,
		"upper/etc/extensions.yaml": "",
		"upper/etc/cni/net.d/":      "",
	}
	if !n.lab.NoCNI {
		files["upper/"+cniFile] = cniConfig(n.number, n.lab.PodNetwork)
		files["upper/"+cniPartFile] = cniPart
	}
	if b.schematic != "" {
		files["upper/etc/extensions.yaml"] = extensionsConfig(b.schematic)
	}
	return files
}

// Talos 1.14 mounts an empty tmpfs on /etc/cni. So the lab's CNI config is elsewhere, and a part of the CRI's config names its folder.
const (
	cniFile     = "usr/share/cni/10-lab.conflist"
	cniPartFile = "etc/cri/conf.d/05-lab-cni.part"
	cniPart     = `[plugins."io.containerd.cri.v1.runtime".cni]
conf_dir = "/usr/share/cni"
`
)

// cniConfig stands in for a CNI. Pods get addresses, and their node as the gateway if they are routed.
func cniConfig(node int, routed bool) string {
	return fmt.Sprintf(`{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "isDefaultGateway": %t,
  "ipam": {"type": "host-local", "subnet": "10.244.%d.0/24", "dataDir": "/run/cni-ipam"}}]}`, routed, node)
}

// extensionsConfig has the entry that the Image Factory adds to its images. Talos takes the registry of its default installer
// from the author (parseAuthor in runtime/image_factory_schematic.go).
func extensionsConfig(schematic string) string {
	const author = "Image Factory (https://factory.talos.dev)"

	return fmt.Sprintf("layers: [{image: schematic.sqsh, metadata: {name: schematic, version: %q, author: %q}}]\n", schematic, author)
}

// writeTree makes a folder that belongs to a node's root. Names that end in / are folders.
func writeTree(folder string, files map[string]string) error {
	var failed error
	for name, content := range files {
		parent, file := filepath.Split(folder + "/" + name)
		failed = errors.Join(failed, os.MkdirAll(parent, 0o755))
		if file != "" {
			failed = errors.Join(failed, os.WriteFile(parent+file, []byte(content), 0o644))
		}
	}
	return errors.Join(failed, chownTree(folder))
}

func chownTree(folder string) error {
	return filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, nodeRoot, nodeRoot)
	})
}
