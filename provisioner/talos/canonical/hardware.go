package canonical

import (
	"slices"
	"strings"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
)

// Hardware is what the selectors of a config are evaluated on, in the types of Talos' CEL expressions.
// An empty list is unknown. Then two selectors are equal only if their texts are (I14).
type Hardware struct {
	// Links are sorted by name.
	Links []Link
	Disks []*blockpb.DiskSpec
	// SystemDisk is the device path of the disk with Talos.
	SystemDisk string
	// Volumes are the partitions and whole disks that Talos has discovered.
	Volumes []*blockpb.DiscoveredVolumeSpec
}

// Link is a network link of a node.
type Link struct {
	Name     string
	Status   *networkpb.LinkStatusSpec
	Physical bool
	// Preconfigured means that the kernel command line or the platform configures the link, so that it gets no default DHCP.
	Preconfigured bool
}

// NeedsHardware reports whether only the hardware can tell if a change selects the same link, disk or volume in another way.
func (c Change) NeedsHardware() bool {
	path := strings.Join(c.Path, ".")
	switch {
	case c.Kind == runtime.UnattendedInstallConfigKind:
		return strings.HasPrefix(path, "provisioning.diskSelector")
	case c.Kind == network.LinkAliasKind:
		return true
	case c.Kind == block.ExistingVolumeConfigKind:
		return path == "" && c.After == nil || strings.HasPrefix(path, "discovery")
	case c.Kind == block.UserVolumeConfigKind:
		return path == "" && c.After == nil || strings.HasPrefix(path, "provisioning.diskSelector")
	case c.Kind == Legacy:
		return path == "machine.disks" && c.Before != nil
	case isAboutLink(c.Kind):
		return path == "" && c.After == nil || slices.Contains([]string{"link", "links", "parent"}, path)
	}
	return false
}
