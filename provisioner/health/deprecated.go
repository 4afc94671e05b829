package health

import (
	"context"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Admin asks nodes of a running cluster through their Talos API.
//
// Deprecated: No function takes an Admin. Use talos.Admin.
type Admin interface {
	Inspect(ctx context.Context, host string) talos.Running
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	Health(ctx context.Context, host string, request talos.HealthRequest, progress func(string)) error
}
