package pending_test

import (
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

func TestI21AManifestIsPendingUntilItsPodsHaveRestarted(t *testing.T) {
	t.Parallel()
	flannel := workloads.Restart{Kind: "DaemonSet", Namespace: "kube-system", Name: "kube-flannel", Changed: time.Unix(100, 0)}
	l := newLab(t, "controlplane", "a.b")
	endStep := func(due ...workloads.Restart) {
		for range 2 { // as after a kill
			l.check(l.ledger().AwaitRestarts(due, "first"))
		}
		l.check(l.ledger().End(compare.EffectManifests, "first"))
	}
	want := func(paths ...string) {
		t.Helper()
		if got := l.paths()[2:]; !slices.Equal(got, paths) {
			t.Errorf("%q are pending, want %q", got, paths)
		}
	}
	l.apply(2)
	endStep(flannel)
	want(inline)
	l.check(l.ledger().Add(l.node, []compare.Key{{Path: "cluster.proxy", Effect: compare.EffectManifests}}, "unrelated"))
	endStep(flannel)
	want(inline)
	l.node.Restarted = func(r workloads.Restart) bool { return r == flannel }
	want()
	l.node.Restarted = nil
	endStep()
	want()
	endStep(flannel)
	want("manifests")
}
