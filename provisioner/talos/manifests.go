package talos

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/redactable"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/talos-provision/provision/provisioner/talos/manifest"
)

// MissingManifestsError says that a control plane lacks manifests that its machine config names. Talos
// downloads them after each boot, and is ready even if that fails. So an object that is not among the
// others may still be wanted.
type MissingManifestsError struct {
	Host string
	// Names are those of the config. A URL is without its credentials, its folders and its query.
	Names []string
	// Unparsable are the inline manifests among them that only another config can repair.
	Unparsable []string
}

// Error implements error.
func (e *MissingManifestsError) Error() string {
	return e.Host + " could not download or parse these manifests of its machine config: " + strings.Join(e.Names, ", ")
}

// Manifests returns the Kubernetes objects that Talos creates when a cluster is bootstrapped, as
// this control plane would create them. Each is an object of the Kubernetes API. With a
// *MissingManifestsError, it returns the objects of the other manifests.
func (a Admin) Manifests(ctx context.Context, host string) (objects []map[string]any, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		objects, err = readManifests(ctx, c, host)
		return err
	})
	return objects, err
}

func readManifests(ctx context.Context, c *session, host string) (objects []map[string]any, _ error) {
	wanted, err := safe.StateGetByID[*k8s.ExtraManifestsConfig](ctx, c.State(), k8s.ExtraManifestsConfigID)
	if err != nil {
		return nil, callError(ctx, "reading which manifests the machine config names", host, err)
	}
	list, err := safe.StateListAll[*k8s.Manifest](ctx, c.State())
	if err != nil {
		return nil, callError(ctx, "reading the bootstrap manifests", host, err)
	}
	present := map[string]bool{}
	for m := range list.All() {
		present[m.Metadata().ID()] = true
		for _, item := range m.TypedSpec().Items {
			objects = append(objects, item.Object)
		}
	}
	missing := &MissingManifestsError{Host: host}
	log := sync.OnceValue(func() string {
		text, _ := readLog(ctx, c, "controller-runtime", -1) // a part is better than nothing
		return text
	})
	for _, m := range wanted.TypedSpec().ExtraManifests {
		parses := manifest.Parses(m.InlineManifest)
		if !parses {
			missing.Unparsable = append(missing.Unparsable, manifestName(m))
		}
		// Talos keeps the previous objects of a manifest whose new text it cannot get or parse (ExtraManifestController.process).
		if !present[m.Priority+"-"+m.Name] || !parses || m.URL != "" && downloadFailed(log(), m.URL) {
			missing.Names = append(missing.Names, manifestName(m))
		}
	}
	if len(missing.Names) > 0 {
		return objects, missing
	}
	return objects, nil
}

// downloadFailed reports whether the last attempt for a URL has failed. No resource shows that if the URL of a named
// manifest has changed (ExtraManifestController.processURL).
func downloadFailed(log, address string) bool {
	redacted, _ := redactable.RedactURL(address) // Talos 1.15 logs this form

	return slices.ContainsFunc([]string{address, redacted}, func(logged string) bool {
		quoted := strconv.Quote(logged)
		return strings.LastIndex(log, "error downloading "+strings.ReplaceAll(quoted, `"`, `\"`)) > strings.LastIndex(log, "downloaded manifest "+quoted)
	})
}

// manifestName leaves out the parts of a URL that may have a token (I9).
func manifestName(m k8s.ExtraManifest) string {
	if m.Name != m.URL {
		return m.Name
	}
	u, err := url.Parse(m.URL)
	if err != nil || u.Host == "" {
		return "one with an invalid URL"
	}
	if folder, file := path.Split(u.Path); len(folder) > 1 { // the path of an unlisted file is its password
		return u.Scheme + "://" + u.Host + "/…/" + file
	}
	return u.Scheme + "://" + u.Host + u.Path
}
