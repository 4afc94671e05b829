package talos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/safe"
	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/proto"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Hardware returns the links, disks and volumes of a configured node, as its selectors see them. It needs the role os:admin.
func (a Admin) Hardware(ctx context.Context, host string) (hw canonical.Hardware, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		var errs [4]error
		hw.Links, errs[0] = readSelectableLinks(ctx, c)
		hw.Disks, errs[1] = readSpecs[*block.Disk, blockpb.DiskSpec](ctx, c, "the disks")
		hw.Volumes, errs[2] = readSpecs[*block.DiscoveredVolume, blockpb.DiscoveredVolumeSpec](ctx, c, "the partitions")
		hw.SystemDisk, errs[3] = readSystemDisk(ctx, c)
		if err := errors.Join(errs[:]...); err != nil {
			return callError(ctx, "listing the links, disks and partitions", host, err)
		}
		return nil
	})
	return hw, err
}

// readSpecs returns the resources of a type as the messages that CEL expressions get.
func readSpecs[R meta.ResourceWithRD, S any, M interface {
	*S
	proto.Message
}](ctx context.Context, c *session, what string) ([]M, error) {
	list, err := safe.StateListAll[R](ctx, c.State())
	if err != nil {
		return nil, unlessAbsent(what, err)
	}
	specs := make([]M, 0, list.Len())
	for r := range list.All() {
		spec := M(new(S))
		if err := proto.ResourceSpecToProto(r, spec); err != nil {
			return nil, fmt.Errorf("reading %s: %w", what, err)
		}
		specs = append(specs, spec)
	}
	return specs, nil
}

func readSelectableLinks(ctx context.Context, c *session) ([]canonical.Link, error) {
	statuses, err := safe.StateListAll[*network.LinkStatus](ctx, c.State())
	if err != nil {
		return nil, unlessAbsent("the links", err)
	}
	layers, err := safe.StateList[*network.LinkSpec](ctx, c.State(), resource.NewMetadata(network.ConfigNamespaceName, network.LinkSpecType, "", resource.VersionUndefined))
	if err != nil {
		return nil, unlessAbsent("the sources of the links' settings", err)
	}
	links := make([]canonical.Link, 0, statuses.Len())
	for r := range statuses.All() {
		link := canonical.Link{Name: r.Metadata().ID(), Physical: r.TypedSpec().Physical(), Status: &networkpb.LinkStatusSpec{}}
		if err := proto.ResourceSpecToProto(r, link.Status); err != nil {
			return nil, fmt.Errorf("reading the link %s: %w", link.Name, err)
		}
		names := slices.Collect(network.AllLinkNames(r))
		_, link.Preconfigured = layers.Find(func(s *network.LinkSpec) bool {
			layer := s.TypedSpec().ConfigLayer
			return (layer == network.ConfigCmdline || layer == network.ConfigPlatform) && slices.Contains(names, s.TypedSpec().Name)
		})
		links = append(links, link)
	}
	return links, nil
}
