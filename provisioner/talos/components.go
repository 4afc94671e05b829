package talos

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/stdpatches"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Component is a part of Kubernetes whose image is in the machine config.
type Component string

// The components, in the order in which they are upgraded.
const (
	APIServer         Component = k8s.APIServerID
	ControllerManager Component = k8s.ControllerManagerID
	Scheduler         Component = k8s.SchedulerID
	Proxy             Component = "kube-proxy"
	Kubelet           Component = "kubelet"
)

// patches set the image of a component in the document that contains it.
var patches = map[Component]struct {
	contract func(config.Container) *config.VersionContract
	image    func(*config.VersionContract, string) ([]byte, error)
}{
	APIServer:         {stdpatches.GuessVersionContractKubeAPIServer, stdpatches.WithKubeAPIServerImage},
	ControllerManager: {stdpatches.GuessVersionContractKubeControllerManager, stdpatches.WithKubeControllerManagerImage},
	Scheduler:         {stdpatches.GuessVersionContractKubeScheduler, stdpatches.WithKubeSchedulerImage},
	Proxy:             {stdpatches.GuessVersionContractKubeProxy, stdpatches.WithKubeProxyImage},
	Kubelet:           {stdpatches.GuessVersionContractKubelet, stdpatches.WithKubeletImage},
}

// ComponentSpec is how a node is to run a component.
type ComponentSpec struct {
	Image string
	Args  []string
	// TalosFlags names the flags of a static pod that are not from the machine config. Talos adapts them to each version.
	TalosFlags []string
	// FeatureGates are those in its config file. Only the kubelet and kube-proxy have any there.
	FeatureGates map[string]bool
}

// Components tells each part of Kubernetes that the node is to run, as Talos made it of the machine config.
// What does not run there, such as the API server of a worker or a proxy that is disabled, is not among
// them. It takes a talosconfig with the role os:admin.
func (a Admin) Components(ctx context.Context, host string) (map[Component]ComponentSpec, error) {
	found, err := askOnce(ctx, a, host, "components", func(ctx context.Context, c *session) (map[Component]ComponentSpec, error) {
		found := map[Component]ComponentSpec{}
		return found, readComponents(ctx, c, host, found)
	})
	own := map[Component]ComponentSpec{} // the caller may change it
	maps.Copy(own, found)
	return own, err
}

func readComponents(ctx context.Context, c *session, host string, found map[Component]ComponentSpec) error {
	kubelet, err := safe.StateGetByID[*k8s.KubeletSpec](ctx, c.State(), k8s.KubeletID)
	if err != nil {
		return callError(ctx, "reading the kubelet's image", host, err)
	}
	found[Kubelet] = ComponentSpec{Image: kubelet.TypedSpec().Image, Args: kubelet.TypedSpec().Args, FeatureGates: featureGates(kubelet.TypedSpec().Config)}
	for _, component := range []Component{APIServer, ControllerManager, Scheduler} {
		pod, err := safe.StateGetByID[*k8s.StaticPod](ctx, c.State(), string(component))
		if state.IsNotFoundError(err) {
			continue
		}
		if err != nil {
			return callError(ctx, "reading the static pod "+string(component), host, err)
		}
		if found[component], err = containerOf(pod.TypedSpec().Pod, component); err != nil {
			return fmt.Errorf("reading the static pod %s of %s: %w", component, host, err)
		}
	}
	if _, controlPlane := found[APIServer]; !controlPlane {
		return nil // the proxy is the control planes' to start
	}
	cfg, _, err := parsedConfig(ctx, c, host)
	if err != nil {
		return err
	}
	addConfigured(found, cfg)
	return nil
}

// addConfigured adds what only the machine config of a control plane tells.
func addConfigured(specs map[Component]ComponentSpec, cfg config.Config) {
	for component, configured := range map[Component]interface{ ExtraArgs() map[string][]string }{
		APIServer: cfg.K8sAPIServerConfig(), ControllerManager: cfg.K8sControllerManagerConfig(), Scheduler: cfg.K8sSchedulerConfig(),
	} {
		spec, runs := specs[component]
		if !runs || configured == nil {
			continue
		}
		extra := configured.ExtraArgs()
		for _, arg := range spec.Args {
			name, _, _ := strings.Cut(arg, "=")
			if flag, isFlag := strings.CutPrefix(name, "--"); isFlag && extra[flag] == nil {
				spec.TalosFlags = append(spec.TalosFlags, flag)
			}
		}
		specs[component] = spec
	}
	if proxy := cfg.K8sProxyConfig(); proxy != nil && proxy.Enabled() {
		spec, extra := ComponentSpec{Image: proxy.Image(), FeatureGates: featureGates(proxy.Config())}, proxy.ExtraArgs()
		for _, flag := range slices.Sorted(maps.Keys(extra)) {
			for _, value := range extra[flag] {
				spec.Args = append(spec.Args, "--"+flag+"="+value)
			}
		}
		specs[Proxy] = spec
	}
}

// featureGates reads a KubeletConfiguration or a KubeProxyConfiguration, as Talos holds them.
func featureGates(file map[string]any) map[string]bool {
	written, _ := file["featureGates"].(map[string]any)
	gates := make(map[string]bool, len(written))
	for name, value := range written {
		gates[name], _ = value.(bool)
	}
	return gates
}

// containerOf finds the container that has a component's name.
func containerOf(pod map[string]any, component Component) (ComponentSpec, error) {
	text, err := json.Marshal(pod)
	if err != nil {
		return ComponentSpec{}, err
	}
	var known struct {
		Spec struct {
			Containers []struct {
				Name, Image   string
				Command, Args []string
			}
		}
	}
	if err := json.Unmarshal(text, &known); err != nil {
		return ComponentSpec{}, err
	}
	for _, c := range known.Spec.Containers {
		if c.Name == string(component) {
			return ComponentSpec{Image: c.Image, Args: slices.Concat(c.Command, c.Args)}, nil
		}
	}
	return ComponentSpec{}, fmt.Errorf("it has no container named %s", component)
}

// parsedConfig returns what machinery knows of the node's machine config, and the whole text. Neither leaves this package (I9).
func parsedConfig(ctx context.Context, c *session, host string) (config.Provider, []byte, error) {
	data, err := readConfig(ctx, c)
	if err != nil {
		return nil, nil, callError(ctx, "reading the machine config", host, err)
	}
	cfg, err := canonical.LoadKnown(data)
	if err != nil {
		// The decoder's error quotes the config.
		return nil, nil, fmt.Errorf("reading the machine config of %s: this version of provision cannot read it", host)
	}
	return cfg, data, nil
}

// SetComponent makes the node run another image of a component. It patches the node's machine
// config, and the node applies it without a reboot. `talosctl upgrade-k8s` does the same.
//
// The error can be an ErrConfigRefused (a *refusedError), ErrApplyInProgress or ErrOutcomeUnknown.
func (a Admin) SetComponent(ctx context.Context, host string, component Component, image string) error {
	return a.changeWithin(ctx, applyTimeout, host, func(ctx context.Context, c *session) error {
		cfg, running, err := parsedConfig(ctx, c, host)
		if err != nil {
			return err
		}
		data, err := withImage(cfg, component, image)
		if err == nil {
			data, _, err = canonical.KeepUnknown(running, data)
		}
		if err != nil {
			// The patcher's error may quote the config.
			return fmt.Errorf("setting %s in the machine config of %s: the patch does not apply", image, host)
		}
		_, err = c.ApplyConfiguration(ctx, &machine.ApplyConfigurationRequest{Data: data, Mode: machine.ApplyConfigurationRequest_NO_REBOOT})
		if err != nil {
			return applyError(ctx, host, false, newRedactor(data), withoutDiff(err))
		}
		return nil
	})
}

func withImage(cfg config.Provider, component Component, image string) ([]byte, error) {
	patch, err := stdpatches.PreparePatch(patches[component].image(patches[component].contract(cfg), image))
	if err != nil {
		return nil, err
	}
	patched, err := configpatcher.Apply(configpatcher.WithConfig(cfg), []configpatcher.Patch{patch})
	if err != nil {
		return nil, err
	}
	changed, err := patched.Config()
	if err != nil {
		return nil, err
	}
	return changed.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
}

// ImageVersion returns the tag of an image without the suffixes -slim and -fat, which a kubelet's
// version may have.
func ImageVersion(image string) string {
	name, _, _ := strings.Cut(image, "@")
	colon := strings.LastIndexByte(name, ':')
	if colon <= strings.LastIndexByte(name, '/') {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(name[colon+1:], "-slim"), "-fat")
}
