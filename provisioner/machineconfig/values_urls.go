package machineconfig

import (
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// EndpointPlaces have the URL of the Kubernetes API.
var EndpointPlaces = append(MainKeys("cluster.controlPlane.endpoint"), At("KubeClusterConfig", "endpoint"))

// plainSegment matches a version, and the name of a manifest that is made of words. A token is neither.
var plainSegment = regexp.MustCompile(`^(v?\d{1,3}(\.\d{1,3}){0,2}(-(alpha|beta|rc)\.?\d{1,2})?|[a-z]{1,15}([-_.]([a-z]{1,15}|v?\d{1,3})){0,6}\.(ya?ml|json))?$`)

// parsePlainURL returns nil for another text, and for a URL with a login, a query or a fragment.
func parsePlainURL(text string) *url.URL {
	if !strings.Contains(text, "://") || strings.ContainsAny(text, "@?#%") {
		return nil
	}
	if u, err := url.Parse(text); err == nil && u.Host != "" {
		return u
	}
	return nil
}

// isPublicURL reports whether a URL of unknown origin tells nothing that the public sources do not, apart from a private
// address, a version or a file name. A host or a path can be a secret by itself, like that of a webhook.
func (s Screen) isPublicURL(p Place, text string) bool {
	u := parsePlainURL(text)
	if u == nil || IsPayload(p) || Suspect.MatchString(text) {
		return false
	}
	hostIsKnown, known := isInternalAddress(u.Hostname()), []string{}
	for _, x := range s.plain {
		for l := range x.leaves {
			switch other := parsePlainURL(l.value); {
			case other == nil || s.IsSecret(splitPlace(l.at), l.value) || s.RepeatsSecret(l.value):
			case other.Hostname() == u.Hostname():
				hostIsKnown, known = true, append(known, strings.Split(other.Path, "/")...)
			case (Within(EndpointPlaces, p) || p.Last() == "issuerURL") && shareDomain(u.Hostname(), other.Hostname()):
				hostIsKnown = true
			}
		}
	}
	return hostIsKnown && !slices.ContainsFunc(strings.Split(u.Path, "/"), func(segment string) bool {
		return !plainSegment.MatchString(segment) && !slices.Contains(known, segment)
	})
}

// shareDomain reports whether two names differ only in their first label, below a domain of the second level.
func shareDomain(a, b string) bool {
	_, domain, _ := strings.Cut(a, ".")
	_, other, _ := strings.Cut(b, ".")
	_, notAddress := netip.ParseAddr(a)
	return notAddress != nil && domain == other && strings.Contains(domain, ".")
}
