package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/pxe/assets"
)

func TestTheFactoryIsAskedForARealImage(t *testing.T) {
	t.Parallel()
	ref := assets.Kernel(schematic.Vanilla, "v1.13.9", "amd64")
	for _, tc := range []struct {
		status int
		known  []string
		want   Result
	}{{200, nil, OK}, {400, nil, Fail}, {401, nil, Fail}, {403, nil, Fail}, {404, nil, Fail}, {404, []string{ref.Schematic}, Warn}} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/image/"+ref.String() {
				http.Error(w, "its own words", tc.status)
			}
		}))
		t.Cleanup(s.Close)
		found := checkFactory(t.Context(), newHost(Options{Factory: s.URL, Cache: t.TempDir(), Client: s.Client(), Images: []assets.Ref{ref}, Schematics: tc.known}))
		sound(t, found)
		if len(found) != 1 || found[0].Result != tc.want || strings.Contains(found[0].Message, "its own words") == (tc.want == OK) {
			t.Errorf("%+v: found %+v", tc, found)
		}
	}
}
