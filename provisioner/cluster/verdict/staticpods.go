package verdict

import (
	"context"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// CauseAPI is the part of the Talos API that searches the logs of a node.
type CauseAPI interface {
	FailureCauses(ctx context.Context, host string) ([]string, error)
}

// ReadPodErrors returns the redacted errors that explain the unready static pods of a node. It asks no other node.
func ReadPodErrors(ctx context.Context, api CauseAPI, r talos.Running) []string {
	if !r.Reached || len(r.UnreadyPods) == 0 {
		return nil
	}

	causes, _ := api.FailureCauses(ctx, r.Host) // the pods are named without them

	return causes
}

// findUnreadyPods quotes the errors with the first pod, because the others exit without the API server.
func (n Node) findUnreadyPods(cluster string) (found []Finding) {
	for _, pod := range n.Talos.UnreadyPods {
		found = append(found, find(NotRunning, n.Name, "its static pod %s is not ready", pod).about(string(pod)))
	}

	if len(found) > 0 && len(n.PodErrors) > 0 {
		found[0].Text += ": " + strings.Join(n.PodErrors, "; ")
		found[0].Hint = RepairHint.For(advice.Subject{Cluster: cluster, Node: n.Name})
	}

	return found
}

// RepairHint is for a node that crashes with its config. A rollout takes it for a repair only if it is named alone.
var RepairHint = advice.Format("if its machine config is the cause, correct it, and repair the node with %s", advice.ConfigApply.OnNode())

// IsAboutStaticPod reports whether a finding with a code and a subject is about a static pod.
func IsAboutStaticPod(code Code, subject string) bool {
	return code == NotRunning && subject != "" && subject != SubjectStage && subject != SubjectEtcd
}
