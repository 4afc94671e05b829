package kubernetes

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// writeCheckName names the object of CheckWrite. It is a Lease, because admission webhooks, whose pods may be down, rarely
// intercept those.
const writeCheckName = "provision-write-check"

// CheckWrite creates and deletes a Lease in kube-system, which proves that etcd accepts writes.
func (c *Cluster) CheckWrite(ctx context.Context) error {
	const object = " the Lease " + LeaseNamespace + "/" + writeCheckName
	remove := func() error {
		if err := leases.in(c, LeaseNamespace).Delete(ctx, writeCheckName, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return c.publicFailure(ctx, "delete"+object, err)
		}
		return nil
	}
	// An interrupted check may have left one. Deleting it proves nothing, because a full etcd still accepts deletes.
	if err := remove(); err != nil {
		return err
	}
	if _, err := leases.create(ctx, c, LeaseNamespace, &coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: coordinationv1.SchemeGroupVersion.String(), Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{Namespace: LeaseNamespace, Name: writeCheckName},
	}); err != nil {
		return c.publicFailure(ctx, "create"+object, err)
	}
	return remove()
}
