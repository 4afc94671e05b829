package rollout_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// kube is the model's Kubernetes.
type kube struct{ *world }

func (k kube) Version(ctx context.Context) (version string, err error) {
	err = k.do(ctx, "Version", "", func() error {
		version = talos.ImageVersion(k.controlPlanes()[0].components()[talos.APIServer].Image)
		return nil
	})
	return version, err
}

func (k kube) Nodes(ctx context.Context) (nodes []workloads.KubernetesNode, err error) {
	err = k.do(ctx, "Nodes", "", func() error {
		for _, name := range slices.Sorted(maps.Keys(k.boxes)) {
			if k.boxes[name].unregistered {
				continue
			}
			n := k.boxes[name].k
			n.Ready = n.Ready && k.boxes[name].up() && !k.boxes[name].maintenance && k.boxes[name].crashing() != badKubelet
			nodes = append(nodes, n)
		}
		nodes = append(nodes, k.strangers...)
		return nil
	})
	return nodes, err
}

func (k kube) CheckDrains(ctx context.Context) (budgets, unevictable map[string][]string, err error) {
	err = k.do(ctx, "Budgets", "", func() error {
		budgets = map[string][]string{}
		for _, b := range k.boxes {
			budgets[b.k.Name] = b.budgets
		}
		return nil
	})
	return budgets, nil, err
}

func (kube) Workloads() workloads.API { return nil }

func (k kube) box(node string) *box { return k.boxes[strings.TrimPrefix(node, "k-")] }

func (k kube) Cordon(ctx context.Context, node, _, why string) (ours bool, err error) {
	err = k.do(ctx, "Cordon", node, func() error {
		b := k.box(node)
		if b.k.Unschedulable && !b.k.Ours {
			return nil
		}
		ours, b.k.Unschedulable, b.k.Ours, b.why = true, true, true, why
		b.leaving = k.locked == removalHolder
		k.checkCordons(b)
		return nil
	})
	return ours, err
}

// checkCordons checks that no more nodes are cordoned than allowed, and that no two of them share a chassis.
func (k kube) checkCordons(b *box) {
	workers := 0
	for _, o := range k.boxes {
		// A rollout skips a held node, so it cannot take back the cordon of an interrupted removal there.
		givenUp := o.leftCordoned || o.leaving && o.Held != ""
		if !o.k.Ours || o.role != b.role || givenUp && o.role == rollout.Worker {
			continue
		}
		workers++
		if o != b && b.role == rollout.ControlPlane {
			k.blame("%s and %s are cordoned at the same time", o.Name, b.Name)
		}
		if o != b && b.Chassis != "" && o.Chassis == b.Chassis {
			k.blame("%s and %s share a chassis", o.Name, b.Name)
		}
	}
	if b.role == rollout.Worker && workers > k.limit {
		k.blame("%d workers are cordoned, and %d may be", workers, k.limit)
	}
}

func (k kube) Drain(ctx context.Context, node string, _ time.Duration, progress func(string)) error {
	errStuck := errors.New("timed out")
	err := k.do(ctx, "Drain", node, func() error {
		b := k.box(node)
		if b.installs > 0 && b.staged != "" {
			k.blame("%s is drained after its installation", b.Name)
		}
		if b.fault == drainStuck || b.fault == keepsCordon || b.crashing() == badKubelet { // without a kubelet, no pod ends
			return errStuck
		}
		return nil
	})
	if errors.Is(err, errStuck) {
		progress("evicting default/web-0")
	}
	return err
}

// Attached simulates a driver that takes a while to detach the volumes of deleted pods.
func (k kube) Attached(ctx context.Context, node string) (volumes []string, err error) {
	err = k.do(ctx, "Attached", node, func() error {
		if b := k.box(node); time.Now().Before(b.detached) {
			volumes = []string{"pv-17 (rbd.example)"}
		}
		return nil
	})
	return volumes, err
}

func (k kube) Uncordon(ctx context.Context, node string) error {
	return k.do(ctx, "Uncordon", node, func() error {
		if k.box(node).fault == keepsCordon {
			return errors.New("denied by a webhook")
		}
		if b := k.box(node); b.k.Ours {
			b.k.Unschedulable, b.k.Ours, b.why, b.leftCordoned = false, false, "", false
		}
		return nil
	})
}
