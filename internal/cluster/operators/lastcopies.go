package operators

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// FindLastCopies names the volumes whose data is only on one node, by that node. It leaves out what it cannot read.
func FindLastCopies(ctx context.Context, c Cluster) map[string][]string {
	found := map[string][]string{}

	volumes, _ := list[corev1.PersistentVolume](ctx, c, Query{Kind: "PersistentVolume"})
	for i := range volumes {
		claim, node := volumes[i].Spec.ClaimRef, findOnlyNode(&volumes[i])
		if claim != nil && node != "" && volumes[i].Status.Phase == corev1.VolumeBound {
			found[node] = append(found[node], "the local volume of the claim "+claim.Namespace+"/"+claim.Name)
		}
	}

	replicated, healthy, _ := readLonghornVolumes(ctx, c)
	for _, v := range replicated {
		nodes := slices.Compact(slices.Sorted(slices.Values(healthy[v.Metadata.Name])))
		if len(nodes) == 1 {
			found[nodes[0]] = append(found[nodes[0]], v.String())
		}
	}

	return found
}

// findOnlyNode returns "" unless a volume is tied to one value. Drivers have their own labels for a node's name.
func findOnlyNode(volume *corev1.PersistentVolume) string {
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil || len(affinity.Required.NodeSelectorTerms) != 1 {
		return ""
	}

	for _, rule := range affinity.Required.NodeSelectorTerms[0].MatchExpressions {
		if rule.Operator == corev1.NodeSelectorOpIn && len(rule.Values) == 1 {
			return rule.Values[0]
		}
	}

	return ""
}
