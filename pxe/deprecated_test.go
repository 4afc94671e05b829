package pxe

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/talos-provision/provision/pxe/httpboot"
)

func TestTheCollectorIsRelaxedUntilItIsRestored(t *testing.T) {
	percent := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	before := percent()
	for gogc, want := range map[string]uint64{"": 400, "50": before} {
		t.Setenv("GOGC", gogc)
		restore := RelaxCollector()
		relaxed := percent()
		if restore(); relaxed != want || percent() != before {
			t.Errorf("GOGC=%s: %d%% and then %d%%, want %d%% and %d%%", gogc, relaxed, percent(), want, before)
		}
	}
}

func TestEveryServiceNamesTheBaseURL(t *testing.T) {
	t.Parallel()
	const base = "http://192.0.2.1:81"
	o := all(t)
	o.BaseURL = base + "/"
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	local := netip.MustParseAddrPort("10.0.0.1:8080")
	if got := bootURL(s.opts, local); got != base {
		t.Errorf("DHCP names %s", got)
	}
	byHTTP := httptest.NewRecorder()
	s.handler.ServeHTTP(byHTTP, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/autoexec.ipxe", nil))
	if byTFTP, want := s.autoexec(local.Addr()), httpboot.Autoexec(base); byTFTP != want || byHTTP.Body.String() != want {
		t.Errorf("TFTP serves:\n%s\nHTTP serves:\n%s", byTFTP, byHTTP.Body)
	}
	for _, o.BaseURL = range []string{"https://10.0.0.1", "http://u:secret@10.0.0.1", "http://10.0.0.1/${x}"} {
		if _, err := New(o); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", o.BaseURL, err)
		}
	}
}
