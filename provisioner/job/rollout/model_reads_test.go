package rollout_test

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The calls of this file only read. A node of the model has no VIP, no static pod of its own, and a network that works.
// The tests of these have fakes that replace the methods.

// reachable fails for a node that is down. It is no step of a history, so that the points of a kill stay few.
func (w *world) reachable(host string) (err error) {
	w.with(func() {
		if b := w.at(host); b == nil || !b.up() {
			err = errAway
		}
	})
	return err
}

// Locate finds a node wherever it runs, as its cluster's lists do.
func (w *world) Locate(_ context.Context, node, _ string) (host string) {
	w.with(func() {
		if b := w.boxes[node]; b != nil && b.up() && !b.maintenance && b.uuid == b.ownUUID {
			host = b.Host
		}
	})

	return host
}

const storedConfig = "version: v1alpha1\nmachine: {type: worker}\n"

var parseStoredConfig = sync.OnceValues(func() (machineconfig.Config, error) { return machineconfig.Parse([]byte(storedConfig)) })

func (w *world) HoldsVIP(_ context.Context, host string) (bool, error) {
	return false, w.reachable(host)
}

func (w *world) Effects(_ context.Context, host string) (talos.Effects, error) {
	return talos.Effects{}, w.reachable(host)
}

func (w *world) Manifests(_ context.Context, host string) ([]map[string]any, error) {
	return nil, w.reachable(host)
}

func (w *world) Components(_ context.Context, host string) (map[talos.Component]talos.ComponentSpec, error) {
	return nil, w.reachable(host)
}

func (w *world) ProbeResolver(_ context.Context, host string, _ time.Duration) error {
	return w.reachable(host)
}

func (w *world) ProbeRegistries(_ context.Context, host string, _ time.Duration) (map[string]error, error) {
	return map[string]error{"registry.example": nil}, w.reachable(host)
}

func (*world) BootConfig(context.Context, string) (machineconfig.Config, error) {
	return parseStoredConfig()
}

func (*world) WantedConfig(string) (inventory.Node, machineconfig.Config) {
	return inventory.Node{}, machineconfig.Config{}
}

func (*world) InventoryFolder() string { return "nodes" }

func (kube) ProbeKubelet(context.Context, string) error { return nil }

func (kube) MirrorPods(context.Context, string) (map[string]string, error) { return nil, nil }

func (rackTalos) Endpoints() []string { return nil }

func (rackTalos) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }

func (rackTalos) HostData(context.Context, string) ([]string, error) { return nil, nil }

func (t rackTalos) Configs(_ context.Context, host string) (active, stored []byte, err error) {
	return []byte(storedConfig), nil, t.reachable(host)
}

// unexpected has the calls that no job of the model makes, such as those of a restore. Each of them panics. They are
// embedded more deeply than the methods of the world, which therefore win.
type (
	unexpected struct{ nilTalos }
	nilTalos   struct{ live.Talos }
)

// podStart and leaseInterval are those of a kubelet in the lab.
const podStart, leaseInterval = 3 * time.Second, 10 * time.Second

func (w *world) SandboxImage(_ context.Context, host string) (string, error) {
	return "registry.example/pause:1", w.reachable(host)
}

func (w *world) FailureCauses(_ context.Context, host string) ([]string, error) {
	return nil, w.reachable(host)
}

// AwaitUpgradeFailure is that of a node which is gone before it has told anything.
func (w *world) AwaitUpgradeFailure(ctx context.Context, _ string) ([]string, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (w *world) Redact(_ context.Context, host, message string) (string, error) {
	return strings.ReplaceAll(message, "hunter2", "[hidden]"), w.reachable(host)
}

func (kube) RunProbePod(ctx context.Context, p workloads.ProbePod) error {
	if p.DryRun {
		return nil
	}
	return clock.Sleep(ctx, podStart)
}

func (kube) NodeStatus(context.Context, string) (workloads.NodeStatus, error) {
	return workloads.NodeStatus{LeaseRenewed: time.Now().Truncate(leaseInterval)}, nil
}
