package dashboard_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

func TestAPageBecomesLiveAlthoughAScriptLoadsSlowly(t *testing.T) {
	control := dashboardtest.New(dashboardtest.Healthy(moment))

	origin, err := url.Parse(serveFixture(t, control, func() time.Time { return moment }))
	if err != nil {
		t.Fatal(err)
	}

	proxy := httputil.NewSingleHostReverseProxy(origin)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "sse.") {
			_ = clock.Sleep(r.Context(), 2*time.Second) // the proxy notices a request that has ended
		}

		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		slow.CloseClientConnections()
		slow.Close()
	})

	p := newTab(t)
	p.open(slow.URL)
	p.live()
}
