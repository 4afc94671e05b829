package talosnode

import (
	"maps"
	"slices"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// Components are the parts of Kubernetes that run on a node.
type Components struct {
	// Kubelet is the image of the kubelet.
	Kubelet string
	// Pods are the static pods of a control plane. A pod without an image does not exist.
	Pods [3]StaticPod
}

// StaticPod is a static pod that Talos creates from the machine config.
type StaticPod struct {
	// Name is also the name of its container, such as kube-apiserver.
	Name, Image string
	// ConfigVersion is the version of the resource that the pod was created from.
	ConfigVersion string
	// ConfigFileVersion is that of the rendered config files. Only the API server has one.
	ConfigFileVersion string
	// SecretsVersion is that of the rendered secrets.
	SecretsVersion string
	// Crashes means that it never becomes ready, and Starting that it is not ready yet.
	Crashes, Starting bool
}

// refreshComponents creates the resources for the parts of Kubernetes from the machine config, as
// these controllers of Talos do: kubelet_spec.go, control_plane.go and control_plane_static_pod.go
// (internal/app/machined/pkg/controllers/k8s). One that fails leaves its old resources. The caller holds the lock.
func (s *system) refreshComponents() {
	if kubeletSpecFailure(s.config) == "" {
		kubelet := s.config.K8sKubeletConfig()
		modify(s, k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID), func(r *k8s.KubeletSpec) {
			r.TypedSpec().Image, r.TypedSpec().ExpectedNodename = kubelet.Image(), s.nodename()
			r.TypedSpec().Args = arguments("", kubelet.ExtraArgs())
			r.TypedSpec().Config = map[string]any{"kind": "KubeletConfiguration"}
			maps.Copy(r.TypedSpec().Config, kubelet.ExtraConfig())
		})
		s.wants.Kubelet = kubelet.Image()
	}
	if !s.config.Machine().Type().IsControlPlane() {
		return
	}
	server, manager, scheduler := s.config.K8sAPIServerConfig(), s.config.K8sControllerManagerConfig(), s.config.K8sSchedulerConfig()
	pods := [3]StaticPod{
		staticPod(k8s.APIServerID, server, versionOf(s, k8s.NewAPIServerConfig(k8s.APIServerConfigID), func(r *k8s.APIServerConfig) {
			r.TypedSpec().Image, r.TypedSpec().Args = server.Image(), arguments(k8s.APIServerID, server.ExtraArgs())
		})),
		staticPod(k8s.ControllerManagerID, manager, versionOf(s, k8s.NewControllerManagerConfig(k8s.ControllerManagerConfigID), func(r *k8s.ControllerManagerConfig) {
			r.TypedSpec().Enabled, r.TypedSpec().Image, r.TypedSpec().Args = manager.Enabled(), manager.Image(), arguments(k8s.ControllerManagerID, manager.ExtraArgs())
		})),
		staticPod(k8s.SchedulerID, scheduler, versionOf(s, k8s.NewSchedulerConfig(k8s.SchedulerConfigID), func(r *k8s.SchedulerConfig) {
			r.TypedSpec().Enabled, r.TypedSpec().Image, r.TypedSpec().Args = scheduler.Enabled(), scheduler.Image(), arguments(k8s.SchedulerID, scheduler.ExtraArgs())
		})),
	}
	pods[0].Crashes = pods[0].Crashes || apiServerFails(s.config)
	minor, _ := minorOf(s.version)
	pods[1].Crashes = pods[1].Crashes || hasTwoMaskSizes(manager.ExtraArgs(), minor)
	if !definesAPIServer(s.config, minor) || s.progress.etcdWasHealthy && len(s.staticPodFailures()) > 0 {
		return
	}
	s.wants.Pods = pods
	// Until Talos 1.13, the version of the files includes the scheduler's config, so a change of it replaces the API server
	// too (render_config_static_pods.go).
	s.wants.Pods[0].ConfigFileVersion = "1"
	if minor < 14 {
		s.wants.Pods[0].ConfigFileVersion = s.wants.Pods[2].ConfigVersion
	}
	var defined []string
	for i, enabled := range []bool{true, manager.Enabled(), scheduler.Enabled()} {
		if enabled && s.progress.etcdWasHealthy {
			s.wants.Pods[i].SecretsVersion = s.secrets.controlPlane
			defined = append(defined, s.wants.Pods[i].Name)
			s.publishStaticPod(s.wants.Pods[i], []part{server, manager, scheduler}[i])
			continue
		}
		s.wants.Pods[i] = StaticPod{}
	}
	s.keepOnly(k8s.NewStaticPod(k8s.NamespaceName, ""), defined)
}

// hasTwoMaskSizes reports whether the controller manager exits (Kubernetes: setNodeCIDRMaskSizes). Talos 1.14 adds a mask size for
// each IP family (control_plane_final.go). A real one only exits when it becomes the leader.
func hasTwoMaskSizes(extra map[string][]string, minor int) bool {
	return minor >= 14 && extra["node-cidr-mask-size"] != nil && !slices.Equal(extra["allocate-node-cidrs"], []string{"false"})
}

// versionOf changes a resource and returns its new version.
func versionOf[R resource.Resource](s *system, empty R, change func(R)) string {
	r, err := safe.StateModifyWithResult(s.life, s.resources, empty, func(r R) error {
		change(r)
		return nil
	})
	if err != nil {
		s.note(err)
		return ""
	}
	return r.Metadata().Version().String()
}

// part contains what the configs of the static pods have in common.
type part interface {
	Image() string
	ExtraArgs() map[string][]string
}

// arguments returns a program and its flags in order.
func arguments(program string, extra map[string][]string) []string {
	var all []string
	if program != "" {
		all = append(all, "/usr/local/bin/"+program)
	}
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		for _, value := range extra[name] {
			all = append(all, "--"+name+"="+value)
		}
	}
	return all
}

func anyOf(texts []string) []any {
	all := make([]any, 0, len(texts))
	for _, text := range texts {
		all = append(all, text)
	}
	return all
}

func staticPod(name string, of part, version string) StaticPod {
	return StaticPod{Name: name, Image: of.Image(), ConfigVersion: version, Crashes: flagError(of.ExtraArgs()) != ""}
}

// publishStaticPod creates the resource from which the kubelet gets its static pod.
func (s *system) publishStaticPod(pod StaticPod, of part) {
	name, annotations := pod.Name, map[string]any{
		constants.AnnotationStaticPodConfigVersion: pod.ConfigVersion, constants.AnnotationStaticPodSecretsVersion: pod.SecretsVersion,
	}
	if pod.ConfigFileVersion != "" {
		annotations[constants.AnnotationStaticPodConfigFileVersion] = pod.ConfigFileVersion
	}
	modify(s, k8s.NewStaticPod(k8s.NamespaceName, name), func(r *k8s.StaticPod) {
		r.TypedSpec().Pod = map[string]any{
			"apiVersion": "v1", "kind": "Pod",
			"metadata": map[string]any{
				"name": name, "namespace": "kube-system", "labels": map[string]any{"k8s-app": name, "tier": "control-plane"},
				"annotations": annotations,
			},
			"spec": map[string]any{"containers": []any{map[string]any{"name": name, "image": of.Image(), "command": anyOf(arguments(name, of.ExtraArgs()))}}},
		}
	})
}

// manifestsOf returns the bootstrap manifests that depend on the version of Kubernetes or on the bootstrap token, and one
// that does not (manifest.go, and kube-proxy.go and kubelet.go in k8stemplates).
func manifestsOf(cfg config.Config) map[string][]k8s.SingleManifest {
	labels := func() map[string]any { return map[string]any{"tier": "node", "k8s-app": "kube-proxy"} }
	objects := map[string][]k8s.SingleManifest{"11-kube-config-in-cluster": {{Object: map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": "kubeconfig-in-cluster", "namespace": "kube-system"},
		"data": map[string]any{"kubeconfig": "apiVersion: v1\nkind: Config\n"},
	}}}}
	token := cfg.Cluster().Token()
	objects["00-kubelet-bootstrapping-token"] = []k8s.SingleManifest{{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "bootstrap-token-" + token.ID(), "namespace": "kube-system"},
		"type": "bootstrap.kubernetes.io/token",
		"stringData": map[string]any{
			"token-id": token.ID(), "token-secret": token.Secret(), "usage-bootstrap-authentication": "true", "auth-extra-groups": "system:bootstrappers:nodes",
		},
	}}}
	proxy := cfg.K8sProxyConfig()
	if proxy == nil || !proxy.Enabled() {
		return objects
	}
	objects["10-kube-proxy"] = []k8s.SingleManifest{
		{Object: map[string]any{
			"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": map[string]any{"name": "kube-proxy", "namespace": "kube-system", "labels": labels()},
			"spec": map[string]any{
				"selector": map[string]any{"matchLabels": labels()},
				"template": map[string]any{
					"metadata": map[string]any{"labels": labels()},
					"spec": map[string]any{
						"hostNetwork": true, "serviceAccountName": "kube-proxy",
						"containers": []any{map[string]any{"name": "kube-proxy", "image": proxy.Image(), "command": anyOf(arguments("kube-proxy", proxy.ExtraArgs()))}},
					},
				},
			},
		}},
		{Object: map[string]any{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": map[string]any{"name": "kube-proxy", "namespace": "kube-system"}}},
	}
	return objects
}
