package operators

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const longhornGroup = "longhorn.io"

// These types follow longhorn-manager, k8s/pkg/apis/longhorn/v1beta2.
type (
	longhornVolume struct {
		Metadata metadata `json:"metadata"`
		Spec     struct {
			NumberOfReplicas int      `json:"numberOfReplicas"`
			NodeSelector     []string `json:"nodeSelector"`
			DiskSelector     []string `json:"diskSelector"`
		} `json:"spec"`
		Status struct {
			State            string `json:"state"`
			Robustness       string `json:"robustness"`
			KubernetesStatus struct {
				Namespace       string             `json:"namespace"`
				PVCName         string             `json:"pvcName"`
				PVStatus        string             `json:"pvStatus"`
				WorkloadsStatus []longhornWorkload `json:"workloadsStatus"`
			} `json:"kubernetesStatus"`
		} `json:"status"`

		// Replicas are objects of their own, which readLonghornVolumes adds.
		Replicas []longhornReplica `json:"-"`
	}

	longhornWorkload struct {
		PodName string `json:"podName"`
	}

	longhornReplica struct {
		Spec struct {
			VolumeName        string `json:"volumeName"`
			NodeID            string `json:"nodeID"`
			DiskID            string `json:"diskID"`
			DiskPath          string `json:"diskPath"`
			HealthyAt         string `json:"healthyAt"`
			FailedAt          string `json:"failedAt"`
			EvictionRequested bool   `json:"evictionRequested"`
		} `json:"spec"`
		Status struct {
			CurrentState string `json:"currentState"`
		} `json:"status"`
	}

	longhornNode struct {
		Metadata metadata `json:"metadata"`
		Spec     struct {
			AllowScheduling bool     `json:"allowScheduling"`
			Tags            []string `json:"tags"`
			Disks           map[string]struct {
				AllowScheduling bool     `json:"allowScheduling"`
				Tags            []string `json:"tags"`
			} `json:"disks"`
		} `json:"spec"`
	}

	longhornSetting struct {
		Metadata metadata `json:"metadata"`
		Value    string   `json:"value"`
	}
)

func (v longhornVolume) String() string {
	name := "Longhorn's volume " + v.Metadata.Name
	if claim := v.Status.KubernetesStatus; claim.PVCName != "" {
		name += " of the claim " + claim.Namespace + "/" + claim.PVCName
	}

	return name
}

func (r longhornReplica) isHealthy() bool { return r.Spec.HealthyAt != "" && r.Spec.FailedAt == "" }

// readLonghornVolumes also returns the nodes of the healthy replicas, by the name of their volume.
func readLonghornVolumes(ctx context.Context, c Cluster) ([]longhornVolume, map[string][]string, error) {
	volumes, err := list[longhornVolume](ctx, c, Query{Group: longhornGroup, Kind: "Volume"})
	if err != nil {
		return nil, nil, err
	}

	replicas, err := list[longhornReplica](ctx, c, Query{Group: longhornGroup, Kind: "Replica"})
	all, healthy := map[string][]longhornReplica{}, map[string][]string{}
	for _, r := range replicas {
		all[r.Spec.VolumeName] = append(all[r.Spec.VolumeName], r)
		if r.isHealthy() {
			healthy[r.Spec.VolumeName] = append(healthy[r.Spec.VolumeName], r.Spec.NodeID)
		}
	}
	for i := range volumes {
		volumes[i].Replicas = all[volumes[i].Metadata.Name]
	}

	return volumes, healthy, err
}

// readLonghornNodes returns none after an error. Each volume must then have all the replicas that it wants (I14).
func readLonghornNodes(ctx context.Context, c Cluster) []longhornNode {
	nodes, err := list[longhornNode](ctx, c, Query{Group: longhornGroup, Kind: "Node"})
	if err != nil {
		return nil
	}

	return nodes
}

func readLonghornFaults(ctx context.Context, c Cluster) ([]workloads.Fault, error) {
	volumes, healthy, err := readLonghornVolumes(ctx, c)
	if err != nil {
		return nil, err
	}
	nodes := readLonghornNodes(ctx, c)

	var faults []workloads.Fault
	for _, v := range volumes {
		wanted := v.Spec.NumberOfReplicas
		missing := v.countMissing(len(healthy[v.Metadata.Name]))
		if missing <= 0 || v.lacksOnlyNodes(nodes) {
			continue
		}

		text := fmt.Sprintf("%s has %d of %d replicas healthy", v, max(wanted-missing, 0), wanted)
		if v.Status.Robustness == "faulted" {
			text = v.String() + " is faulted, and must be salvaged or deleted"
		}
		faults = append(faults, workloads.Fault{Key: "Volume " + v.Metadata.String(), Missing: missing, Text: text})
	}

	return faults, nil
}

func (v longhornVolume) countMissing(healthy int) int {
	missing := v.Spec.NumberOfReplicas - healthy
	switch {
	case v.Status.Robustness == "faulted":
		return max(v.Spec.NumberOfReplicas, 1)
	case v.Status.Robustness == "degraded", v.Status.State == "attached" && v.Status.Robustness == "unknown": // its engine is lost
		return max(missing, 1)
	case v.Status.State == "detached": // nothing writes to it, and it is not rebuilt
		return 0
	case healthy == 0: // it is attached for the first time
		return 0
	}

	return missing
}

// lacksOnlyNodes is true for a volume that wants more replicas than it has storage nodes, and has a healthy one on each.
// It is degraded for good, and as redundant as it can be. Longhorn's defaults create such volumes on two workers.
func (v longhornVolume) lacksOnlyNodes(nodes []longhornNode) bool {
	isAttached := v.Status.State == "attached"
	if v.Status.Robustness == "faulted" || isAttached && v.Status.Robustness == "unknown" {
		return false
	}

	storing := v.findStorageNodes(nodes)
	lacksReplica := func(node string) bool {
		return !slices.ContainsFunc(v.Replicas, func(r longhornReplica) bool {
			return r.Spec.NodeID == node && r.isHealthy() && (r.Status.CurrentState == "running" || !isAttached)
		})
	}

	return len(storing) > 0 && len(storing) < v.Spec.NumberOfReplicas && !slices.ContainsFunc(storing, lacksReplica)
}

// findStorageNodes returns the nodes that have a replica of the volume or may get one, or none if the nodes are unknown.
// Only their settings count, because a node that is down, cordoned or full has not stopped being one.
func (v longhornVolume) findStorageNodes(nodes []longhornNode) []string {
	if len(nodes) == 0 {
		return nil
	}

	var names []string
	for _, node := range nodes {
		if node.accepts(v) {
			names = append(names, node.Metadata.Name)
		}
	}
	for _, r := range v.Replicas {
		if r.Spec.NodeID != "" {
			names = append(names, r.Spec.NodeID)
		}
	}
	slices.Sort(names)

	return slices.Compact(names)
}

// accepts follows longhorn-manager, scheduler/replica_scheduler.go.
func (n longhornNode) accepts(v longhornVolume) bool {
	if !n.Spec.AllowScheduling || !sets.New(n.Spec.Tags...).HasAll(v.Spec.NodeSelector...) {
		return false
	}

	for _, disk := range n.Spec.Disks {
		if disk.AllowScheduling && sets.New(disk.Tags...).HasAll(v.Spec.DiskSelector...) {
			return true
		}
	}

	return false
}
