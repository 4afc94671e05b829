package talosnode

import (
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// addExtraManifests publishes which manifests the config asks for (Talos: NewControlPlaneExtraManifestsController
// in controllers/k8s/control_plane.go), and adds those that can be had. One that cannot be downloaded or
// parsed gets no resource, and the node is ready all the same (extra_manifest.go).
func (s *system) addExtraManifests(cfg config.Provider, manifests map[string][]k8s.SingleManifest) {
	external, inline := cfg.K8sExternalManifestConfigs(), cfg.K8sInlineManifestConfigs()
	wanted := make([]k8s.ExtraManifest, 0, len(external)+len(inline))
	for _, m := range external {
		wanted = append(wanted, k8s.ExtraManifest{Name: m.Name(), URL: m.URL(), Priority: "99", ExtraHeaders: m.Headers()})
	}
	for _, m := range inline {
		wanted = append(wanted, k8s.ExtraManifest{Name: m.Name(), Priority: "99", InlineManifest: m.Contents()})
	}
	modify(s, k8s.NewExtraManifestsConfig(), func(r *k8s.ExtraManifestsConfig) { r.TypedSpec().ExtraManifests = wanted })
	for _, m := range wanted {
		text, found := m.InlineManifest, true
		if m.URL != "" {
			text, found = s.node.cfg.Manifests[m.URL]
		}
		if items, valid := parseManifest(text); found && valid {
			manifests[m.Priority+"-"+m.Name] = items
		}
	}
}
