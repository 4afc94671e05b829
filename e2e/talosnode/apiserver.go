package talosnode

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// Paths in this file are below internal/app/machined/pkg/controllers of Talos.

// definesAPIServer reports whether Talos has the inputs for the static pods. Without one of them, its controllers wait
// and report nothing (secrets/root.go, k8s/control_plane.go). Up to 1.13 the network section has defaults.
func definesAPIServer(cfg config.Config, minor int) bool {
	return cfg.K8sAPIServerCAConfig() != nil && cfg.K8sAggregatorCAConfig() != nil && cfg.K8sServiceAccountConfig() != nil &&
		(minor < 14 || cfg.K8sNetworkConfig() != nil)
}

// apiServerFails reports whether kube-apiserver never becomes ready on the files that Talos writes for it. It exits on
// an empty authentication config and on an empty list of authorizers, which e2e/kubeapi shows with the real one.
func apiServerFails(cfg config.Config) bool {
	server, authentication := cfg.K8sAPIServerConfig(), cfg.K8sAuthenticationConfig()
	switch {
	case !server.UseAuthenticationConfig():
		return false
	case authentication == nil, len(cfg.K8sAuthorizerConfigs()) == 0:
		return true
	}
	anonymous, limited := authentication.Configuration()["anonymous"].(map[string]any)
	conditions, _ := anonymous["conditions"].([]any)
	allows := func(path string) bool {
		return len(conditions) == 0 || slices.ContainsFunc(conditions, func(c any) bool {
			condition, _ := c.(map[string]any)
			return condition["path"] == path
		})
	}
	// The kubelet's probes have no credentials (k8s/internal/k8stemplates/apiserver.go).
	return server.StartupProbesEnabled() && limited && (anonymous["enabled"] != true || !allows("/livez") || !allows("/readyz"))
}
