package install

import (
	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/pxe/assets"
)

// A signed image takes no kernel arguments. So its network boot has a second image, whose schematic adds commandline.Halt.

// HaltingImage returns that image of a node with Secure Boot, and its schematic. There is none if the inventory has only the ID
// of a schematic. Nor is there one without an installer in the machine config, because Talos would then install the schematic
// that it runs (runtime/unattended_install.go), and halt at every boot.
func (p PlanNode) HaltingImage() (image assets.Ref, content schematic.Schematic, exists bool) {
	n := p.node

	isKnown := n.Schematic != nil || n.SchematicID == schematic.Vanilla
	if !n.SecureBoot || bootKind(n) == bmc.BootMedia || !isKnown || !p.Until.Installs() || p.config.Install().Image == "" {
		return image, content, false
	}

	if n.Schematic != nil {
		content = *n.Schematic
	}
	content.Customization.ExtraKernelArgs = commandline.WithHalt(content.Customization.ExtraKernelArgs)

	id, err := content.ID()

	return assets.UKI(id, n.TalosVersion, n.Arch, true), content, err == nil
}

// findHaltingSchematic returns the ID of that schematic, or "" unless the boot server has its image.
func (env *environment) findHaltingSchematic(p PlanNode) string {
	image, _, exists := p.HaltingImage()
	if !exists || env.opts.HasImage == nil || !env.opts.HasImage(image) {
		return ""
	}

	return image.Schematic
}

// bootSchematic returns the ID of the schematic of the node's network boot.
func (n *node) bootSchematic() string {
	if n.haltingSchematic != "" && n.mustHalt() {
		return n.haltingSchematic
	}

	return n.SchematicID
}
