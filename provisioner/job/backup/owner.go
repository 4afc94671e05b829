package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// Owner is the cluster of a Repository, as far as the state knows it.
type Owner struct {
	ID string
	// FormerNames may each have a folder with its snapshots.
	FormerNames []string
	// Others are the IDs of the state's other clusters.
	Others []string
	// Machines are the tags of its control planes. A copy of the cluster has the same ID, and other machines.
	Machines []string
}

// OwnerOf returns the function that New needs for a cluster. It reads the state and the cluster's secrets.
func OwnerOf(c *live.Cluster) func() (Owner, error) {
	return func() (Owner, error) {
		own, err := c.Registry().Identify(c.Name)
		if err != nil {
			return Owner{}, fmt.Errorf("identify the cluster %s: %w", c.Name, err)
		}
		all, err := c.State.Clusters()
		if err != nil {
			return Owner{}, fmt.Errorf("read the cluster records: %w", err)
		}
		owner := Owner{ID: own.ID, FormerNames: own.FormerNames, Machines: tagMachines(c.LikelyControlPlanes())}
		for _, other := range all {
			if other.ID != own.ID {
				owner.Others = append(owner.Others, other.ID)
			}
		}
		return owner, nil
	}
}

// A name has at most maxTags tags of machines, each of tagLength hex digits.
const maxTags, tagLength = 3, 6

func tagMachines(nodes []inventory.Node) []string {
	tags := make([]string, 0, len(nodes))
	for _, n := range nodes {
		identity := cmp.Or(n.BoardSerial, n.UUID, n.Serial, n.NodeID, strings.Join(n.MACs, " "), n.Name)
		tags = append(tags, record.Fingerprint(strings.ToLower(identity))[:tagLength])
	}
	return tags
}

// formatMachines returns the tags for the name of a snapshot.
func (o Owner) formatMachines() string {
	tags := o.Machines[:min(len(o.Machines), maxTags)]
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(tags))), "_")
}

// hasMachineOf is true unless all control planes of a snapshot are known to be others.
func (o Owner) hasMachineOf(s Snapshot) bool {
	if s.machines == "" || len(o.Machines) == 0 {
		return true
	}
	return slices.ContainsFunc(o.Machines, func(tag string) bool { return strings.Contains(s.machines, tag) })
}

// Ownership says whose ID the name of a snapshot has.
type Ownership string

const (
	// Own snapshots have the cluster's ID, and one of its machines. Only they count for the schedule and for retention.
	Own Ownership = "own"
	// Foreign snapshots have the ID of another cluster in the state.
	Foreign Ownership = "foreign"
	// Unknown snapshots have no ID, or one that another site or a lost state has given, or are of other machines. They may be the cluster's.
	Unknown Ownership = "unknown"
)

func (o Owner) classify(s Snapshot) Ownership {
	switch {
	case s.clusterID == "":
		return Unknown
	case s.clusterID == o.ID && o.hasMachineOf(s):
		return Own
	case slices.Contains(o.Others, s.clusterID):
		return Foreign
	}
	return Unknown
}

var (
	// ErrForeign is wrapped if a snapshot is not proven to be of the cluster, although a control plane has answered.
	ErrForeign = errors.New("it is not a snapshot of this cluster")
	// ErrOwnerUnchecked is wrapped if no control plane has answered.
	ErrOwnerUnchecked = errors.New("no control plane reports the cluster's Kubernetes CA")
)

// CheckOwner compares the Kubernetes CA in a snapshot with those of a control plane, and with those that the cluster had before.
// Names and addresses prove nothing, because a cluster that was created anew has the same.
func CheckOwner(ctx context.Context, cluster *live.Cluster, location string, c etcdsnapshot.Contents) error {
	if len(c.CAs) == 0 {
		return fmt.Errorf("%w, apparently: it has no readable ConfigMap kube-system/kube-root-ca.crt", ErrForeign)
	}
	failures := []error{ErrOwnerUnchecked}
	for _, n := range cluster.LikelyControlPlanes() {
		switch cas, err := cluster.Talos(n).KubernetesCAs(ctx, n.IP); {
		case err != nil:
			failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
		case c.HasCA(cas):
			return nil
		default:
			return checkFormerCA(ctx, cluster, location, c, n.Name, cas)
		}
	}
	return errors.Join(failures...)
}
