package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
)

// moment is how far a node is with the new config.
type moment struct {
	*box
	changed bool
	// since is the time since its last try began, or since its boot.
	since time.Duration
}

// observed is a watched world whose nodes report their controllers and diagnostics, and respond to probes.
type observed struct {
	*watched
	observers []compare.Observer
	quick     bool
	reports   func(moment, *talos.Running)
	// fails says whether a probe does: "registry.example", "resolver", "kubelet", "pod", "traffic", "pressure", "eviction", "lease", "mirror" or "manifests".
	// A lookup fails with "lookup", "lookup image", "DNS Service" or "DNS pods".
	fails func(probe string, at moment) bool
}

func observe(w *world, o *rollout.Options, observers ...compare.Observer) *observed {
	x := &observed{watched: watch(w, o), observers: observers, reports: func(moment, *talos.Running) {}, fails: func(string, moment) bool { return false }}
	o.Talos, o.Configs, o.Kubernetes = x, x, observedKube{kube{w}, x}
	return x
}

func (x *observed) moment(b *box) moment {
	began := x.tried[b.Name]
	if b.upAt.After(began) {
		began = b.upAt
	}
	return moment{b, b.active() != modelConfig{}, time.Since(began)}
}

func (x *observed) Inspect(ctx context.Context, host string) talos.Running {
	seen := x.watched.Inspect(ctx, host)
	if seen.Reached {
		x.with(func() { x.reports(x.moment(x.at(host)), &seen) })
	}
	return seen
}

func (x *observed) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := x.configs.Drift(ctx, node, host, version)
	d.Quick, d.Observers = x.quick && d.Live, map[compare.Observer][]string{}
	for _, observer := range x.observers {
		d.Observers[observer] = []string{fmt.Sprint("key of ", observer)}
	}
	return d
}

func (x *observed) ask(ctx context.Context, probe, host string) error {
	return x.node(ctx, "Probe", host, func(b *box) error {
		if x.fails(probe, x.moment(b)) {
			return errors.New("refused")
		}
		return nil
	})
}

func (x *observed) ProbeRegistries(ctx context.Context, host string, _ time.Duration) (map[string]error, error) {
	return map[string]error{"other.example": nil, "registry.example": x.ask(ctx, "registry.example", host)}, nil
}

func (x *observed) ProbeResolver(ctx context.Context, host string, _ time.Duration) error {
	return x.ask(ctx, "resolver", host)
}

func (x *observed) Manifests(ctx context.Context, host string) (objects []map[string]any, _ error) {
	objects = append(objects, map[string]any{"kind": "DaemonSet", "metadata": map[string]any{"namespace": "kube-system", "name": "kube-proxy"}})
	x.with(func() {
		if x.moment(x.at(host)).changed {
			objects = append(objects, map[string]any{"kind": "ResourceQuota", "metadata": map[string]any{"namespace": "default", "name": "no-pods"}})
		}
	})
	return objects, x.ask(ctx, "manifests", host)
}

func (x *observed) Components(_ context.Context, host string) (map[talos.Component]talos.ComponentSpec, error) {
	return map[talos.Component]talos.ComponentSpec{talos.Kubelet: {Image: "registry.example/kubelet:v1.34.0"}}, x.reachable(host)
}

type observedKube struct {
	kube
	x *observed
}

func (k observedKube) ProbeKubelet(ctx context.Context, node string) error {
	return k.x.ask(ctx, "kubelet", k.box(node).Host)
}

func (k observedKube) MirrorPods(ctx context.Context, node string) (map[string]string, error) {
	waits := k.x.ask(ctx, "mirror", k.box(node).Host) != nil
	return map[string]string{"default/web": map[bool]string{true: "ImagePullBackOff"}[waits]}, nil
}

func (k observedKube) RunProbePod(ctx context.Context, p workloads.ProbePod) error {
	if k.has("pod", p.Node) {
		return &workloads.ProbeError{Problem: "no sandbox", Message: "pull hunter2"}
	}
	looksUp := p.LookupImage != ""
	if looksUp && k.has("lookup image", p.Node) {
		return &workloads.ProbeError{Problem: "no image"}
	}
	var failed error
	if p.Connect && k.has("traffic", p.Node) {
		failed = workloads.ErrProbeUnreachable
	}
	for fault, err := range map[string]error{"lookup": workloads.ErrLookupFailed, "DNS Service": workloads.ErrNoDNS, "DNS pods": workloads.ErrDNSNotReady} {
		if looksUp && k.has(fault, p.Node) {
			failed = errors.Join(failed, err)
		}
	}
	return errors.Join(failed, k.kube.RunProbePod(ctx, p))
}

func (k observedKube) NodeStatus(ctx context.Context, node string) (workloads.NodeStatus, error) {
	status, err := k.kube.NodeStatus(ctx, node)
	k.with(func() { status.BootID = strconv.Itoa(k.box(node).boot) })
	if k.has("pressure", node) {
		status.Pressure = []string{"DiskPressure"}
	}
	if k.has("eviction", node) {
		status.Evicted = []string{"default/web (OutOfcpu)"}
	}
	if k.has("lease", node) {
		status.LeaseRenewed = time.Unix(1, 0)
	}
	return status, err
}

func (k observedKube) has(fault, node string) (has bool) {
	k.with(func() {
		b := k.box(node)
		has = b != nil && k.x.fails(fault, k.x.moment(b))
	})
	return has
}
