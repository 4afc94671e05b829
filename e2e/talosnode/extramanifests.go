package talosnode

import (
	"fmt"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
	for _, m := range wanted {
		text, found := m.InlineManifest, true
		if m.URL != "" {
			text, found = s.node.cfg.Manifests[m.URL]
			s.logDownload(m.URL, found)
		}
		if items, valid := parseManifest(text); found && valid {
			manifests[m.Priority+"-"+m.Name] = items
		} else {
			s.keepExtraManifests(manifests)
		}
	}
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

// logDownload writes the messages of processURL in extra_manifest.go. The runtime of COSI logs the error of a controller
// as a field, which zap quotes.
func (s *system) logDownload(url string, succeeded bool) {
	const fields = `{"component": "controller-runtime", "controller": "k8s.ExtraManifestController"`
	line := fmt.Sprintf("INFO downloaded manifest %q %s}\n", url, fields)
	if !succeeded {
		line = fmt.Sprintf("ERROR controller failed %s, \"error\": %q}\n", fields, fmt.Sprintf("1 error occurred:\n\t* error downloading %q: bad response code: 404\n\n", url))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.controllerLog = append(s.controllerLog, line)
}

// Logs streams the log of the controllers. Those of services and containers are not emulated.
func (s *machineService) Logs(req *machine.LogsRequest, stream grpc.ServerStreamingServer[common.Data]) error {
	if req.GetNamespace() != "system" || req.GetId() != "controller-runtime" {
		return status.Error(codes.Unimplemented, "only the log of controller-runtime is emulated")
	}
	s.system.mu.Lock()
	log := strings.Join(s.system.controllerLog, "")
	s.system.mu.Unlock()
	return stream.Send(&common.Data{Bytes: []byte(log)})
}
