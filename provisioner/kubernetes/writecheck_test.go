package kubernetes_test

import (
	"errors"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func TestAWriteCheckLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.73.56.1")
	const name = "provision-write-check"
	leases := l.Client.CoordinationV1().Leases(kubernetes.LeaseNamespace)
	must(t, l.cluster.CheckWrite(t.Context()))
	_, err := leases.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	must(t, err)
	must(t, l.cluster.CheckWrite(t.Context()))
	if _, err := leases.Get(t.Context(), name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the Lease of an interrupted check: %v", err)
	}
	if err := l.as(t, "guest").CheckWrite(t.Context()); !errors.Is(err, kubernetes.ErrForbidden) {
		t.Errorf("without permission: %v", err)
	}
}
