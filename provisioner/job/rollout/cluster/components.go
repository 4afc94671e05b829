package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/talos"
)

// runner is implemented by package rollout for Talos, and by package components for Kubernetes and configs.
type runner interface {
	Plan(ctx context.Context) (rollout.Plan, error)
	Run(ctx context.Context) (rollout.Result, error)
	RunID() string
	Unfinished(ctx context.Context) (string, error)
}

// newRunner makes the runner for the software that is upgraded.
func (u *Upgrade) newRunner(o rollout.Options) (runner, error) {
	if u.kind().Version != kinds.KubernetesVersion && !u.kind().Configures {
		return rollout.New(o)
	}
	if u.Request.Manifests != "" {
		if err := new(maintenance.Manifests).UnmarshalText([]byte(u.Request.Manifests)); err != nil {
			return nil, fmt.Errorf("--manifests: %w", err)
		}
	}
	options := components.Options{
		Options: o, Nodes: talosNodes{u}, API: unreachableAPI{errors.New("the Kubernetes API is unreachable")}, Manifests: components.Manifests(u.Request.Manifests),
		Applying: u.effects.manifests((*pending.Ledger).Begin), Applied: u.effects.manifests((*pending.Ledger).End),
	}
	if k, reached := o.Kubernetes.(kubernetes.Upgrader); reached {
		options.API = k.Cluster
		options.RolledOut = func(ctx context.Context, objects []map[string]any) error {
			return u.effects.noteRestarts(ctx, k.Cluster, objects)
		}
	}
	if u.kind().Configures {
		options.MayPrune = u.prunes
		return components.ForConfigs(options)
	}
	if err := u.checkKubernetesFlags(); err != nil {
		return nil, err
	}
	options.Images = u.componentImages()
	return components.New(options)
}

// componentImages reads the config of each node once, so that a run installs the images of its plan.
func (u *Upgrade) componentImages() func(string) (map[talos.Component]string, error) {
	images := map[string]func() (map[talos.Component]string, error){}
	for _, n := range u.Live.Nodes() {
		images[n.Name] = sync.OnceValues(func() (map[talos.Component]string, error) {
			if !u.isCompared(n.Name) {
				return nil, nil //nolint:nilnil // as for a node without a config
			}
			config, ok, err := u.source(u.Inventory).Read(n)
			if !ok {
				return nil, err
			}
			return config.ComponentImages()
		})
	}
	return func(node string) (map[talos.Component]string, error) {
		if read := images[node]; read != nil {
			return read()
		}
		return nil, fmt.Errorf("%s was not in the inventory when the upgrade was planned", node)
	}
}

// prunes reports whether the flag, or else the newest inventory, lets a change of configs delete objects.
func (u *Upgrade) prunes() bool {
	tree, _ := u.Live.NewestTree()
	return cmp.Or(u.manifestsFlag, components.Manifests(tree.Policy(u.Request.Cluster).Manifests)) == components.ManifestsPrune
}

// asksForManifests reports whether a change of configs applies the manifests even if no key calls for it.
func (u *Upgrade) asksForManifests() bool {
	return u.manifestsFlag != "" && u.manifestsFlag != components.ManifestsSkip
}

// checkKubernetesFlags refuses flags that only matter for an upgrade with reboots and drains.
func (u *Upgrade) checkKubernetesFlags() error {
	r := u.Request
	var given []string
	for _, f := range []struct {
		flag string
		set  bool
	}{
		{"--method " + r.Method, r.Method != "" && r.Method != MethodDisk}, {"--api", r.API != ""}, {"--downgrade", r.Downgrade},
		{"--no-drain", r.NoDrain}, {"--evict-bare-pods", r.EvictBarePods}, {"--keep-emptydir", r.KeepEmptyDir},
		{"--accept-degraded-storage", r.AcceptDegradedStorage},
		{"--bmc-rescue", r.BMCRescue}, {"--powercycle", r.PowerCycle}, {"--running-kubernetes", r.KubernetesVersion != ""},
	} {
		if f.set {
			given = append(given, f.flag)
		}
	}
	if len(given) > 0 {
		return fmt.Errorf("%s: not valid for a Kubernetes upgrade, which needs the Kubernetes API and does not reboot or drain nodes", strings.Join(given, ", "))
	}
	return nil
}

var (
	_ components.Nodes = talosNodes{}
	_ components.API   = (*kubernetes.Cluster)(nil)
)

func (t talosNodes) Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error) {
	return ask(ctx, t, host, live.Talos.Components)
}

func (t talosNodes) SetComponent(ctx context.Context, host string, component talos.Component, image string) error {
	return t.call(host, func(admin live.Talos) error { return admin.SetComponent(ctx, host, component, image) })
}

func (t talosNodes) PullComponent(ctx context.Context, host string, component talos.Component, image string, progress func(string)) error {
	return t.call(host, func(admin live.Talos) error { return admin.PullComponent(ctx, host, component, image, progress) })
}

func (t talosNodes) Manifests(ctx context.Context, host string) ([]map[string]any, error) {
	return ask(ctx, t, host, live.Talos.Manifests)
}

// chooseKubernetes sets the target to the version in the request.
func (u *Upgrade) chooseKubernetes() error {
	target, err := release.ParseVersion(u.Request.ToKubernetes)
	if err != nil || target.Pre != "" {
		return api.Invalid(fmt.Errorf("--kubernetes: %q is not a Kubernetes release: use a version such as v1.36.3, or `inventory` for the inventory's kubernetesVersion", u.Request.ToKubernetes), "")
	}
	u.target = target
	return nil
}
