package talos

import (
	"context"
	"net/url"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// MissingManifestsError says that a control plane lacks manifests that its machine config names. Talos
// downloads them after each boot, and is ready even if that fails. So an object that is not among the
// others may still be wanted.
type MissingManifestsError struct {
	Host string
	// Names are those of the config. A URL is without its credentials and its query.
	Names []string
}

// Error implements error.
func (e *MissingManifestsError) Error() string {
	return e.Host + " could not download or parse these manifests of its machine config: " + strings.Join(e.Names, ", ")
}

// Manifests returns the Kubernetes objects that Talos creates when a cluster is bootstrapped, as
// this control plane would create them. Each is an object of the Kubernetes API. With a
// *MissingManifestsError, it returns the objects of the other manifests.
func (a Admin) Manifests(ctx context.Context, host string) ([]map[string]any, error) {
	var objects []map[string]any
	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		wanted, err := safe.StateGetByID[*k8s.ExtraManifestsConfig](ctx, c.COSI, k8s.ExtraManifestsConfigID)
		if err != nil {
			return callError(ctx, "reading which manifests the machine config names", host, err)
		}
		list, err := safe.StateListAll[*k8s.Manifest](ctx, c.COSI)
		if err != nil {
			return callError(ctx, "reading the bootstrap manifests", host, err)
		}
		present := map[string]bool{}
		for manifest := range list.All() {
			present[manifest.Metadata().ID()] = true
			for _, item := range manifest.TypedSpec().Items {
				objects = append(objects, item.Object)
			}
		}
		var missing []string
		for _, m := range wanted.TypedSpec().ExtraManifests {
			if !present[m.Priority+"-"+m.Name] { // Talos: ExtraManifestController.process
				missing = append(missing, manifestName(m))
			}
		}
		if len(missing) > 0 {
			return &MissingManifestsError{Host: host, Names: missing}
		}
		return nil
	})
	return objects, err
}

// manifestName leaves out the parts of a URL that may have a token (I9).
func manifestName(m k8s.ExtraManifest) string {
	if m.Name != m.URL {
		return m.Name
	}
	u, err := url.Parse(m.URL)
	if err != nil || u.Host == "" {
		return "one whose URL is not valid"
	}
	return u.Scheme + "://" + u.Host + u.Path
}
