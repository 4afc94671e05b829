package rollout_test

import (
	"cmp"
	"context"
	"errors"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/talos"
)

const oldKubernetes, newKubernetes = "v1.34.1", "v1.35.2"

// parts is the model's Talos and Kubernetes for package components. A component runs at once in the version that its
// machine config names.
type parts struct{ *world }

func (b *box) components() map[talos.Component]talos.ComponentSpec {
	all := []talos.Component{talos.Kubelet}
	if b.role == rollout.ControlPlane {
		all = append(all, talos.APIServer, talos.ControllerManager, talos.Scheduler, talos.Proxy)
	}
	specs := map[talos.Component]talos.ComponentSpec{}
	for _, c := range all {
		specs[c] = talos.ComponentSpec{Image: "registry.example/" + string(c) + ":" + cmp.Or(b.versions[c], oldKubernetes)}
	}
	return specs
}

func (p parts) Components(ctx context.Context, host string) (specs map[talos.Component]talos.ComponentSpec, err error) {
	err = p.node(ctx, "Components", host, func(b *box) error {
		specs = b.components()
		return nil
	})
	return specs, err
}

func (p parts) SetComponent(ctx context.Context, host string, c talos.Component, image string) error {
	return p.node(ctx, "SetComponent", host, func(b *box) error {
		if !p.habits.guards(b.Name) {
			p.blame("%s is changed without the hooks around it", b.Name)
		}
		b.versions[c] = talos.ImageVersion(image)
		if b.replaced = append(b.replaced, c); c == talos.Kubelet {
			b.k.Kubelet = talos.ImageVersion(image)
		}
		return nil
	})
}

func (p parts) PullComponent(ctx context.Context, host string, _ talos.Component, _ string, _ func(string)) error {
	return p.node(ctx, "Pull", host, func(*box) error { return nil })
}

func (parts) Manifests(context.Context, string) ([]map[string]any, error) { return nil, nil }

func (p parts) StaticPods(ctx context.Context, node string) (pods map[string]kubernetes.StaticPod, err error) {
	err = p.do(ctx, "StaticPods", node, func() error {
		pods = map[string]kubernetes.StaticPod{}
		for c, spec := range (kube(p)).box(node).components() {
			pods[string(c)] = kubernetes.StaticPod{Image: spec.Image, Ready: true}
		}
		return nil
	})
	return pods, err
}

func (parts) Deprecated(context.Context) ([]kubernetes.DeprecatedKind, error) { return nil, nil }

func (parts) MoveVIP(context.Context, string) error { return errors.ErrUnsupported }

// SyncManifests does nothing unless it may apply and prune.
func (p parts) SyncManifests(ctx context.Context, _ []map[string]any, o kubernetes.SyncOptions, tell func(string)) error {
	if o != (kubernetes.SyncOptions{}) {
		return nil
	}
	return p.do(ctx, "ApplyManifests", "", func() error {
		tell("DaemonSet kube-proxy is brought up to date")
		p.manifests++
		return nil
	})
}

func (parts) RolledOut(context.Context, []map[string]any) error { return nil }
