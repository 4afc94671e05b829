package sweep

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos is the part of a control plane's Talos API that reports about the cluster.
type Talos interface {
	verdict.EtcdAPI
	verdict.CauseAPI
	workloads.Redactor
}

// Directory is the part of the Talos API that leads to the rest of the cluster.
type Directory interface {
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	Members(ctx context.Context, host string) ([]talos.ClusterMember, error)
}

// Member is a node that may belong to the cluster, and what the last sweep has found of it.
type Member struct {
	inventory.Node
	// Known and Record are what the state has about it.
	Known  machines.Found
	Record store.Node
	// IsStale means that it has missed a restore, so that its Talos knows another etcd.
	IsStale bool
	// InJob means that a job is changing it. Its cordon and its restarting pods are then no findings.
	InJob bool

	// Talos is nil if there are no credentials for it. Read returns what the Talos at an address says about itself.
	Talos Talos
	Read  func(ctx context.Context, host string) talos.Running
	// Directory is nil if the cluster has ListNodes.
	Directory Directory

	// Host is where it has last answered. With IsLocated, the caller has found it there, and it is sought nowhere else.
	Host      string
	IsLocated bool
	// ControlPlane follows its answers. Until the first, it is what the caller expects.
	ControlPlane bool

	// Running is its last answer, from the time Asked. Foreign says why the Talos that gave it is not the member's, or is "".
	Running talos.Running
	Foreign string
	Asked   time.Time
	// Object is its Node, or nil.
	Object *workloads.KubernetesNode

	podErrors []string
}

// Answers reports whether the member's own Talos has answered.
func (m *Member) Answers() bool { return m.Running.Reached && m.Foreign == "" }

// Serves reports whether it is a control plane that answers for its cluster.
func (m *Member) Serves() bool { return m.Answers() && m.ControlPlane && !m.IsStale }

func (m *Member) describe() verdict.Node {
	n := verdict.Node{
		Name: m.Name, ControlPlane: m.ControlPlane, Foreign: m.Foreign, Talos: verdict.AcceptFailures(m.Node, m.Running), PodErrors: m.podErrors,
		Installed: m.Known.InstalledInCluster(), Held: m.Known.Hold != nil && !m.Known.Hold.Removed, Boot: m.Known.Boot, Fallback: m.Known.FallbackRemedy(),
	}
	n.Talos.Reached = m.Answers()

	if m.IsStale && m.Answers() {
		n.Talos = talos.Running{Host: m.Running.Host}
	}

	if n.Object = verdict.ObjectOf(m.Object); n.Object != nil && m.InJob {
		n.Object.Cordoned = false
	}

	return n
}
