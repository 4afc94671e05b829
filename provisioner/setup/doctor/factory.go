package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/pxe/assets"
)

const (
	reachHint = "check DNS, the route, and HTTPS_PROXY; without the Internet, import images (`provision assets import DIRECTORY`) or point assets.factory at your own"
	pullHint  = "`provision assets pull` shows whether the file can be fetched"
	// imageParallel limits the requests to the factory at the same time.
	imageParallel = 4
)

// checkFactory asks for the front page, which shows that names, routes, proxies and certificates are
// right. Then it asks for the images of the nodes.
func checkFactory(ctx context.Context, h *host) []Finding {
	if h.Factory == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.ConnectTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, strings.TrimRight(h.Factory, "/")+"/", http.NoBody)
	if err != nil {
		return []Finding{fail(h.Factory, err.Error(), "fix assets.factory in provision.yaml")}
	}
	asked := h.Now()
	response, err := h.Client.Do(request)
	if err != nil {
		hint := reachHint
		if errors.As(err, new(x509.UnknownAuthorityError)) {
			hint = "set assets.caFile to its CA certificate"
		}
		// The outer error repeats the URL, which is the subject.
		return []Finding{h.noFactory(fmt.Sprintf("unreachable: %v", cmp.Or(errors.Unwrap(err), err)), hint)}
	}
	_ = response.Body.Close()
	h.sample("the Image Factory", asked, h.Now(), response.Header.Get("Date"), true)
	switch {
	case response.StatusCode >= http.StatusInternalServerError:
		return []Finding{h.noFactory("returns "+response.Status, reachHint)}
	case len(h.Images) > 0:
		return h.checkImages(ctx)
	case response.StatusCode == http.StatusUnauthorized:
		return []Finding{h.noFactory("returns "+response.Status, "check assets.username with assets.passwordFile, or assets.tokenFile")}
	}
	return []Finding{ok(h.Factory, "reachable")}
}

// noFactory is only a warning if there are images already.
func (h *host) noFactory(message, hint string) Finding {
	if entries, err := os.ReadDir(h.Cache); err == nil && len(entries) > 0 {
		return warn(h.Factory, message+"; cached images can be used", hint)
	}
	return fail(h.Factory, message+", and the cache is empty", hint)
}

// checkImages reports the files that the factory does not offer.
func (h *host) checkImages(ctx context.Context) []Finding {
	found := make([]Finding, len(h.Images))
	var group errgroup.Group
	group.SetLimit(imageParallel)
	for i, ref := range h.Images {
		group.Go(func() error {
			found[i] = h.checkImage(ctx, ref)
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
	if Worst(found) == OK {
		return []Finding{ok(h.Factory, "reachable, and it offers the boot files of the nodes")}
	}
	return slices.DeleteFunc(found, func(f Finding) bool { return f.Result == OK })
}

func (h *host) checkImage(ctx context.Context, ref assets.Ref) Finding {
	subject := fmt.Sprintf("%s %s %.8s", ref.Name, ref.Version, ref.Schematic)
	notFound, err := assets.Probe(ctx, h.Client, h.Factory, ref)
	_, uncached := os.Stat(filepath.Join(h.Cache, ref.String()))
	switch {
	case err == nil:
		return ok(subject, "offered")
	case errors.Is(err, context.DeadlineExceeded):
		return warn(subject, "no response yet: "+err.Error(), "the factory builds an image on the first request, or a firewall drops the connection; "+pullHint)
	case uncached == nil:
		return warn(subject, err.Error(), "no action is needed while the file stays in the cache")
	case notFound && slices.Contains(h.Schematics, ref.Schematic):
		return warn(subject, err.Error(), "a new schematic is registered with its first download; "+pullHint)
	}
	return fail(subject, err.Error(), "fix this; "+pullHint)
}
