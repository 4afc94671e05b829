package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/internal/etcdsnapshot"
)

var (
	// errForeignSnapshot is wrapped if a snapshot is not proven to be of the cluster, although a control plane has answered.
	errForeignSnapshot = errors.New("it is not a snapshot of this cluster")
	// errOwnerUnchecked is wrapped if no control plane has answered.
	errOwnerUnchecked = errors.New("no control plane reports the cluster's Kubernetes CA")
)

// caReader is a client that can read the Kubernetes CAs of a node. talos.Admin implements it.
type caReader interface {
	KubernetesCAs(ctx context.Context, host string) ([]byte, error)
}

// ownsSnapshot compares the Kubernetes CA in a snapshot with those of a control plane. Names and addresses prove nothing,
// because a cluster that was created anew has the same.
func (u *Upgrade) ownsSnapshot(ctx context.Context, c etcdsnapshot.Contents) error {
	if len(c.CAs) == 0 {
		return fmt.Errorf("%w, apparently: it has no readable ConfigMap kube-system/kube-root-ca.crt", errForeignSnapshot)
	}
	failures := []error{errOwnerUnchecked}
	for _, n := range u.likelyControlPlanes() {
		client, ok := u.adminOf(n).(caReader)
		if !ok {
			continue
		}
		switch cas, err := client.KubernetesCAs(ctx, n.IP); {
		case err != nil:
			failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
		case c.HasCA(cas):
			return nil
		default:
			return fmt.Errorf("%w: its Kubernetes CA is not one that %s accepts", errForeignSnapshot, n.Name)
		}
	}
	return errors.Join(failures...)
}
