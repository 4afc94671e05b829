// Package clients is how an upgrade or a removal reaches machines. A test can replace the clients with
// ones that need no network, and so run that work on a virtual clock.
package clients

import (
	"context"

	"github.com/talos-provision/provision/internal/safety/observation"
	"github.com/talos-provision/provision/internal/safety/power"
	"github.com/talos-provision/provision/internal/safety/preflight"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// Talos asks and changes the nodes of one cluster. talos.Admin implements it.
type Talos interface {
	upgrade.Talos
	preflight.EtcdRemover
	preflight.Resetter
	preflight.VolumeResetter
	BootSettings(ctx context.Context, host string) (talos.BootSettings, error)
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	SetComponent(ctx context.Context, host string, component talos.Component, image string) error
	PullComponent(ctx context.Context, host string, component talos.Component, image string, progress func(string)) error
	VIPs(ctx context.Context, host string) ([]talos.VIP, error)
	ResignVIPs(ctx context.Context, host string) error
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
}

// Set has the clients of one upgrade or removal.
type Set struct {
	Dial func(context.Context, inventory.Node) (power.Client, error)
	// Talos returns the client for a node. It asks confirm before each change (I5).
	Talos func(n inventory.Node, confirm func(identity.Facts) error) Talos
	// Disks is for nodes in maintenance mode. It may be nil.
	Disks preflight.DiskProber
	// Observer returns a new observer that has only Probe, Admin and Config.
	Observer func() *observation.Observer
	// Kubernetes is nil if the API is to be reached with a kubeconfig.
	Kubernetes upgrade.Kubernetes
	// Custom is nil if the checks and hooks are those of the configuration.
	Custom upgrade.Custom
}

type key struct{}

// With returns a context for work that uses other clients than the real ones. They travel in the
// context because the options of that work are public.
func With(ctx context.Context, s Set) context.Context { return context.WithValue(ctx, key{}, s) }

// Of returns the clients of With, or else usual.
func Of(ctx context.Context, usual Set) Set {
	if s, replaced := ctx.Value(key{}).(Set); replaced {
		return s
	}
	return usual
}
