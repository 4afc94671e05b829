package operators

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// ReadClaims says where the data of the cluster's persistent volumes lies. With an error, it returns what it could read.
func ReadClaims(ctx context.Context, c Cluster) (workloads.Claims, error) {
	nodes, err := list[corev1.Node](ctx, c, Query{Kind: "Node"})
	if err != nil {
		return workloads.Claims{}, err
	}

	volumes, err := list[corev1.PersistentVolume](ctx, c, Query{Kind: "PersistentVolume"})
	found := claimSet{nodes: nodes, volumes: volumes, byName: map[string]workloads.Claim{}}
	found.addLocalVolumes()

	// An operator knows more about its own volumes, so it replaces their entries.
	for _, add := range []func(context.Context, Cluster) error{found.addLonghorn, found.addLinstor, found.addPostgres, found.addCeph} {
		err = errors.Join(err, add(ctx, c))
	}

	return found.collect(), err
}

// ListHostPaths returns the paths on a Node to which its pods can write. Those of a Node that is down stay listed.
func ListHostPaths(ctx context.Context, c Cluster, node string) ([]string, error) {
	pods, err := list[corev1.Pod](ctx, c, Query{Kind: "Pod", Fields: "spec.nodeName=" + node})

	var paths []string
	for i := range pods {
		for _, volume := range pods[i].Spec.Volumes {
			if volume.HostPath != nil && isWritten(&pods[i], volume.Name) {
				paths = append(paths, volume.HostPath.Path)
			}
		}
	}

	return paths, err
}

func isWritten(pod *corev1.Pod, volume string) bool {
	writes := func(mount corev1.VolumeMount) bool { return mount.Name == volume && !mount.ReadOnly }

	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, writes)
	})
}

// claimSet collects the claims of one reading.
type claimSet struct {
	nodes   []corev1.Node
	volumes []corev1.PersistentVolume
	byName  map[string]workloads.Claim
}

func (s claimSet) collect() workloads.Claims {
	claims := workloads.Claims{Nodes: map[string]string{}}
	for i := range s.nodes {
		name := s.nodes[i].Name
		claims.Nodes[name] = name
		for _, address := range s.nodes[i].Status.Addresses {
			claims.Nodes[address.Address] = name
		}
	}

	for _, claim := range s.byName {
		claims.All = append(claims.All, claim)
	}
	slices.SortFunc(claims.All, func(a, b workloads.Claim) int { return cmp.Compare(a.Name, b.Name) })

	return claims
}

func (s claimSet) isReady(node string) bool {
	i := slices.IndexFunc(s.nodes, func(n corev1.Node) bool { return n.Name == node })

	return i >= 0 && slices.ContainsFunc(s.nodes[i].Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// findName returns the name by which an operator accepts the loss of a PersistentVolume. A released one goes by its own
// name, because its claim may have got a new volume since.
func (s claimSet) findName(volume string) string {
	i := slices.IndexFunc(s.volumes, func(v corev1.PersistentVolume) bool { return v.Name == volume })
	if i < 0 {
		return volume
	}

	return nameClaim(&s.volumes[i])
}

func nameClaim(volume *corev1.PersistentVolume) string {
	if claim := volume.Spec.ClaimRef; claim != nil && volume.Status.Phase == corev1.VolumeBound {
		return claim.Namespace + "/" + claim.Name
	}

	return volume.Name
}

func (s claimSet) addLocalVolumes() {
	for i := range s.volumes {
		volume := &s.volumes[i]
		isRetained := volume.Status.Phase == corev1.VolumeReleased &&
			volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain

		node := s.findOnlyNode(volume)
		if node == "" || volume.Status.Phase != corev1.VolumeBound && !isRetained {
			continue
		}

		only := workloads.Copy{Node: node, Path: findPath(volume), Current: s.isReady(node)}
		name := nameClaim(volume)
		s.byName[name] = workloads.Claim{Name: name, Kind: "a local volume", Copies: []workloads.Copy{only}}
	}
}

func findPath(volume *corev1.PersistentVolume) string {
	switch source := volume.Spec.PersistentVolumeSource; {
	case source.Local != nil:
		return source.Local.Path
	case source.HostPath != nil:
		return source.HostPath.Path
	}

	return ""
}

// areaLabels tie a volume to where it can be reached, and say nothing about where it is stored.
var areaLabels = []string{corev1.LabelTopologyZone, corev1.LabelTopologyRegion, corev1.LabelOSStable, corev1.LabelArchStable}

// findOnlyNode returns "" unless a volume is tied to one Node. Drivers have their own labels for that.
func (s claimSet) findOnlyNode(volume *corev1.PersistentVolume) string {
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil || len(affinity.Required.NodeSelectorTerms) != 1 {
		return ""
	}

	term := affinity.Required.NodeSelectorTerms[0]
	for _, rule := range slices.Concat(term.MatchFields, term.MatchExpressions) {
		if rule.Operator != corev1.NodeSelectorOpIn || len(rule.Values) != 1 || slices.Contains(areaLabels, rule.Key) {
			continue
		}

		switch labelled := s.listLabelled(rule.Key, rule.Values[0]); len(labelled) {
		case 0: // its Node may have been deleted
			return rule.Values[0]
		case 1:
			return labelled[0]
		}
	}

	return ""
}

func (s claimSet) listLabelled(key, value string) (names []string) {
	for i := range s.nodes {
		if s.nodes[i].Labels[key] == value {
			names = append(names, s.nodes[i].Name)
		}
	}

	return names
}
