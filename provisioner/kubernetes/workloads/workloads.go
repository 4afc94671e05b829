// Package workloads describes the Nodes, pods and volumes of a cluster as jobs see them, without a Kubernetes client.
// Rollouts and reinstallations use it to wait until the applications of a node are as available as before its change (I27).
// Package kubernetes reads the objects, and counts the pods.
package workloads

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/maintenance"
)

// SkipAnnotation with the value "true" on a workload accepts that it has fewer Ready pods.
const SkipAnnotation = "provision.talos/skip-wait"

// ErrForbidden means that the kubeconfig may drain nodes, but may not read the owners of their pods.
var ErrForbidden = errors.New("the kubeconfig has no permission to read the node's workloads")

// API is the part of a Kubernetes client that knows the workloads of a node.
type API interface {
	// Record counts the Ready pods before a change. If the node keeps its pods, only its own are counted.
	Record(ctx context.Context, node string, keepsPods bool) (Baseline, error)
	// Compare counts them again. After a reboot, it does not believe the statuses from the previous boot.
	Compare(ctx context.Context, before Baseline, rebooted bool) (Comparison, error)
	// FindDowntime reads all pods of the cluster, and names the workloads that suffer when these nodes go down in turn.
	FindDowntime(ctx context.Context, nodes []string) (Downtime, error)
	// FindStranded names the workloads that some node matches now, and none after these changes of Nodes.
	FindStranded(ctx context.Context, changes map[string]MarksChange) ([]Ref, error)
	// ListPorts returns the NodePorts and host ports on which a node serves a Ready pod, in their order.
	ListPorts(ctx context.Context, node string) ([]Port, error)
	// ConnectToPort opens a TCP connection from this host, and closes it.
	ConnectToPort(ctx context.Context, host string, port int) error
	// FindUnevictable returns the pods for which the drain of a node would be refused.
	FindUnevictable(ctx context.Context, node string) ([]string, error)
	// Evict is a drain that takes as long as it makes progress.
	Evict(ctx context.Context, node string, d Drain) error
	// DeleteShutDownPods lets DaemonSets replace the pods that the node's last shutdown has failed.
	DeleteShutDownPods(ctx context.Context, node string)
	// IsOnlyWorker reports whether no other node takes an ordinary pod. It is false if that is unknown.
	IsOnlyWorker(ctx context.Context, node string) bool
	// ReadStorage asks the storage operators that none of the user's checks asks.
	ReadStorage(ctx context.Context, own maintenance.Checks) Storage
	// FindUncheckedDrivers names the CSI drivers on these nodes whose data nothing checks.
	FindUncheckedDrivers(ctx context.Context, own maintenance.Checks, nodes []string) ([]string, error)
	ClaimReader
}

// Ref names the controller of pods.
type Ref struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
}

func (r Ref) String() string { return r.Kind + " " + r.Namespace + "/" + r.Name }

// SkipCommand returns the command that sets SkipAnnotation. From its own objects, Flux removes what kubectl has added, except
// for one field manager (kustomize-controller, docs/spec/v1/kustomizations.md).
func (r Ref) SkipCommand(ofFlux bool) string {
	words := []string{"kubectl", "annotate", "--overwrite", "--namespace", r.Namespace, r.formatResource(), SkipAnnotation + "=true"}
	if ofFlux {
		words = append(words, "--field-manager=flux-client-side-apply")
	}

	return wording.Command(words...)
}

// UnskipCommand returns the command that removes SkipAnnotation.
func (r Ref) UnskipCommand() string {
	return wording.Command("kubectl", "annotate", "--namespace", r.Namespace, r.formatResource(), SkipAnnotation+"-")
}

// formatResource includes the group, because several operators have a kind such as Cluster.
func (r Ref) formatResource() string {
	resource := strings.ToLower(r.Kind)
	if group, _, has := strings.Cut(r.APIVersion, "/"); has {
		resource += "." + group
	}
	return resource + "/" + r.Name
}

// Baseline has the workloads with a Ready pod on a node before its change. It is stored, so that it survives a kill.
type Baseline struct {
	// Node is the name of the Node object, and Taken the time by the API server's clock.
	Node      string    `json:"node"`
	Taken     time.Time `json:"taken"`
	KeepsPods bool      `json:"keepsPods,omitempty"`
	Workloads []Count   `json:"workloads,omitempty"`
	// Containers has a container ID of each Ready pod on the node.
	Containers []string `json:"containers,omitempty"`
}

// Count is one workload of a Baseline.
type Count struct {
	Ref
	// OnNode is the number of its Ready pods on the node.
	OnNode int `json:"onNode"`
	// Ready and Desired are about the whole cluster. They are not read for a DaemonSet, or if the node keeps its pods.
	Ready      int   `json:"ready,omitempty"`
	Desired    int   `json:"desired,omitempty"`
	Generation int64 `json:"generation,omitempty"`
	// MayEnd is true if only a replacement shows that its pods are meant to last.
	MayEnd bool `json:"mayEnd,omitempty"`
}

// Downtime names the workloads that a rollout cannot keep available.
type Downtime struct {
	// Single have one Ready pod, Pinned can only run on one node, and Degraded are StatefulSets that would lose their majority.
	Single, Pinned, Degraded []Ref
	// Stranded match no node, not even their own.
	Stranded []Ref
	// Together have all their Ready pods on one node, and ShutDown are VMs that do not migrate.
	Together, ShutDown []Ref
	// Attachments are VolumeAttachments whose detachment has failed already.
	Attachments []string
	// Skipped have the SkipAnnotation, which their owners may have forgotten.
	Skipped []Ref
}

// Describe returns one sentence for each field, however many workloads there are.
func (d Downtime) Describe() []string {
	var texts []string
	describe := func(refs []Ref, what string) {
		if len(refs) > 0 {
			texts = append(texts, what+": "+joinFirst(refs, mostNamed, ", "))
		}
	}
	describe(d.Stranded, "workloads whose selector or tolerations match no node will NOT come back")
	describe(d.Pinned, "workloads that no other node can run are down until their node is back")
	describe(d.Single, "workloads with one Ready pod are down each time it is evicted")
	describe(d.ShutDown, "VMs that do not migrate are shut down")
	describe(d.Together, "workloads with all their pods on one node are down unless another node starts one first")
	describe(d.Degraded, "StatefulSets that already lack a Ready pod will lose their majority")
	if len(d.Skipped) > 0 {
		describe(d.Skipped, "these workloads stop no rollout, until a command such as `"+d.Skipped[0].UnskipCommand()+"` removes their annotation")
	}
	if len(d.Attachments) > 0 {
		texts = append(texts, "volumes that fail to detach already are not awaited: "+joinFirst(d.Attachments, MostExplained, "; "))
	}
	return texts
}
