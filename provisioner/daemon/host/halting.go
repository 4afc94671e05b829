package host

import (
	"context"
	"sync"

	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/pxe/assets"
)

// haltingImages has, for each signed image, the schematic of a cached one that halts at an installation.
type haltingImages struct {
	mu         sync.Mutex
	schematics map[assets.Ref]string
}

func (h *haltingImages) find(signed assets.Ref) string {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.schematics[signed]
}

func (h *haltingImages) set(signed assets.Ref, schematic string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.schematics == nil {
		h.schematics = map[assets.Ref]string{}
	}
	h.schematics[signed] = schematic
}

// pullHaltingImages fetches those of a plan. A site that cannot reach a factory still installs.
func (h *Host) pullHaltingImages(ctx context.Context, plan install.Plan) {
	tried := map[assets.Ref]bool{}
	for _, n := range plan.Nodes {
		signed, mayHalt := n.SignedImage()
		if !mayHalt || !boots(n) || tried[signed] {
			continue
		}

		tried[signed] = true

		schematic, err := h.pullHaltingImage(ctx, signed)
		if err != nil {
			h.opts.Log.Warn("no signed image that halts at an installation could be fetched", "image", signed.String(), "error", err)
		}
		h.halting.set(signed, schematic)
	}
}

// pullHaltingImage returns the ID of the image's schematic.
func (h *Host) pullHaltingImage(ctx context.Context, signed assets.Ref) (string, error) {
	content, err := h.opts.Cache.ReadSchematic(ctx, signed.Schematic)
	if err != nil {
		return "", err
	}

	content.Customization.ExtraKernelArgs = commandline.WithHalt(content.Customization.ExtraKernelArgs)

	halting := signed
	if halting.Schematic, err = h.opts.Cache.Know(content); err != nil {
		return "", err
	}
	if _, err := h.opts.Cache.Ensure(ctx, halting); err != nil {
		return "", err
	}

	return halting.Schematic, nil
}
