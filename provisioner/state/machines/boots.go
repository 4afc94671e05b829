package machines

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// DescribeBoot returns the boot that a node reports. content may be nil. Only the caller knows whether the firmware took part.
func DescribeBoot(r talos.Running, content *schematic.Schematic) record.LastBoot {
	b := record.LastBoot{ID: r.BootID, Version: r.Version, Source: findSource(r), Schematic: r.Schematic}
	if content == nil {
		return b
	}

	args := strings.Fields(strings.Join(content.Customization.ExtraKernelArgs, " "))
	shown := talos.HideSecretArgs(args)

	b.Contents.Extensions = content.Customization.SystemExtensions.OfficialExtensions
	b.Contents.KernelArgs = slices.DeleteFunc(args, func(arg string) bool { return !slices.Contains(shown, arg) })

	return b
}

// NotFromDisk describes a node for which RunsFromNetwork is true.
const NotFromDisk = "it runs from a network boot, and its disk may have another Talos"

// RunsFromNetwork reports whether an installed node runs a Talos from the network or a medium, which its next boot loses.
func RunsFromNetwork(r talos.Running) bool {
	source := findSource(r)

	return r.SystemDisk != "" && (source == record.FromNetwork || source == record.FromMedia)
}

// findSource goes by the arguments that only our boot script and an ISO have, because the installer passes neither on.
func findSource(r talos.Running) record.BootSource {
	args := strings.Fields(r.Cmdline)

	switch {
	case slices.Contains(args, "BOOT_IMAGE=/A/vmlinuz"), slices.Contains(args, "BOOT_IMAGE=/B/vmlinuz"):
		return record.FromDisk // GRUB says so, whatever machine.install.extraKernelArgs has
	case slices.Contains(args, commandline.Initrd):
		return record.FromNetwork
	case commandline.Halts(args): // it is built into every ISO (pkg/imager/imager.go)
		return record.FromMedia
	case r.SystemDisk != "":
		return record.FromDisk
	}

	return ""
}
