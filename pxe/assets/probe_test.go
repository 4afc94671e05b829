package assets

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// The factory answers HEAD itself, and redirects GET (image-factory, internal/frontend/http/image.go).
func TestAProbeAndADownloadNameTheHostThatAProxyForbids(t *testing.T) {
	t.Parallel()
	proxy := newFactory(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Host != "factory.example":
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodHead:
			serve(random(100))(w, r)
		default:
			http.Redirect(w, r, "https://store.example/kernel?signature=s3cret", http.StatusFound)
		}
	})
	client := &http.Client{Transport: &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }}}
	defer client.CloseIdleConnections()
	cache := newCache(t, t.TempDir(), "http://factory.example", func(o *Options) { o.Client = client })

	_, probed := Probe(t.Context(), client, "http://factory.example", kernel)
	_, _, downloaded := cache.Open(t.Context(), kernel)
	for name, err := range map[string]error{"probe": probed, "download": downloaded} {
		if err == nil || !strings.Contains(err.Error(), "store.example") || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("the %s must name the host, and not the signature: %v", name, err)
		}
	}
}
