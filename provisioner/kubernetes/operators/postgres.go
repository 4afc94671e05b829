package operators

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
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
	Status struct {
		ReadyInstances int `json:"readyInstances"`
	} `json:"status"`
}

// readPostgresFaults leaves out a database without any Ready instance, such as a hibernated one, which has nothing to lose.
func readPostgresFaults(ctx context.Context, c Cluster) ([]workloads.Fault, error) {
	clusters, err := list[postgresCluster](ctx, c, Query{Group: postgresGroup, Kind: "Cluster"})
	if err != nil {
		return nil, err
	}

	clusters = slices.DeleteFunc(clusters, func(cluster postgresCluster) bool { return cluster.Spec.Instances <= 1 })
	if len(clusters) == 0 {
		return nil, errNoData
	}

	var faults []workloads.Fault
	for _, cluster := range clusters {
		ready, wanted := cluster.Status.ReadyInstances, cluster.Spec.Instances
		if ready == 0 || ready >= wanted {
			continue
		}

		name := "Cluster " + cluster.Metadata.String()
		text := fmt.Sprintf("CloudNativePG's %s has %d of %d instances Ready", name, ready, wanted)
		faults = append(faults, workloads.Fault{Key: name, Missing: wanted - ready, Text: text})
	}

	return faults, nil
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
