// Package hooks runs what users add to an upgrade: checks, which must pass before and after each node, and hooks, which
// run around a node or around the whole upgrade.
package hooks

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// Set contains the checks and hooks for the upgrade of one cluster.
type Set struct {
	Cluster string
	Checks  maintenance.Checks
	Hooks   maintenance.Hooks
	// Kubernetes returns the Kubernetes API of the cluster. It is called for each use, because the API may be
	// unavailable for a time.
	Kubernetes func(context.Context) (*kubernetes.Cluster, error)
	// LookTimeout limits all checks together. Patience is how long an upgrade waits for a check without a timeout.
	LookTimeout, Patience time.Duration
	// Poll is the time between two looks at a Job.
	Poll time.Duration
}

var _ guard.Custom = (*Set)(nil)

// ListChecks implements guard.Custom.
func (s *Set) ListChecks() maintenance.Checks { return s.Checks }
