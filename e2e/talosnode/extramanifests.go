package talosnode

import (
	"fmt"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/redactable"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// addExtraManifests publishes which manifests the config asks for (Talos: NewControlPlaneExtraManifestsController
// in controllers/k8s/control_plane.go), and adds those that can be had. One that cannot be downloaded or
// parsed gets no new resource, and the node is ready all the same. The controller then removes none of its old
// resources either (extra_manifest.go).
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
	var failures []string
	for _, m := range wanted {
		if items, err := s.loadManifest(m); err == nil {
			manifests[m.Priority+"-"+m.Name] = items
		} else {
			failures = append(failures, err.Error())
			s.keepExtraManifests(manifests)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manifestFailure = joinFailures(failures)
}

// loadManifest has the messages of processURL and processInline in extra_manifest.go.
func (s *system) loadManifest(m k8s.ExtraManifest) ([]k8s.SingleManifest, error) {
	text := m.InlineManifest
	if m.URL != "" {
		logged := m.URL
		if s.act.redactsURLs {
			logged, _ = redactable.RedactURL(m.URL)
		}

		var found bool
		if text, found = s.node.cfg.Manifests[m.URL]; !found {
			return nil, fmt.Errorf("error downloading %q: bad response code: 404", logged)
		}
		s.mu.Lock()
		s.logController(levelInfo, extraManifestController, fmt.Sprintf("downloaded manifest %q", logged), "")
		s.mu.Unlock()
	}
	items, err := parseManifest(text)
	if err != nil {
		return nil, fmt.Errorf("error updating manifests: %w", err)
	}
	return items, nil
}

// keepExtraManifests adds those of the previous config that have no successor so far.
func (s *system) keepExtraManifests(manifests map[string][]k8s.SingleManifest) {
	previous, err := safe.StateListAll[*k8s.Manifest](s.life, s.resources)
	s.note(err)
	for m := range previous.All() {
		if id := m.Metadata().ID(); strings.HasPrefix(id, "99-") && manifests[id] == nil {
			manifests[id] = m.TypedSpec().Items
		}
	}
}
