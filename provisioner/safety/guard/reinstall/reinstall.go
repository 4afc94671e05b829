// Package reinstall is how the controller gets the guards of a removal, for the reinstallation of working nodes (I17). The
// package that has them imports the controller.
package reinstall

import (
	"context"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Source returns the guards of a cluster. It contacts no machine.
type Source func(context.Context, Query) (Guards, error)

// Query says who asks.
type Query struct {
	Cluster, Run string
	// Reload reads the inventory again. A daemon does not need that, because it has a Source for each generation.
	Reload bool
}

// Guards protect the working nodes of a cluster.
type Guards struct {
	Windows        maintenance.Windows
	MaxUnavailable lifecycle.Share
	// Granted are the risks that the inventory accepts.
	Granted  []approval.Risk
	Timeouts guard.Timeouts
	Custom   guard.Custom
	// NoWorkloadWait is as in rollout.Options.
	NoWorkloadWait bool
	// Hooks has the hooks that are owed. Calls for one cluster must not overlap.
	Hooks guard.Ledger
	// ReadClaims asks Kubernetes what a wipe would destroy on some machines.
	ReadClaims func(context.Context, ...*observation.Machine)
	// Connect reaches the Kubernetes API. With bare, a drain also evicts pods without a controller.
	Connect func(ctx context.Context, bare bool) (Cluster, error)
}

// Cluster is a running cluster.
type Cluster interface {
	guard.Kubernetes
	// Survey returns the standing of each machine.
	Survey(context.Context, ...*observation.Machine) ([]Standing, error)
}

// Standing is what the cluster says about taking one node away.
type Standing struct {
	// Node is its Node object. It is empty if there is none that is Ready, and then nothing is drained.
	Node string
	// Findings are those of its removal.
	Findings []finding.Finding
	// Missing is the extent of the storage faults among them.
	Missing int
}
