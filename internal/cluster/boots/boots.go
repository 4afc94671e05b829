// Package boots says how a node has booted, and whether it can boot from the network over its installation.
package boots

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/talos"
)

// HaltArgument is built into every ISO of Talos (pkg/imager/imager.go).
const HaltArgument = "talos.halt_if_installed"

// Describe returns the boot that a node reports. content may be nil. Only the caller knows whether the firmware took part.
func Describe(r talos.Running, content *schematic.Schematic) record.LastBoot {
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

// findSource goes by the arguments that only our boot script and an ISO have, because the installer passes neither on. Before
// Talos 1.11, a node reports no command line, but does not respond before it has booted its disk either.
func findSource(r talos.Running) record.BootSource {
	args := strings.Fields(r.Cmdline)

	switch {
	case slices.Contains(args, commandline.Initrd):
		return record.FromNetwork
	case slices.Contains(args, HaltArgument+"=1"):
		return record.FromMedia
	case r.SystemDisk != "":
		return record.FromDisk
	}

	return ""
}
