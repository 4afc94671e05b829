package doctor

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
)

func TestTheFactoryIsAsked(t *testing.T) {
	t.Parallel()
	status := func(code int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		t.Cleanup(s.Close)
		return s.URL
	}
	full := t.TempDir()
	if err := os.Mkdir(filepath.Join(full, "image"), 0o700); err != nil {
		t.Fatal(err)
	}
	gone := "http://" + closedPort(t)
	own := &http.Client{Transport: &http.Transport{}} // httptest closes the connections of the shared client
	for name, tc := range map[string]struct {
		factory, cache string
		want           Result
		says           string
	}{
		"there":                       {status(200), "", OK, "reachable"},
		"knows no such page":          {status(404), "", OK, "reachable"},
		"wants a password":            {status(401), t.TempDir(), Fail, "401"},
		"ill":                         {status(503), t.TempDir(), Fail, "503"},
		"gone":                        {gone, t.TempDir(), Fail, "connection refused"},
		"gone, but images are cached": {gone, full, Warn, "cached"},
		"no URL":                      {"http://a b", "", Fail, "invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := checkFactory(t.Context(), newHost(Options{Factory: tc.factory, Cache: tc.cache, Client: own}))
			sound(t, found)
			if len(found) != 1 || found[0].Result != tc.want || !strings.Contains(found[0].Message, tc.says) {
				t.Errorf("found %+v, want %s: %s", found, tc.want, tc.says)
			}
		})
	}
}

// closedPort returns an address of loopback where nobody listens.
func closedPort(t *testing.T) string {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

func TestEveryBMCIsReachedAndItsCertificateJudged(t *testing.T) {
	t.Parallel()
	asked := make(chan string, 100)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.Path
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		_, _ = w.Write([]byte("{}"))
	}))
	t.Cleanup(server.Close)
	root := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	bare, page, old := httptest.NewServer(root), httptest.NewServer(http.NotFoundHandler()), httptest.NewUnstartedServer(root)
	// httptest's own key is an RSA key. Go uses this key exchange only if the client requests it.
	old.TLS = &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256}}
	old.StartTLS()
	for _, s := range []*httptest.Server{bare, page, old} {
		t.Cleanup(s.Close)
	}
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	pin := sha256.Sum256(server.Certificate().RawSubjectPublicKeyInfo)
	host := strings.TrimPrefix(server.URL, "https://")
	for name, tc := range map[string]struct {
		bmc  bmc.Config
		says string // empty means ok
	}{
		"its authority is known":     {bmc.Config{Address: server.URL, CAFile: caFile}, ""},
		"without a scheme":           {bmc.Config{Address: host, CAFile: caFile}, ""},
		"insecure":                   {bmc.Config{Address: server.URL, Insecure: true}, ""},
		"pinned":                     {bmc.Config{Address: server.URL, Fingerprint: hex.EncodeToString(pin[:])}, ""},
		"plain HTTP, as asked":       {bmc.Config{Address: bare.URL}, ""},
		"pinned to another":          {bmc.Config{Address: server.URL, Fingerprint: strings.Repeat("0", 64)}, "changed from sha256/AAAA"},
		"nobody vouches for it":      {bmc.Config{Address: server.URL}, "not trusted"},
		"no file of the authority":   {bmc.Config{Address: server.URL, CAFile: caFile + "x"}, "no such file"},
		"no TLS there":               {bmc.Config{Address: strings.Replace(bare.URL, "http:", "https:", 1), Insecure: true}, "HTTP response to HTTPS"},
		"nobody listens":             {bmc.Config{Address: closedPort(t)}, "connection refused"},
		"an address with a password": {bmc.Config{Address: "https://root:calvin@127.0.0.1"}, "bmc.username"},
		"old TLS, as allowed":        {bmc.Config{Address: old.URL, Insecure: true, LegacyTLS: true}, ""},
		"old TLS, not allowed":       {bmc.Config{Address: old.URL, Insecure: true}, "no TLS version or cipher in common"},
		"no Redfish there":           {bmc.Config{Address: page.URL}, "no Redfish service"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := BMC{Node: "c/n", Config: tc.bmc}
			found := checkBMCs(t.Context(), newHost(Options{BMCs: []BMC{b, b}}))
			sound(t, found)
			switch {
			case tc.says == "" && (len(found) != 1 || found[0].Message != "1 of 1 BMCs can be reached"):
				t.Errorf("found %+v", found)
			case tc.says != "" && (len(found) != 2 || found[0].Result != Fail || found[1].Result != Fail || !strings.Contains(found[1].Message, tc.says)):
				t.Errorf("found %+v, want: %s", found, tc.says)
			}
			for _, f := range found {
				if strings.Contains(f.Subject+f.Message+f.Hint, "calvin") {
					t.Errorf("I9: the password is told: %+v", f)
				}
			}
		})
	}
	t.Run("none of several", func(t *testing.T) {
		t.Parallel()
		first, second := closedPort(t), closedPort(t)
		found := checkBMCs(t.Context(), newHost(Options{BMCs: []BMC{{Node: "c/n1", Config: bmc.Config{Address: first}}, {Node: "c/n2", Config: bmc.Config{Address: second}}}}))
		if len(found) != 3 || found[0].Result != Fail || !strings.Contains(found[0].Message, first) || !strings.Contains(found[0].Message, second) || found[0].Hint == "" {
			t.Errorf("found %+v", found)
		}
	})
	t.Run("none is trusted", func(t *testing.T) {
		t.Parallel()
		untrusted := checkBMCs(t.Context(), newHost(Options{BMCs: []BMC{{Node: "c/n1", Config: bmc.Config{Address: server.URL}}, {Node: "c/n2", Config: bmc.Config{Address: host}}}}))
		silent := checkBMCs(t.Context(), newHost(Options{BMCs: []BMC{{Node: "c/n1", Config: bmc.Config{Address: closedPort(t)}}, {Node: "c/n2", Config: bmc.Config{Address: closedPort(t)}}}}))
		if untrusted[0].Result != Fail || untrusted[0].Hint == silent[0].Hint {
			t.Errorf("certificates get the hint for a missing route: %+v", untrusted[0])
		}
	})
	t.Run("no BMCs", func(t *testing.T) {
		t.Parallel()
		if found := checkBMCs(t.Context(), newHost(Options{})); len(found) != 0 {
			t.Errorf("found %+v", found)
		}
	})
	t.Run("its clock is read", func(t *testing.T) {
		t.Parallel()
		h := newHost(Options{BMCs: []BMC{{Node: "c/n", Config: bmc.Config{Address: server.URL, Insecure: true}}}})
		checkBMCs(t.Context(), h)
		if path := <-asked; path != "/redfish/v1/" {
			t.Errorf("asked for %s", path)
		}
		if found := checkClock(h); found[0].Result != Warn || !strings.Contains(found[0].Message, "the BMC of c/n is 1h") && !strings.Contains(found[0].Message, "59m59s") {
			t.Errorf("clock: %+v", found)
		}
	})
}

// A BMC that accepts the connection but does not answer must not block the doctor.
func TestASilentBMCIsGivenUp(t *testing.T) {
	t.Parallel()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	h := newHost(Options{ConnectTime: 2 * time.Second, BMCs: []BMC{{Node: "c/n", Config: bmc.Config{Address: l.Addr().String(), Insecure: true}}}})
	found := checkBMCs(ctx, h)
	if len(found) != 2 || found[1].Result != Fail || !strings.Contains(found[1].Message, "accepts connections") || ctx.Err() != nil {
		t.Errorf("found %+v", found)
	}
}
