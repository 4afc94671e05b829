package talosnode

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// Paths in this file are below internal/app/machined/pkg/controllers/k8s of Talos.

// The controllers that fail on a config that has passed validation.
const (
	kubeletSpecController   = "k8s.KubeletSpecController"
	staticPodController     = "k8s.ControlPlaneStaticPodController"
	apiServerController     = "k8s.ControlPlaneAPIServerFinalController"
	renderConfigsController = "k8s.RenderConfigsStaticPodController"
	extraManifestController = "k8s.ExtraManifestController"
)

// controllerFailures returns the error of each controller that cannot carry out the active config. The caller holds the lock.
func (s *system) controllerFailures() map[string]string {
	if s.config == nil {
		return nil
	}
	failures := s.staticPodFailures()
	if failure := kubeletSpecFailure(s.config); failure != "" {
		failures[kubeletSpecController] = failure
	}
	if faults := s.node.cfg.Faults; faults.Controller != "" {
		failures[faults.Controller] = faults.ControllerError
	}
	if s.manifestFailure != "" {
		failures[extraManifestController] = s.manifestFailure
	}
	return failures
}

// staticPodFailures returns the errors that keep Talos from defining the static pods. The caller holds the lock.
func (s *system) staticPodFailures() map[string]string {
	failures := map[string]string{}
	if !s.config.Machine().Type().IsControlPlane() {
		return failures
	}
	if failure := auditPolicyFailure(s.config); failure != "" {
		failures[renderConfigsController] = failure
	}
	extra := s.config.K8sAPIServerConfig().ExtraArgs()
	minor, _ := minorOf(s.version)
	reserved := reservedAPIServerFlags
	if minor >= 14 {
		reserved = append(slices.Clip(reserved), "tls-min-version")
	}
	i := slices.IndexFunc(reserved, func(name string) bool { return extra[name] != nil })
	if i < 0 {
		return failures
	}
	denied := fmt.Sprintf("extra arg %q is not allowed", reserved[i])
	if minor >= 14 { // control_plane_final.go, and cosi-project/runtime's pkg/controller/generic/transform
		failures[apiServerController] = joinFailures([]string{fmt.Sprintf("error running transform on %s(%q): %s", k8s.APIServerConfigType, k8s.APIServerID, denied)})
	} else if s.progress.etcdWasHealthy { // control_plane_static_pod.go
		failures[staticPodController] = fmt.Sprintf("error updating static pod for %q: %s", k8s.APIServerConfigType, denied)
	}
	return failures
}

// reservedAPIServerFlags have the policy MergeDenied in control_plane_static_pod.go.
var reservedAPIServerFlags = strings.Fields(`etcd-servers client-ca-file requestheader-client-ca-file proxy-client-cert-file
	proxy-client-key-file encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile kubelet-client-certificate
	kubelet-client-key service-account-key-file service-account-signing-key-file tls-cert-file tls-private-key-file authorization-config`)

// auditRuleFields are those of PolicyRule in k8s.io/apiserver/pkg/apis/audit/v1.
var auditRuleFields = strings.Fields("level users userGroups verbs resources namespaces nonResourceURLs omitStages omitManagedFields")

// auditPolicyFailure follows auditPolicyConfig in render_config_static_pods.go.
func auditPolicyFailure(cfg config.Config) string {
	policy := cfg.K8sAuditPolicyConfig()
	if policy == nil {
		return ""
	}
	rules, _ := policy.Configuration()["rules"].([]any)
	for i, rule := range rules {
		fields, _ := rule.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if !slices.Contains(auditRuleFields, name) {
				return `error generating configuration "auditpolicy.yaml" for "kube-apiserver": error unmarshaling audit policy configuration: ` +
					unknownField(fmt.Sprintf("rules[%d].%s", i, name))
			}
		}
	}
	return ""
}

// kubeletSpecFailure follows prepareExtraConfig in kubelet_spec.go. The emulator has no list of the kubelet's
// fields, so it only refuses the typo maxPod and names with UnknownFlagPrefix.
func kubeletSpecFailure(cfg config.Config) string {
	for _, name := range slices.Sorted(maps.Keys(cfg.K8sKubeletConfig().ExtraConfig())) {
		if name == "maxPod" || strings.HasPrefix(name, UnknownFlagPrefix) {
			return "error creating kubelet configuration: error unmarshalling extra kubelet configuration: " + unknownField(name)
		}
	}
	return ""
}

func unknownField(path string) string {
	return fmt.Sprintf("strict decoding error: unknown field %q", path)
}

// joinFailures formats errors as hashicorp/go-multierror does. It returns "" for none.
func joinFailures(failures []string) string {
	switch len(failures) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 error occurred:\n\t* %s\n\n", failures[0])
	}
	return fmt.Sprintf("%d errors occurred:\n\t* %s\n\n", len(failures), strings.Join(failures, "\n\t* "))
}
