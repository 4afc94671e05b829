package machines

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
)

// An installed node can boot from the network over its installation. Talos finds its config on the disk, and uses it with the
// booted version. It does not change the disk.

// harmful are the kernel arguments with which such a boot would lose the node's data or would not come up.
var harmful = []struct{ prefix, why string }{
	{commandline.WipeName + "=", "wipes its disk"},
	{constants.KernelParamConfig + "=", "gives it another config"},
}

// CheckBootOver returns an error if such a boot would harm the node's data, or cannot work.
func CheckBootOver(n inventory.Node) error {
	if n.BMC.Address == "" {
		return errors.New("it has no bmc.address in the inventory")
	}
	if bootsHaltingISO(n) {
		return fmt.Errorf("it boots from virtual media, and the ISO has %s, which makes Talos halt if it finds an installation", commandline.HaltName)
	}
	if HaltsIfInstalled(n) {
		return fmt.Errorf("its kernel argument %s makes Talos halt if it finds an installation", commandline.HaltName)
	}

	args, err := n.BootCommandLine()
	if err == nil {
		_, err = commandline.InScript(args)
	}
	if err != nil {
		return fmt.Errorf("its kernel arguments: %w", err)
	}

	for _, arg := range slices.Concat(strings.Fields(args), listSchematicArguments(n)) {
		for _, h := range harmful {
			if strings.HasPrefix(arg, h.prefix) {
				return fmt.Errorf("its kernel argument %s %s", arg, h.why)
			}
		}
	}

	return nil
}

// HaltsIfInstalled reports whether the inventory or the image makes every network boot of a node stop at a Talos on its disk
// (siderolabs/talos#9232).
func HaltsIfInstalled(n inventory.Node) bool {
	args, _ := n.BootCommandLine() // a plan refuses what cannot be built
	all := slices.Concat(strings.Fields(args), listSchematicArguments(n))

	return bootsHaltingISO(n) || commandline.Halts(all)
}

// bootsHaltingISO is false if the schematic removes the argument.
func bootsHaltingISO(n inventory.Node) bool {
	return n.BMC.Boot == "virtual-media" && !slices.Contains(listSchematicArguments(n), "-"+commandline.HaltName)
}

func listSchematicArguments(n inventory.Node) []string {
	if n.Schematic == nil {
		return nil
	}

	return n.Schematic.Customization.ExtraKernelArgs
}
