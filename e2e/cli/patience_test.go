package cli_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// While a factory sends slowly, the program reports how far the download is.
func TestAPullThatTakesLongSaysHowFarItIs(t *testing.T) {
	t.Parallel()
	factory := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			return
		}
		w.Header().Set("Content-Length", "4000")
		for range 40 {
			_, _ = w.Write([]byte(strings.Repeat("x", 100)))
			_ = http.NewResponseController(w).Flush()
			select {
			case <-r.Context().Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}))
	t.Cleanup(factory.Close)
	r := provision(t, "assets", "pull", "--config", assetSite(t, factory.URL, ""), "--cluster", "k8s")
	if !strings.Contains(r.err, "fetching boot files: [") || !strings.Contains(r.err, " of 7.8 KiB, ") {
		t.Errorf("the output does not say how far the download is: %s", r.err)
	}
}
