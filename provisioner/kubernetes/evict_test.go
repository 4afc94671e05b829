package kubernetes

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
