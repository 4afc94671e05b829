package kubernetes

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

func TestAFailedDrainSaysWhatKeepsATerminatingPod(t *testing.T) {
	t.Parallel()

	deleted := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	tests := map[string]struct {
		grace      time.Duration
		finalizers []string
		want       []string
	}{
		"a long grace period": {grace: 24 * time.Hour, want: []string{"24h0m0s", "`kubectl delete pod --namespace shop db-0 --now`"}},
		"a finalizer":         {grace: time.Minute, finalizers: []string{"example.test/hold"}, want: []string{"example.test/hold"}},
		"a silent kubelet":    {grace: time.Minute, want: []string{"4m0s", "node-1"}},
	}

	for name, tt := range tests {
		// The API server sets the timestamp to the end of the grace period.
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "node-1"}, ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: "db-0", Finalizers: tt.finalizers,
			DeletionTimestamp:          new(metav1.NewTime(deleted.Add(tt.grace))),
			DeletionGracePeriodSeconds: new(int64(tt.grace.Seconds())),
		}}

		blocker := (&eviction{pod: pod}).explain(t.Context(), &snapshot{now: deleted.Add(5 * time.Minute)}, pod)

		for _, want := range append(tt.want, "shop/db-0", "2026-03-01 12:00:00 UTC") {
			if !strings.Contains(blocker.String(), want) {
				t.Errorf("%s: %q lacks %q", name, blocker, want)
			}
		}
	}
}

func TestAMigrationProlongsADrainForAsLongAsItsPartsLeave(t *testing.T) {
	t.Parallel()
	const timeout, jobTimeout = 5 * time.Minute, time.Hour

	for name, tt := range map[string]struct {
		countLeft func(minutes int) int
		progress  time.Duration
	}{
		"nothing leaves":      {func(int) int { return 3 }, 0},
		"two replicas leave":  {func(minutes int) int { return max(1, 3-minutes/50) }, 100 * time.Minute},
		"one keeps returning": {func(minutes int) int { return 3 - minutes/50%2 }, 50 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, e := &drain{clock: workloads.StartDrainClock(timeout), jobTimeout: jobTimeout}, &eviction{}
			began := time.Now()

			for minutes := 0; minutes < 1000 && time.Now().Before(d.clock.Deadline()); minutes++ {
				d.allowMigration(e, operators.Migration{Left: tt.countLeft(minutes)})
				time.Sleep(time.Minute)
			}

			if idle := time.Since(began) - tt.progress; idle < jobTimeout || idle > jobTimeout+timeout {
				t.Errorf("%s: the drain has ended %v after its last progress", name, idle)
			}
		})
	}
}
