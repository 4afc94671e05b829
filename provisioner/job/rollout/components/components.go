// Package components upgrades Kubernetes on the nodes of a cluster, by the same changes as `talosctl upgrade-k8s`: the
// API server of each control plane, then all other components of each, then the kubelets of the workers, and at last
// the bootstrap manifests. It is a kind of rollout, so every guard is that of package rollout. No node reboots, and none
// is drained.
package components

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Nodes is the part of the Talos API that only an upgrade of Kubernetes needs.
type Nodes interface {
	// Components returns how a node is configured to run each component.
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	// SetComponent changes the image of a component in the machine config.
	SetComponent(ctx context.Context, host string, component talos.Component, image string) error
	PullComponent(ctx context.Context, host string, component talos.Component, image string, progress func(string)) error
	// Manifests returns the objects that Talos creates in every cluster. Only a control plane has them. With a
	// *talos.MissingManifestsError, it returns the others.
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
	HoldsVIP(ctx context.Context, host string) (bool, error)
	// MoveVIP restarts the kubelet of the holder, and returns when it has dropped the address.
	MoveVIP(ctx context.Context, host string) error
}

// API is the part of the Kubernetes API that only an upgrade of Kubernetes needs.
type API interface {
	StaticPods(ctx context.Context, node string) (map[string]kubernetes.StaticPod, error)
	// Deprecated returns the kinds of objects that somebody asked for and that a later version removes.
	Deprecated(ctx context.Context) ([]kubernetes.DeprecatedKind, error)
	// SyncManifests updates objects. It calls tell with a line for each change.
	SyncManifests(ctx context.Context, objects []map[string]any, o kubernetes.SyncOptions, tell func(string)) error
	// RolledOut returns an error that names the DaemonSets and Deployments that are not up to date yet.
	RolledOut(ctx context.Context, objects []map[string]any) error
}

// Options configure a run. Target and Releases are versions of Kubernetes.
type Options struct {
	rollout.Options
	Nodes     Nodes
	API       API
	Manifests Manifests
	// Images returns the images in the inventory's machine config of a node. Those with a digest are installed for the
	// version of their tag. It is called often and concurrently, and may be nil.
	Images func(node string) (map[talos.Component]string, error)
	// MayPrune is asked right before objects are deleted (I18). Applying is called before the first object changes, and
	// Applied when all manifests are rolled out. Each may be nil.
	MayPrune          func() bool
	Applying, Applied func() error
	// RolledOut gets the objects of the manifests right before Applied. It may be nil.
	RolledOut func(ctx context.Context, objects []map[string]any) error
}

// Runner upgrades Kubernetes in one cluster.
type Runner struct {
	*rollout.Runner
	o Options
	// rehearsal limits what a change of configs deletes. It is nil in an upgrade.
	rehearsal *kubernetes.Rehearsal
	// lacksProxy is whether the manifests that were last synced have Flannel without kube-proxy.
	lacksProxy atomic.Bool
	// proven has each taskKind that a node has passed.
	proven sync.Map
}

// New returns an error if a necessary option is missing.
func New(o Options) (*Runner, error) {
	if o.Nodes == nil || o.API == nil {
		return nil, errors.New("a Kubernetes upgrade needs Nodes and API")
	}
	o.Software = rollout.SoftwareKubernetes
	if len(o.Releases) == 0 {
		o.Releases = knownReleases
	}
	r := &Runner{}
	o.Change = change{r}
	base, err := rollout.New(o.Options)
	if err != nil {
		return nil, err
	}
	o.Options = base.Options()
	r.Runner, r.o = base, o
	return r, nil
}

// Plan looks at the cluster and returns what Run would do. It changes nothing.
func (r *Runner) Plan(ctx context.Context) (rollout.Plan, error) {
	p, err := r.Runner.Plan(ctx)
	if err != nil || slices.ContainsFunc(p.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeKubernetesAPI }) {
		return p, err
	}
	p.Findings = slices.Concat(p.Findings, r.removedKinds(ctx), r.manifestFindings(ctx, p))
	return p, nil
}

// Run upgrades the cluster. It may be killed at any moment. With Continue, the next process resumes the run.
func (r *Runner) Run(ctx context.Context) (rollout.Result, error) { return r.Runner.Run(ctx) }

// controlPlaneComponents are those in the machine configs of control planes, in the order of their upgrade. All except
// the proxy are static pods.
var controlPlaneComponents = []talos.Component{talos.APIServer, talos.ControllerManager, talos.Scheduler, talos.Proxy}

// together are upgraded in one task, which has the name of the first that lags. The version skew policy orders them
// only after the API servers. One by one they would restart a node's API server twice: Talos does so for a new scheduler
// (controllers/k8s/render_config_static_pods.go), and a new kubelet may restart all static pods.
var together = []talos.Component{talos.ControllerManager, talos.Scheduler, talos.Proxy, talos.Kubelet}

// allComponents are in the order of their upgrade.
var allComponents = slices.Concat(controlPlaneComponents, []talos.Component{talos.Kubelet})

// bootstrapManifests stands for the objects that Talos creates in every cluster. They are updated in the last turn of a
// run, by one control plane.
const bootstrapManifests talos.Component = rollout.ComponentManifests
