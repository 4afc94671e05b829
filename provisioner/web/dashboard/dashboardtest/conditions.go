package dashboardtest

import (
	"context"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// Conditions computes those of all clusters from the data, by the rules of a daemon.
func (c *Control) Conditions(ctx context.Context, _ string) ([]api.Condition, error) {
	clusters, err := read(c, (*Data).listClusters)
	if err != nil {
		return nil, err
	}

	return condition.Read(ctx, conditionSource{c}, condition.Stored{}, clusters, c.Now())
}

func (d *Data) listClusters() []string {
	names := map[string]bool{}
	for _, n := range d.Fleet {
		names[n.Cluster] = true
	}

	for _, n := range d.Nodes {
		names[n.Cluster] = true
	}

	for _, h := range d.Holds {
		names[h.Cluster] = true
	}

	return slices.Sorted(maps.Keys(names))
}

// conditionSource has no jobs, restores or rotations, because Data lacks the records that a daemon has of them.
type conditionSource struct{ *Control }

// Nodes does not count for Control.Asked, which is about the calls of the dashboard.
func (s conditionSource) Nodes(_ context.Context, cluster string) ([]store.Node, error) {
	return s.readNodes(cluster)
}

func (conditionSource) Jobs(context.Context, string) ([]api.Job, error) { return nil, nil }

func (conditionSource) PendingRestores(context.Context) (api.PendingRestores, error) {
	return api.PendingRestores{}, nil
}

func (conditionSource) UnfinishedRotations(context.Context) (map[string]*record.Rotation, error) {
	return nil, nil
}
