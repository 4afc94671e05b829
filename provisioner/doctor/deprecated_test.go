package doctor

import (
	"bytes"
	"crypto/sha256"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
)

func TestABMCWithoutAConfigIsReachedByItsOwnFields(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"@odata.id": "/redfish/v1/", "RedfishVersion": "1.6.0"}`)
	}))
	defer server.Close()
	pin := sha256.Sum256(server.Certificate().RawSubjectPublicKeyInfo)
	for want, fingerprint := range map[Result][]byte{OK: pin[:], Fail: make([]byte, sha256.Size)} {
		found := checkBMCs(t.Context(), newHost(Options{BMCs: []BMC{{Node: "c/n", Address: server.URL, Fingerprint: fingerprint}}}))
		if len(found) == 0 || Worst(found) != want {
			t.Errorf("found %+v, want %s", found, want)
		}
	}
	got := withConfigs([]BMC{{Address: "a", Insecure: true, LegacyTLS: true, CAFile: "ca.pem"}, {Address: "a", Insecure: true, Config: bmc.Config{Address: "b"}}})
	want := []bmc.Config{{Address: "a", Insecure: true, LegacyTLS: true, CAFile: "ca.pem"}, {Address: "b"}}
	if diff := cmp.Diff(want, []bmc.Config{got[0].Config, got[1].Config}); diff != "" {
		t.Errorf("configs (-want +got):\n%s", diff)
	}
}

func TestTheLogHasALineForEachCheck(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	Run(t.Context(), Options{Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	for _, c := range checks {
		if !strings.Contains(log.String(), "check="+c.name+" ") {
			t.Errorf("%s is missing in:\n%s", c.name, &log)
		}
	}
}
