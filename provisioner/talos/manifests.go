package talos

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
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
		log := sync.OnceValue(func() string { return controllerLog(ctx, c) })
		for _, m := range wanted.TypedSpec().ExtraManifests {
			// Talos keeps the previous objects of a manifest whose new text it cannot get or parse (ExtraManifestController.process).
			if !present[m.Priority+"-"+m.Name] || !parses(m.InlineManifest) || m.URL != "" && downloadFailed(log(), m.URL) {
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

// controllerLog returns as much as can be read of the log of Talos' controllers. It may quote the config (I9).
func controllerLog(ctx context.Context, c *session) string {
	var text strings.Builder
	log, err := c.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, "controller-runtime", false, -1)
	for err == nil && text.Len() < longestLog {
		var data *common.Data
		data, err = log.Recv()
		text.Write(data.GetBytes())
	}
	return text.String()
}

// downloadFailed reports whether the last attempt for a URL has failed. No resource shows that if the URL of a named
// manifest has changed (ExtraManifestController.processURL).
func downloadFailed(log, address string) bool {
	quoted := strconv.Quote(address)
	return strings.LastIndex(log, "error downloading "+strings.ReplaceAll(quoted, `"`, `\"`)) > strings.LastIndex(log, "downloaded manifest "+quoted)
}

// parses reports whether Talos can read the text of a manifest (adapters/k8s/manifest.go).
func parses(text string) bool {
	for reader := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text))); ; {
		document, err := reader.Read()
		if err != nil {
			return errors.Is(err, io.EOF)
		}
		if document, err = yaml.ToJSON(bytes.TrimSpace(document)); err != nil {
			return false
		}
		if empty := slices.Contains([]string{"", "null", "{}"}, string(document)); !empty && new(unstructured.Unstructured).UnmarshalJSON(document) != nil {
			return false
		}
	}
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
	return u.Scheme + "://" + u.Host + u.Path
}
