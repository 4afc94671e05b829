package operators

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
	corev1 "k8s.io/api/core/v1"
)

// These are values of Longhorn's setting node-drain-policy.
const (
	keepsLastReplica     = "block-if-contains-last-replica"
	allowsStoppedReplica = "allow-if-replica-is-stopped"
	evictsReplicas       = "block-for-eviction"
	evictsLastReplica    = "block-for-eviction-if-contains-last-replica"
)

// readLonghornRules follows canDeleteInstanceManagerPDB in longhorn-manager, controller/instance_manager_controller.go.
func readLonghornRules(ctx context.Context, c Cluster) (evictionRule, error) {
	settings, err := list[longhornSetting](ctx, c, Query{Group: longhornGroup, Kind: "Setting"})
	if err != nil {
		return nil, err
	}

	policy := keepsLastReplica
	if i := slices.IndexFunc(settings, func(s longhornSetting) bool { return s.Metadata.Name == "node-drain-policy" }); i >= 0 {
		policy = cmp.Or(settings[i].Value, policy)
	}

	volumes, healthy, err := readLonghornVolumes(ctx, c)
	if err != nil {
		return nil, err
	}

	var last map[string]lastReplicas
	if policy == keepsLastReplica || policy == allowsStoppedReplica {
		last = findLastReplicas(ctx, c, volumes, healthy)
	}

	return func(pod *corev1.Pod, _ string) Eviction {
		node := pod.Spec.NodeName
		if policy == evictsReplicas || policy == evictsLastReplica {
			return Eviction{Setback: describeUnmoved(findLeaving(volumes, node))}
		}

		return Eviction{Never: last[node].describe(policy)}
	}, nil
}

// lastReplicas are the volumes whose only healthy replica is on one node, and which get no second one.
type lastReplicas struct {
	// running are those that stay in use when the node is drained, and stopped the others.
	running, stopped []longhornVolume
}

// findLastReplicas returns them by node.
func findLastReplicas(ctx context.Context, c Cluster, volumes []longhornVolume, healthy map[string][]string) map[string]lastReplicas {
	nodes := readLonghornNodes(ctx, c)
	users := volumeUsers{cluster: c, pods: map[string][]corev1.Pod{}}

	found := map[string]lastReplicas{}
	for _, v := range volumes {
		places := slices.Compact(slices.Sorted(slices.Values(healthy[v.Metadata.Name])))
		getsNoMore := v.Spec.NumberOfReplicas == 1 || v.Status.State == "detached" || len(v.findStorageNodes(nodes)) == 1
		if !getsNoMore || len(places) != 1 {
			continue
		}

		last := found[places[0]]
		if v.Status.State != "detached" && users.outlastDrain(ctx, v, places[0]) {
			last.running = append(last.running, v)
		} else {
			last.stopped = append(last.stopped, v)
		}
		found[places[0]] = last
	}

	return found
}

// describe returns "" if Longhorn lets the node go.
func (l lastReplicas) describe(policy string) string {
	switch {
	case len(l.running) > 0:
		remedy := "give it a second one"
		if policy == allowsStoppedReplica {
			remedy += ", or stop its workload"
		}

		return describeLastReplicas(l.running) + ", and a pod would keep using it from another node: " + remedy
	case len(l.stopped) > 0 && policy == keepsLastReplica:
		return describeLastReplicas(l.stopped) + ": give it a second one, which is only built while it is attached; " +
			"for a reboot, Longhorn's setting node-drain-policy: " + allowsStoppedReplica + " is enough"
	}

	return ""
}

func describeLastReplicas(volumes []longhornVolume) string {
	cause := volumes[0].String() + " has its only healthy replica on the node"
	if others := len(volumes) - 1; others > 0 {
		cause += fmt.Sprintf(", like %d more", others)
	}

	return cause
}

// volumeUsers lists the pods of each namespace once.
type volumeUsers struct {
	cluster Cluster
	pods    map[string][]corev1.Pod
}

// outlastDrain reports whether a pod uses the volume after the drain of a node. It is true if that is unknown (I14).
func (u volumeUsers) outlastDrain(ctx context.Context, v longhornVolume, node string) bool {
	claim := v.Status.KubernetesStatus
	if len(claim.WorkloadsStatus) == 0 {
		return false
	}

	if _, isListed := u.pods[claim.Namespace]; !isListed {
		pods, err := list[corev1.Pod](ctx, u.cluster, Query{Kind: "Pod", Namespace: claim.Namespace})
		if err != nil {
			return true
		}
		u.pods[claim.Namespace] = pods
	}

	return slices.ContainsFunc(u.pods[claim.Namespace], func(pod corev1.Pod) bool {
		hasEnded := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		if hasEnded || pod.Spec.NodeName == "" || !slices.Contains(claim.WorkloadsStatus, longhornWorkload{PodName: pod.Name}) {
			return false
		}
		if pod.Spec.NodeName != node {
			return true
		}

		moves, err := u.cluster.CanMove(ctx, &pod)

		return moves || err != nil
	})
}

// findLeaving returns the volumes whose replica Longhorn wants to move off a node (shouldEvictReplica in node_controller.go).
func findLeaving(volumes []longhornVolume, node string) (leaving []longhornVolume) {
	for _, v := range volumes {
		if slices.ContainsFunc(v.Replicas, func(r longhornReplica) bool { return r.Spec.NodeID == node && r.Spec.EvictionRequested }) {
			leaving = append(leaving, v)
		}
	}

	return leaving
}

func describeUnmoved(leaving []longhornVolume) string {
	if len(leaving) == 0 {
		return ""
	}

	return "the replica of " + leaving[0].String() + " has not moved off the node: " +
		"give it a node with room that has none of its replicas, or change Longhorn's setting node-drain-policy"
}

// findReplicaMigration follows EvictReplicas in longhorn-manager, controller/volume_controller.go, which builds a further
// replica before it deletes the one that must leave.
func findReplicaMigration(ctx context.Context, c Cluster, pod *corev1.Pod, _ string) Migration {
	volumes, _, err := readLonghornVolumes(ctx, c)
	if err != nil {
		return Migration{}
	}

	isBuilt := func(r longhornReplica) bool {
		return r.Status.CurrentState == "running" && r.Spec.HealthyAt == "" && r.Spec.FailedAt == "" && !r.Spec.EvictionRequested
	}

	leaving := findLeaving(volumes, pod.Spec.NodeName)
	if !slices.ContainsFunc(leaving, func(v longhornVolume) bool { return slices.ContainsFunc(v.Replicas, isBuilt) }) {
		return Migration{}
	}

	return Migration{Text: "Longhorn is moving " + english.Plural(len(leaving), "replica", "") + " off the node", Left: len(leaving)}
}
