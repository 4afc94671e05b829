package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/assets"
)

// Pull registers the installer's schematic only if the registry lacks the image, so that a site with a mirror never
// waits for the Image Factory.
func (t talosNodes) Pull(ctx context.Context, host, image string, progress func(string)) error {
	admin, err := t.admin(host)
	if err != nil {
		return err
	}
	missing := admin.Pull(ctx, host, image, progress)
	s := t.u.schematicOf(image)
	if s == nil || !errors.Is(missing, talos.ErrImageNotFound) {
		return missing
	}
	if err := assets.Register(ctx, t.u.FactoryClient, t.u.Factory, *s); err != nil {
		return fmt.Errorf("%w; registering the schematic failed: %w", missing, err)
	}
	return admin.Pull(ctx, host, image, progress)
}

// schematicOf returns the schematic of an installer, or nil if the inventory has only its ID.
func (u *Upgrade) schematicOf(installer string) *schematic.Schematic {
	image, err := rollout.ParseImage(installer)
	if err != nil {
		return nil
	}
	for _, n := range u.Live.LoadedTree().Nodes {
		if n.Schematic != nil && n.SchematicID == image.Schematic {
			return n.Schematic
		}
	}
	return nil
}
