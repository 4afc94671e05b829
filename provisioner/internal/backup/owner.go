package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/internal/etcdsnapshot"
	"github.com/talos-provision/provision/provisioner/internal/live"
)

var (
	// ErrForeign is wrapped if a snapshot is not proven to be of the cluster, although a control plane has answered.
	ErrForeign = errors.New("it is not a snapshot of this cluster")
	// ErrOwnerUnchecked is wrapped if no control plane has answered.
	ErrOwnerUnchecked = errors.New("no control plane reports the cluster's Kubernetes CA")
)

// caReader is a client that can read the Kubernetes CAs of a node. talos.Admin implements it.
type caReader interface {
	KubernetesCAs(ctx context.Context, host string) ([]byte, error)
}

// CheckOwner compares the Kubernetes CA in a snapshot with those of a control plane. Names and addresses prove nothing,
// because a cluster that was created anew has the same.
func CheckOwner(ctx context.Context, cluster *live.Cluster, c etcdsnapshot.Contents) error {
	if len(c.CAs) == 0 {
		return fmt.Errorf("%w, apparently: it has no readable ConfigMap kube-system/kube-root-ca.crt", ErrForeign)
	}
	failures := []error{ErrOwnerUnchecked}
	for _, n := range cluster.LikelyControlPlanes() {
		client, ok := cluster.Talos(n).(caReader)
		if !ok {
			continue
		}
		switch cas, err := client.KubernetesCAs(ctx, n.IP); {
		case err != nil:
			failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
		case c.HasCA(cas):
			return nil
		default:
			return fmt.Errorf("%w: its Kubernetes CA is not one that %s accepts", ErrForeign, n.Name)
		}
	}
	return errors.Join(failures...)
}
