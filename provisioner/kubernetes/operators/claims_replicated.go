package operators

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// longhornDefaultPath is the default of Longhorn's setting default-data-path.
const longhornDefaultPath = "/var/lib/longhorn"

// longhornDisks follows longhorn-manager, k8s/pkg/apis/longhorn/v1beta2/node.go.
type longhornDisks struct {
	Metadata metadata `json:"metadata"`
	Status   struct {
		Disks map[string]struct {
			UUID       string `json:"diskUUID"`
			Conditions []struct {
				Type   string `json:"type"`
				Status string `json:"status"`
			} `json:"conditions"`
		} `json:"diskStatus"`
	} `json:"status"`
}

func (s claimSet) addLonghorn(ctx context.Context, c Cluster) error {
	volumes, _, err := readLonghornVolumes(ctx, c)
	if err != nil || len(volumes) == 0 {
		return err
	}

	nodes, err := list[longhornDisks](ctx, c, Query{Group: longhornGroup, Kind: "Node"})
	readyDisks := findReadyDisks(nodes)

	for _, v := range volumes {
		claim := workloads.Claim{Name: s.findName(v.Metadata.Name), Kind: "a volume of Longhorn", Replicated: true}
		claim.Detached = v.Status.State != "attached"
		if known := v.Status.KubernetesStatus; claim.Name == v.Metadata.Name && known.PVCName != "" && known.PVStatus == "Bound" {
			claim.Name = known.Namespace + "/" + known.PVCName
		}

		for _, r := range v.listBestReplicas() {
			// A wiped disk is no longer Ready, although the replicas of a detached volume on it stay healthy.
			hasDisk := r.Spec.DiskID == "" || readyDisks[r.Spec.DiskID]
			replica := workloads.Copy{Node: r.Spec.NodeID, Path: cmp.Or(r.Spec.DiskPath, longhornDefaultPath)}
			replica.Current = r.isHealthy() && hasDisk && s.isReady(r.Spec.NodeID)
			if claim.Detached {
				replica.Confirmed, _ = time.Parse(time.RFC3339, r.Spec.HealthyAt) // its disk's state remains as a check
			}

			claim.Copies = append(claim.Copies, replica)
		}

		s.byName[claim.Name] = claim
	}

	return err
}

func findReadyDisks(nodes []longhornDisks) map[string]bool {
	ready := map[string]bool{}
	for _, node := range nodes {
		for _, disk := range node.Status.Disks {
			for _, condition := range disk.Conditions {
				if condition.Type == "Ready" && condition.Status == "True" {
					ready[disk.UUID] = true
				}
			}
		}
	}

	return ready
}

// listBestReplicas returns the healthy replicas. A volume without any can still be salvaged from those that have failed.
func (v longhornVolume) listBestReplicas() []longhornReplica {
	withData := slices.DeleteFunc(slices.Clone(v.Replicas), func(r longhornReplica) bool { return r.Spec.HealthyAt == "" })
	if !slices.ContainsFunc(withData, longhornReplica.isHealthy) {
		return withData
	}

	return slices.DeleteFunc(withData, func(r longhornReplica) bool { return !r.isHealthy() })
}

// addLinstor leaves the volumes to their node affinity if the controller cannot be asked by design.
func (s claimSet) addLinstor(ctx context.Context, c Cluster) error {
	replicas, err := readLinstorResources(ctx, c)
	if errors.Is(err, errNoData) || errors.As(err, new(uncheckedError)) {
		return nil
	}

	byResource := map[string][]linstorResource{}
	for _, r := range slices.DeleteFunc(replicas, linstorResource.hasNoData) {
		byResource[r.Name] = append(byResource[r.Name], r)
	}

	for resource, replicas := range byResource {
		claim := workloads.Claim{Name: s.findName(resource), Kind: "a volume of Piraeus", Replicated: true}
		isSplit := len(findDisconnected(replicas)) > 0
		for _, r := range replicas {
			claim.Copies = append(claim.Copies, workloads.Copy{Node: r.Node, Current: r.findBadState() == "" && !isSplit})
		}

		s.byName[claim.Name] = claim
	}

	return err
}

// addPostgres counts the other Ready instances of a database as copies of each instance's claims.
func (s claimSet) addPostgres(ctx context.Context, c Cluster) error {
	const cluster = "cnpg.io/cluster"

	pods, err := s.listPods(ctx, c, cluster+",cnpg.io/podRole=instance")
	if err != nil {
		return err
	}

	return s.eachLocalClaim(ctx, c, cluster, func(pvc *corev1.PersistentVolumeClaim, claim *workloads.Claim) {
		claim.Kind = "a volume of CloudNativePG"
		s.addPeers(claim, pods, func(pod *corev1.Pod) bool {
			return pod.Namespace == pvc.Namespace && pod.Labels[cluster] == pvc.Labels[cluster]
		})
	})
}

// addCeph counts the other daemons as copies of the claim of an OSD or a monitor. Only Ceph knows which OSDs share data, so
// all other hosts must stay.
func (s claimSet) addCeph(ctx context.Context, c Cluster) error {
	clusters, err := list[cephCluster](ctx, c, Query{Group: rookGroup, Kind: "CephCluster"})
	if err != nil || len(clusters) == 0 {
		return err
	}

	pods, err := s.listPods(ctx, c, "app in (rook-ceph-osd,rook-ceph-mon)")
	for app, selector := range map[string]string{"rook-ceph-osd": "ceph.rook.io/DeviceSet", "rook-ceph-mon": "app=rook-ceph-mon"} {
		err = errors.Join(err, s.eachLocalClaim(ctx, c, selector, func(pvc *corev1.PersistentVolumeClaim, claim *workloads.Claim) {
			i := slices.IndexFunc(clusters, func(ceph cephCluster) bool { return ceph.Metadata.Namespace == pvc.Namespace })
			if i < 0 || !clusters[i].hasAllData() {
				return
			}

			claim.Kind = "a volume of Rook"
			s.addPeers(claim, pods, func(pod *corev1.Pod) bool { return pod.Namespace == pvc.Namespace && pod.Labels["app"] == app })
			claim.Needed = len(claim.Copies) - 1
		}))
	}

	return err
}

// hasAllData is false if some data may be on one host alone, or if Ceph cannot be asked.
func (ceph cephCluster) hasAllData() bool {
	doubts := []string{"PG_AVAILABILITY", "OBJECT_UNFOUND", "POOL_NO_REDUNDANCY", "error"}

	return ceph.Status.Ceph.LastChecked != "" && !slices.ContainsFunc(doubts, func(check string) bool {
		_, isRaised := ceph.Status.Ceph.Details[check]

		return isRaised
	})
}

// listPods spares a cluster without local volumes the request.
func (s claimSet) listPods(ctx context.Context, c Cluster, selector string) ([]corev1.Pod, error) {
	if len(s.byName) == 0 {
		return nil, nil
	}

	return list[corev1.Pod](ctx, c, Query{Kind: "Pod", Selector: selector})
}

// eachLocalClaim lets change complete each selected claim that has one copy so far.
func (s claimSet) eachLocalClaim(
	ctx context.Context, c Cluster, selector string, change func(*corev1.PersistentVolumeClaim, *workloads.Claim),
) error {
	if len(s.byName) == 0 {
		return nil
	}

	selected, err := list[corev1.PersistentVolumeClaim](ctx, c, Query{Kind: "PersistentVolumeClaim", Selector: selector})
	for i := range selected {
		claim, found := s.byName[selected[i].Namespace+"/"+selected[i].Name]
		if found && len(claim.Copies) == 1 {
			change(&selected[i], &claim)
			s.byName[claim.Name] = claim
		}
	}

	return err
}

// addPeers gives a claim a copy on each further Node with a Ready pod that replicates its data.
func (s claimSet) addPeers(claim *workloads.Claim, pods []corev1.Pod, replicates func(*corev1.Pod) bool) {
	claim.Replicated, claim.Detached = true, false

	for i := range pods {
		pod := &pods[i]
		isReady := pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		isCounted := slices.ContainsFunc(claim.Copies, func(c workloads.Copy) bool { return c.Node == pod.Spec.NodeName })

		if isReady && !isCounted && replicates(pod) {
			claim.Copies = append(claim.Copies, workloads.Copy{Node: pod.Spec.NodeName, Current: s.isReady(pod.Spec.NodeName), OfPeer: true})
		}
	}
}
