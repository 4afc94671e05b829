package guard

import (
	"context"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// ReinstallSource returns the guards of a cluster. It contacts no machine.
type ReinstallSource func(context.Context, ReinstallQuery) (Reinstall, error)

// ReinstallQuery says who asks.
type ReinstallQuery struct {
	Cluster, Run string
	// Reload reads the inventory again. A daemon does not need that, because it has a ReinstallSource for each generation.
	Reload bool
}

// Reinstall protect the working nodes of a cluster.
type Reinstall struct {
	Windows        maintenance.Windows
	MaxUnavailable lifecycle.Share
	// Granted are the risks that the inventory accepts.
	Granted  []approval.Risk
	Timeouts Timeouts
	Custom   Custom
	// NoWorkloadWait is as in rollout.Options.
	NoWorkloadWait bool
	// Hooks has the hooks that are owed. Calls for one cluster must not overlap.
	Hooks Ledger
	// ReadClaims asks Kubernetes what a wipe would destroy on some machines.
	ReadClaims func(context.Context, ...*observation.Machine)
	// Connect reaches the Kubernetes API. With bare, a drain also evicts pods without a controller.
	Connect func(ctx context.Context, bare bool) (Cluster, error)
}

// Cluster is a running cluster.
type Cluster interface {
	Kubernetes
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
