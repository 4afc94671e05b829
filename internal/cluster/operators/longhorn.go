package operators

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/internal/cluster/workloads"
)

const longhornGroup = "longhorn.io"

// These types follow longhorn-manager, k8s/pkg/apis/longhorn/v1beta2.
type (
	longhornVolume struct {
		Metadata metadata `json:"metadata"`
		Spec     struct {
			NumberOfReplicas int `json:"numberOfReplicas"`
		} `json:"spec"`
		Status struct {
			State            string `json:"state"`
			Robustness       string `json:"robustness"`
			KubernetesStatus struct {
				Namespace string `json:"namespace"`
				PVCName   string `json:"pvcName"`
			} `json:"kubernetesStatus"`
		} `json:"status"`
	}

	longhornReplica struct {
		Spec struct {
			VolumeName string `json:"volumeName"`
			NodeID     string `json:"nodeID"`
			HealthyAt  string `json:"healthyAt"`
			FailedAt   string `json:"failedAt"`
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

// readLonghornVolumes also returns the nodes of the healthy replicas, by the name of their volume.
func readLonghornVolumes(ctx context.Context, c Cluster) ([]longhornVolume, map[string][]string, error) {
	volumes, err := list[longhornVolume](ctx, c, Query{Group: longhornGroup, Kind: "Volume"})
	if err != nil {
		return nil, nil, err
	}

	replicas, err := list[longhornReplica](ctx, c, Query{Group: longhornGroup, Kind: "Replica"})
	healthy := map[string][]string{}
	for _, r := range replicas {
		if r.Spec.HealthyAt != "" && r.Spec.FailedAt == "" {
			healthy[r.Spec.VolumeName] = append(healthy[r.Spec.VolumeName], r.Spec.NodeID)
		}
	}

	return volumes, healthy, err
}

func readLonghornFaults(ctx context.Context, c Cluster) ([]workloads.Fault, error) {
	volumes, healthy, err := readLonghornVolumes(ctx, c)
	if err != nil {
		return nil, err
	}

	var faults []workloads.Fault
	for _, v := range volumes {
		wanted := v.Spec.NumberOfReplicas
		missing := v.countMissing(len(healthy[v.Metadata.Name]))
		if missing <= 0 {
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

// readLonghornRules follows canDeleteInstanceManagerPDB in longhorn-manager, controller/instance_manager_controller.go.
func readLonghornRules(ctx context.Context, c Cluster) (evictionRule, error) {
	const keepsLastReplica = "block-if-contains-last-replica"
	settings, err := list[longhornSetting](ctx, c, Query{Group: longhornGroup, Kind: "Setting"})
	if err != nil {
		return nil, err
	}

	policy := keepsLastReplica
	if i := slices.IndexFunc(settings, func(s longhornSetting) bool { return s.Metadata.Name == "node-drain-policy" }); i >= 0 {
		policy = cmp.Or(settings[i].Value, policy)
	}
	if policy != keepsLastReplica {
		return func(*corev1.Pod, string) Eviction { return Eviction{} }, nil
	}

	volumes, healthy, err := readLonghornVolumes(ctx, c)
	if err != nil {
		return nil, err
	}

	alone := map[string][]longhornVolume{}
	for _, v := range volumes {
		getsNoMore := v.Spec.NumberOfReplicas == 1 || v.Status.State == "detached"
		if nodes := healthy[v.Metadata.Name]; getsNoMore && len(nodes) == 1 {
			alone[nodes[0]] = append(alone[nodes[0]], v)
		}
	}

	return func(pod *corev1.Pod, _ string) Eviction {
		return Eviction{Never: describeLastReplicas(alone[pod.Spec.NodeName])}
	}, nil
}

func describeLastReplicas(volumes []longhornVolume) string {
	if len(volumes) == 0 {
		return ""
	}

	cause := volumes[0].String() + " has its only healthy replica on the node"
	if others := len(volumes) - 1; others > 0 {
		cause += fmt.Sprintf(", like %d more", others)
	}

	return cause + ": give it a second one, which is only built while it is attached; for a reboot, Longhorn's setting node-drain-policy: allow-if-replica-is-stopped is enough"
}
