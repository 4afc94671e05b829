package components

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// Verify waits until the component runs in its new version. It must do so for a few looks in a row, because a container
// that crashes again and again is ready for short moments.
func (c change) Verify(ctx context.Context, w *upgrade.Work) error {
	n, looks := node{c.r, w.Record()}, 0
	return n.retry(ctx, upgrade.VerdictComponent, func(ctx context.Context) error {
		if err := n.checkComponent(ctx); err != nil {
			looks = 0
			return err
		}
		if looks++; looks < n.r.o.Timeouts.Stable {
			return errors.New("it has just started")
		}
		return nil
	})
}

// checkComponent returns an error if the component of the current turn does not run as it should.
func (n node) checkComponent(ctx context.Context) error {
	switch n.component() {
	case bootstrapManifests:
		return n.checkManifests(ctx)
	case talos.Proxy:
		return nil // its pods only change with the bootstrap manifests
	case talos.Kubelet:
		return n.checkKubelet(ctx)
	case talos.APIServer, talos.ControllerManager, talos.Scheduler: // these are static pods
	}
	pods, err := n.r.o.API.StaticPods(ctx, n.record.KubernetesName)
	if err != nil {
		return err
	}
	pod, there := pods[string(n.component())]
	switch {
	case !there:
		return errors.New("it has no static pod")
	case talos.ImageVersion(pod.Image) != n.record.Target.String():
		return fmt.Errorf("its static pod still runs %s", pod.Image)
	case !pod.Ready:
		return fmt.Errorf("its static pod runs %s, but is not ready", pod.Image)
	}
	return nil
}

// checkManifests looks at the pods that the bootstrap manifests create, such as those of the proxy.
func (n node) checkManifests(ctx context.Context) error {
	objects, err := n.r.o.Nodes.Manifests(ctx, n.record.Host)
	if err != nil {
		return err
	}
	return n.r.o.API.RolledOut(ctx, objects)
}

// checkKubelet asks Talos and the Node object. A node without a Node object is only asked over Talos.
func (n node) checkKubelet(ctx context.Context) error {
	seen := n.r.o.Talos.Inspect(ctx, n.record.Host)
	if !seen.Reached || !seen.Ready {
		return fmt.Errorf("its stage is %q and ready: %t %q: %w", seen.Stage, seen.Ready, seen.Unmet, seen.Err)
	}
	if n.record.KubernetesName == "" {
		return nil
	}
	nodes, err := n.r.o.Kubernetes.Nodes(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(nodes, func(k upgrade.KubernetesNode) bool { return k.Name == n.record.KubernetesName })
	switch {
	case i < 0:
		return fmt.Errorf("there is no Node object %s", n.record.KubernetesName)
	case nodes[i].Kubelet != n.record.Target.String():
		return fmt.Errorf("its Node object %s still reports %s", nodes[i].Name, nodes[i].Kubelet)
	case !nodes[i].Ready:
		return fmt.Errorf("its Node object %s is not Ready", nodes[i].Name)
	}
	return nil
}
