package kubernetes

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// labelState selects the controller Leases among the others in their namespace.
	labelState         = "provision.talos/state"
	annotationSite     = "provision.talos/site"
	annotationServer   = "provision.talos/server"
	annotationConfig   = "provision.talos/config"
	annotationStateDir = "provision.talos/state-dir"
)

// Contact says how commands reach a daemon. It is stored in the cluster, so it has no secret.
type Contact struct {
	Host string
	// Server is the value of --server on other hosts, and Config and StateDir are those of --config and --state on the
	// daemon's. Each may be empty.
	Server, Config, StateDir string
}

// ControllerLease says that a daemon manages the cluster. It is no lock: each state and site has its own, so daemons never
// compete for one, and a standby renews that of its predecessor.
type ControllerLease struct {
	// State is the ID of the daemon's state, and Site is empty if it manages all nodes.
	State, Site string
	Contact
	// Expires is by the daemon's clock.
	Expires time.Time
}

// ControllerLeases returns the Leases of all daemons, including the expired ones.
func (c *Cluster) ControllerLeases(ctx context.Context) ([]ControllerLease, error) {
	list, err := leases.in(c, LeaseNamespace).List(ctx, metav1.ListOptions{LabelSelector: labelState})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the controller Leases", err)
	}
	all := make([]ControllerLease, 0, len(list.Items))
	for i := range list.Items {
		lease, err := leases.typed(&list.Items[i], nil)
		if err != nil {
			return nil, err
		}
		notes := lease.Annotations
		all = append(all, ControllerLease{
			State: lease.Labels[labelState], Site: notes[annotationSite], Expires: expiryOf(lease),
			Contact: Contact{Host: holderOf(lease), Server: notes[annotationServer], Config: notes[annotationConfig], StateDir: notes[annotationStateDir]},
		})
	}
	return all, nil
}

// RenewControllerLease creates or replaces the Lease of a state and site.
func (c *Cluster) RenewControllerLease(ctx context.Context, l ControllerLease) error {
	sum := sha256.Sum256([]byte(l.State + "/" + l.Site)) // a site need not be a valid name
	name := fmt.Sprintf("provision-controller-%x", sum[:8])
	lease, err := leases.untyped(&coordinationv1.Lease{
		TypeMeta: metav1.TypeMeta{APIVersion: coordinationv1.SchemeGroupVersion.String(), Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: LeaseNamespace, Name: name, Labels: map[string]string{labelState: l.State},
			Annotations: map[string]string{annotationSite: l.Site, annotationServer: l.Server, annotationConfig: l.Config, annotationStateDir: l.StateDir},
		},
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity: &l.Host, RenewTime: new(metav1.NowMicro()), LeaseDurationSeconds: new(int32(max(time.Until(l.Expires).Round(time.Second).Seconds(), 1))),
		},
	})
	if err == nil {
		_, err = leases.in(c, LeaseNamespace).Apply(ctx, name, lease, metav1.ApplyOptions{FieldManager: manager, Force: true})
	}
	if err != nil {
		return c.publicFailure(ctx, fmt.Sprintf("renew the Lease %s/%s", LeaseNamespace, name), err)
	}
	return nil
}
