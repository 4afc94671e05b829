package operators

import (
	"context"

	corev1 "k8s.io/api/core/v1"
)

const postgresGroup = "postgresql.cnpg.io"

// postgresCluster follows cloudnative-pg, api/v1/cluster_types.go.
type postgresCluster struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Instances             int   `json:"instances"`
		EnablePDB             *bool `json:"enablePDB"`
		NodeMaintenanceWindow struct {
			InProgress bool  `json:"inProgress"`
			ReusePVC   *bool `json:"reusePVC"`
		} `json:"nodeMaintenanceWindow"`
	} `json:"spec"`
}

// keepsOnlyInstance is true if the primary has a budget, and no replica to switch over to.
func (c postgresCluster) keepsOnlyInstance() bool {
	isOn := func(setting *bool) bool { return setting == nil || *setting }
	window := c.Spec.NodeMaintenanceWindow
	isInMaintenance := window.InProgress && isOn(window.ReusePVC)

	return c.Spec.Instances == 1 && isOn(c.Spec.EnablePDB) && !isInMaintenance
}

func readPostgresRules(ctx context.Context, c Cluster) (evictionRule, error) {
	clusters, err := list[postgresCluster](ctx, c, Query{Group: postgresGroup, Kind: "Cluster"})
	if err != nil {
		return nil, err
	}

	kept := map[metadata]bool{}
	for _, cluster := range clusters {
		kept[cluster.Metadata] = cluster.keepsOnlyInstance()
	}

	return func(pod *corev1.Pod, owner string) Eviction {
		cluster := metadata{Namespace: pod.Namespace, Name: owner}
		isRunning := pod.Status.Phase == corev1.PodRunning
		if !kept[cluster] || !isRunning {
			return Eviction{}
		}

		return Eviction{Never: "CloudNativePG's Cluster " + cluster.String() +
			" has one instance, which its budget never lets go: add an instance, or set enablePDB: false to accept its downtime"}
	}, nil
}
