package install

import (
	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/pxe/assets"
)

// A signed image takes no kernel arguments. So its network boot has a second image, whose schematic adds commandline.Halt.

// SignedImage returns the image of a node with Secure Boot, and whether such a second image may stand in for it. None may without
// an installer in the machine config, because Talos would then install the schematic that it runs (runtime/unattended_install.go),
// and halt at every boot.
func (p PlanNode) SignedImage() (image assets.Ref, mayHalt bool) {
	n := p.node
	mayHalt = n.SecureBoot && bootKind(n) != bmc.BootMedia && p.Until.Installs() && p.config.Install().Image != ""

	return assets.UKI(n.SchematicID, n.TalosVersion, n.Arch, true), mayHalt
}

// findHaltingSchematic returns the ID of the second image's schematic, or "" unless the boot server has that image.
func (env *environment) findHaltingSchematic(p PlanNode) string {
	image, mayHalt := p.SignedImage()
	if !mayHalt || env.opts.HaltingSchematic == nil {
		return ""
	}

	return env.opts.HaltingSchematic(image)
}

// bootSchematic returns the ID of the schematic of the node's network boot.
func (n *node) bootSchematic() string {
	if n.haltingSchematic != "" && n.mustHalt() {
		return n.haltingSchematic
	}

	return n.SchematicID
}
