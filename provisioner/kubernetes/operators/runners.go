package operators

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

const (
	gitHubGroup = "actions.github.com"
	kindRunner  = "EphemeralRunner"
	// gitLabJob is an annotation of each pod that GitLab's Kubernetes executor creates. Such a pod has no owner.
	gitLabJob = "job.runner.gitlab.com/id"
)

// gitHubRunner follows actions-runner-controller, apis/actions.github.com/v1alpha1/ephemeralrunner_types.go.
type gitHubRunner struct {
	Metadata metadata `json:"metadata"`
	Status   struct {
		JobRequestID int64  `json:"jobRequestId"`
		JobID        string `json:"jobId"`
	} `json:"status"`
}

// IsGitLabJob reports whether a pod without an owner ends by itself.
func IsGitLabJob(pod *corev1.Pod) bool {
	_, isJob := pod.Annotations[gitLabJob]

	return isJob
}

// FindCIJobs returns the pods whose eviction would fail a CI job. A runner of GitHub that waits for a job is none of them.
func FindCIJobs(ctx context.Context, c Cluster, pods []*corev1.Pod) []*corev1.Pod {
	var jobs []*corev1.Pod
	runners := map[string][]gitHubRunner{}
	for _, pod := range pods {
		if IsGitLabJob(pod) {
			jobs = append(jobs, pod)
			continue
		}

		owner, o := findOwner(pod)
		if o.group != gitHubGroup || owner.Kind != kindRunner {
			continue
		}
		if _, isRead := runners[pod.Namespace]; !isRead {
			query := Query{Group: gitHubGroup, Kind: kindRunner, Namespace: pod.Namespace}
			runners[pod.Namespace], _ = list[gitHubRunner](ctx, c, query) // one that cannot be read may be busy
		}

		isIdle := slices.ContainsFunc(runners[pod.Namespace], func(r gitHubRunner) bool {
			return r.Metadata.Name == owner.Name && r.Status.JobRequestID == 0 && r.Status.JobID == ""
		})
		if !isIdle {
			jobs = append(jobs, pod)
		}
	}

	return jobs
}
