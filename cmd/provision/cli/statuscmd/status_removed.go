package statuscmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// withRemovals marks the nodes that were removed from their cluster, which deletes their records. A running daemon says
// that in their health.
func withRemovals(ctx context.Context, s *session.Session, nodes []heldNode) []heldNode {
	if !slices.ContainsFunc(nodes, func(n heldNode) bool { return n.State == "" && n.Health.Reason == api.ReasonNotProbed }) {
		return nodes
	}
	known, err := s.KnownMachines(ctx)
	if err != nil {
		s.Log.Info("cannot read from the state which nodes were removed", "error", err)
		return nodes
	}
	for i, n := range nodes {
		nodes[i].removed = known.WasRemoved(n.Cluster, n.Name)
	}
	return nodes
}

func (n heldNode) lastJob() string {
	if n.State != "" {
		return cmp.Or(n.label, n.State)
	}
	return jobWithoutRecord(n.removed || n.Health.Reason == api.ReasonRemoved)
}

// jobWithoutRecord stands for the state of a node that has no record.
func jobWithoutRecord(removed bool) string {
	if removed {
		return "Removed"
	}
	return notRunYet
}
