package kubernetes

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAReadyPodCountsUnlessItMayBeBetweenTwoCrashes(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) metav1.Time { return metav1.NewTime(now.Add(-d)) }
	for name, tt := range map[string]struct {
		started, previousStarted, minReady time.Duration
		probe, want                        bool
	}{
		"its probe has passed":                {started: time.Second, probe: true, want: true},
		"it has just started without a probe": {started: time.Second},
		"it keeps running without a probe":    {started: 11 * time.Second, want: true},
		"the reboot has restarted it":         {started: time.Second, previousStarted: time.Hour, probe: true, want: true},
		"it has crashed since the reboot":     {started: 20 * time.Second, previousStarted: time.Minute, probe: true},
		"it has recovered":                    {started: 31 * time.Second, previousStarted: time.Minute, want: true},
		"its owner asks for more time":        {started: 31 * time.Second, minReady: time.Minute, probe: true},
		"its node's clock is ahead":           {started: -time.Hour, want: true},
	} {
		status := corev1.ContainerStatus{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: ago(tt.started)}}}
		if tt.previousStarted > 0 {
			status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{StartedAt: ago(tt.previousStarted)}
		}
		pod := &corev1.Pod{Status: corev1.PodStatus{
			ContainerStatuses: []corev1.ContainerStatus{status},
			Conditions:        []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: ago(tt.started)}},
		}}
		if tt.probe {
			pod.Spec.Containers = []corev1.Container{{ReadinessProbe: &corev1.Probe{}}}
		}
		rule := availability{now: now, since: now.Add(-5 * time.Minute), minReady: tt.minReady}
		if got := rule.isAvailable(pod); got != tt.want {
			t.Errorf("%s: available is %t", name, got)
		}
	}
}
