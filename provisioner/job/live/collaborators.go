package live

import (
	"context"
	"io"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos has every call that a job makes to the nodes of a cluster. talos.Admin implements it.
type Talos interface {
	observation.Admin
	compare.Reader
	preflight.DiskClient
	preflight.DiskResetter
	preflight.EtcdRemover
	preflight.Recoverer
	preflight.Resetter
	preflight.VolumeResetter

	Details(ctx context.Context, host string) (talos.Details, error)
	Health(ctx context.Context, host string, request talos.HealthRequest, progress func(string)) error
	Pull(ctx context.Context, host, image string, progress func(string)) error
	Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error
	Reboot(ctx context.Context, host string, mode talos.RebootMode) error
	ForfeitLeadership(ctx context.Context, host string) error

	BootSettings(ctx context.Context, host string) (talos.BootSettings, error)
	Reconfigure(ctx context.Context, host string, data []byte, mode talos.ApplyMode, undoAfter time.Duration) error
	Effects(ctx context.Context, host string) (talos.Effects, error)
	UnmanagedMTUs(ctx context.Context, host string) (map[string]uint32, error)
	HasFile(ctx context.Context, host, path string) (bool, error)
	ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error)
	ProbeResolver(ctx context.Context, host string, timeout time.Duration) error
	SandboxImage(ctx context.Context, host string) (string, error)
	FailureCauses(ctx context.Context, host string) ([]string, error)
	AwaitUpgradeFailure(ctx context.Context, host string) ([]string, error)
	Redact(ctx context.Context, host, message string) (string, error)
	VIPs(ctx context.Context, host string) ([]talos.VIP, error)
	ResignVIPs(ctx context.Context, host string) error

	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	KubernetesCAs(ctx context.Context, host string) ([]byte, error)
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	SetComponent(ctx context.Context, host string, component talos.Component, image string) error
	PullComponent(ctx context.Context, host string, component talos.Component, image string, progress func(string)) error
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
	RestartKubelet(ctx context.Context, host string) error

	EtcdHasData(ctx context.Context, host string) (bool, error)
	EtcdEmpty(ctx context.Context, host string) (bool, error)
	EtcdSnapshot(ctx context.Context, host string, to io.Writer) error
	EtcdDatabase(ctx context.Context, host string, to io.Writer) error
	EtcdUpload(ctx context.Context, host string, snapshot io.Reader) error
	EtcdDefragment(ctx context.Context, host string) error
	EtcdDisarm(ctx context.Context, host string) error
}

// Kubernetes has every call that a rollout or a removal makes to the Kubernetes API. kubernetes.Upgrader implements it.
type Kubernetes interface {
	rollout.Kubernetes
	DeleteNode(ctx context.Context, name string) error
}

// Clients has the clients of one upgrade or removal.
type Clients struct {
	Dial func(context.Context, inventory.Node) (power.Client, error)
	// Talos returns the client for a node. It asks confirm before each change (I5).
	Talos func(n inventory.Node, confirm func(identity.Facts) error) Talos
	// Disks is for nodes in maintenance mode. It may be nil.
	Disks preflight.DiskProber
	// Observer returns a new observer that has only Probe, Admin, Config and Nodes.
	Observer func() *observation.Observer
	// Kubernetes is nil if the API is to be reached with a kubeconfig.
	Kubernetes Kubernetes
	// Custom is nil if the checks and hooks are those of the configuration.
	Custom guard.Custom
}
