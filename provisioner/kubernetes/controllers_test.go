package kubernetes_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func TestEachStateAndSiteHasOneControllerLease(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.73.0.77")
	lock := l.lock(t, options("a rollout"))
	hour := time.Now().Add(time.Hour)
	replaced := kubernetes.ControllerLease{State: "a1", Site: "Paris Nord", Contact: kubernetes.Contact{Host: "failed", Server: "https://failed:9090"}, Expires: time.Now()}
	want := []kubernetes.ControllerLease{
		{State: "a1", Site: "Paris Nord", Contact: kubernetes.Contact{Host: "1-standby", Config: "/etc/p.yaml", StateDir: "/var/p"}, Expires: hour},
		{State: "a1", Site: "berlin", Contact: kubernetes.Contact{Host: "2", Server: "https://berlin:9090"}, Expires: hour},
		{State: "b2", Site: "berlin", Contact: kubernetes.Contact{Host: "3"}, Expires: hour},
	}
	for _, lease := range append([]kubernetes.ControllerLease{replaced}, want...) {
		must(t, l.cluster.RenewControllerLease(t.Context(), lease))
	}
	got, err := l.cluster.ControllerLeases(t.Context())
	must(t, err)
	byHost := cmpopts.SortSlices(func(a, b kubernetes.ControllerLease) bool { return a.Host < b.Host })
	if diff := cmp.Diff(want, got, byHost, cmpopts.EquateApproxTime(time.Minute)); diff != "" {
		t.Errorf("the Leases (-want +got):\n%s", diff)
	}
	must(t, lock.Release(t.Context()))
}
