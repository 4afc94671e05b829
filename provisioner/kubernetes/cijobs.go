package kubernetes

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// drainsPerJob makes the default time for a CI job one hour, which is also GitLab's limit for one.
const drainsPerJob = 12

// awaitCIJobs returns the pods of the node when its CI jobs have ended, or their time is over. The cordon keeps new jobs
// away. No other pod is evicted meanwhile, because it may have nowhere to go.
func (d *drain) awaitCIJobs(ctx context.Context) (*snapshot, error) {
	reader := newOperatorReader(d.cluster)
	for {
		s, err := d.cluster.snapshot(ctx, d.node)
		if err != nil {
			return nil, err
		}

		leaving := s.leaving()
		d.clock.NoteLeft(len(leaving))

		active := slices.DeleteFunc(leaving, func(pod *corev1.Pod) bool { return !isActive(pod) })
		jobs := operators.FindCIJobs(ctx, reader, active)
		if len(jobs) == 0 || !d.clock.Excuse(d.jobTimeout) {
			return s, nil
		}

		d.log.add("the CI job in pod %s may take up to %v to finish", nameOf(jobs[0]), d.jobTimeout)
		if err := clock.Sleep(ctx, min(d.Retry, d.Timeout/2)); err != nil {
			return nil, err
		}
	}
}
