package host

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/pxe/assets"
)

// Know tells the cache what the schematics of nodes consist of, so that it can register those that the
// factory does not have.
func Know(cache *assets.Cache, nodes []inventory.Node) error {
	for _, n := range nodes {
		if n.Schematic == nil {
			continue
		}
		if _, err := cache.Know(*n.Schematic); err != nil {
			return fmt.Errorf("schematic of %s (%s): %w", n.ID(), n.Origin("schematic"), err)
		}
	}
	return nil
}

// Images lists the boot files of nodes, each once and sorted.
func Images(nodes []inventory.Node) []assets.Ref {
	refs := make([]assets.Ref, 0, 2*len(nodes))
	for _, n := range nodes {
		refs = append(refs, install.ImagesOf(n)...)
	}
	return eachOnce(refs)
}

// imagesOfPlan lists the boot files of the nodes that a run would boot.
func imagesOfPlan(plan install.Plan) []assets.Ref {
	var refs []assets.Ref
	for _, n := range plan.Nodes {
		if boots(n) {
			refs = append(refs, n.Images()...)
		}
	}
	return eachOnce(refs)
}

func boots(n install.PlanNode) bool {
	return n.Action == api.ActionInstall || n.Action == api.ActionResume
}

func eachOnce(refs []assets.Ref) []assets.Ref {
	slices.SortFunc(refs, func(a, b assets.Ref) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(refs)
}

// PullParallel limits the downloads from the Image Factory.
const PullParallel = 4

// pull fetches images. It is called before any machine is touched, because a machine whose image
// is missing would be stuck in iPXE.
func (h *Host) pull(ctx context.Context, refs []assets.Ref) error {
	var group errgroup.Group
	group.SetLimit(PullParallel)
	for _, ref := range refs {
		group.Go(func() error {
			if _, err := h.opts.Cache.Ensure(ctx, ref); err != nil {
				return fmt.Errorf("%w; no machine was touched", err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return err
	}
	return nil
}
