package cli_test

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
)

// A wrong password must cost only one login attempt, even if the program could try Basic
// authentication next. An account that the BMC locks after two attempts then stays open.
func TestBMCWrongPasswordLocksNoAccount(t *testing.T) {
	t.Parallel()
	s := redfishtest.New(redfishtest.Config{Profile: redfishtest.Dell(), Lockout: 2})
	if err := s.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "password")
	writeFile(t, file, "wrong")
	args := []string{"bmc", "info", "--address", s.URL(), "--username", redfishtest.DefaultUsername, "--password-file", file, "--insecure"}
	if r := provision(t, args...); r.status != exitFailed || !strings.Contains(r.err, "check --username") {
		t.Errorf("status %d: %s", r.status, r.err)
	}
	if s.Locked() || s.RefusedLogins() != 1 {
		t.Errorf("the account is locked: %t; refused logins: %d, want 1", s.Locked(), s.RefusedLogins())
	}
	writeFile(t, file, redfishtest.DefaultPassword)
	if r := provision(t, args...); r.status != exitDone {
		t.Errorf("status %d: %s", r.status, r.err)
	}
}

// With --address, flags say how to trust the certificate of each BMC. Errors must name these flags
// and not the fields of the inventory.
func TestBMCTrust(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	m := f.Machines()[0]
	block, _ := pem.Decode(m.BMC().CertificatePEM())
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
	right, wrong := base64.StdEncoding.EncodeToString(sum[:]), base64.StdEncoding.EncodeToString(make([]byte, 32))
	base := []string{
		"bmc", "power", "status", "--address", m.BMC().URL(), "--username", "provisioner",
		"--password-command", "cat " + filepath.Join(filepath.Dir(f.ConfigFile()), "bmc-password"),
	}
	for _, tt := range []struct {
		flags  []string
		status int
		says   string
	}{
		{nil, exitFailed, "set --ca-file"},
		{[]string{"--insecure"}, exitDone, ""},
		{[]string{"--insecure", "--legacy-tls"}, exitDone, ""},
		{[]string{"--fingerprint", right}, exitDone, ""},
		{[]string{"--fingerprint", wrong}, exitFailed, "update --fingerprint"},
		{[]string{"--insecure", "--system", "7"}, exitFailed, "--system"},
	} {
		r := provision(t, slices.Concat(base, tt.flags)...)
		if r.status != tt.status || !strings.Contains(r.err, tt.says) || strings.Contains(r.err, "bmc.") {
			t.Errorf("%v: status %d, says %s", tt.flags, r.status, r.err)
		}
	}
	noSessions(t, f)
}

// I9: no command may write a secret, not even with debug logs and a trace. Only the owner of the
// trace may read it.
func TestBMCSecretsAreNeverShown(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	m := f.Machines()[0]
	trace := filepath.Join(t.TempDir(), "trace.json")
	if err := os.WriteFile(trace, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	m.BMC().Inject(redfishtest.Fault{Method: "PATCH", Times: 1, Action: redfishtest.Respond(http.StatusServiceUnavailable, "")})
	m.BMC().Inject(redfishtest.Fault{Method: "GET", Path: "/redfish/v1/Systems/1", Skip: 1, Times: 1, Action: redfishtest.DropToken()})
	var shown []byte
	read := func() {
		content, err := os.ReadFile(trace)
		if err != nil {
			t.Fatal(err)
		}
		shown = append(shown, content...)
	}
	talk := []string{"--log-level", "debug", "--trace", trace}
	for _, args := range [][]string{
		{"info"}, {"boot", "pxe"}, {"power", "cycle", "--yes"}, {"media", "insert", "http://192.0.2.1/a.iso"}, {"media", "eject"}, {"power", "status", "-o", "json"},
	} {
		r := provision(t, append(onFleet(f, "", args...), talk...)...)
		shown = append(shown, r.out+r.err...)
		read()
	}
	if !bytes.Contains(shown, []byte("BootSourceOverrideTarget")) || !bytes.Contains(shown, []byte("level=DEBUG")) {
		t.Errorf("the trace or the debug log is missing: %.500s", shown)
	}
	tokens := m.BMC().Tokens()
	if len(tokens) < 4 {
		t.Errorf("%d session tokens were handed out, want at least 4", len(tokens))
	}
	// A wrong password is a secret too, because it may be the right one for another machine.
	put(t, f, "bmc-password", "hunter2-is-wrong\n")
	r := provision(t, append(onFleet(f, "", "info"), talk...)...)
	shown = append(shown, r.out+r.err...)
	read()
	for _, secret := range append(tokens, "fleet-bmc-password", "hunter2-is-wrong",
		base64.StdEncoding.EncodeToString([]byte("provisioner:fleet-bmc-password")), base64.StdEncoding.EncodeToString([]byte("provisioner:hunter2-is-wrong"))) {
		if bytes.Contains(shown, []byte(secret)) {
			t.Errorf("the secret %s is shown", secret)
		}
	}
	info, err := os.Stat(trace)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the trace has the mode %v, want 0600 (error %v)", info.Mode(), err)
	}
}

// A trace has one JSON document per line, so that jq can read it.
func TestBMCTraceIsJSONLines(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 5})
	trace := filepath.Join(t.TempDir(), "trace.json")
	if r := provision(t, onFleet(f, "", "info", "--trace", trace)...); r.status != exitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	content, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	hosts := map[string]bool{}
	for line := range strings.Lines(string(content)) {
		var exchange struct{ Method, URL string }
		if err := json.Unmarshal([]byte(line), &exchange); err != nil || exchange.Method == "" {
			t.Fatalf("line %q: %v", line, err)
		}
		for _, m := range f.Machines() {
			if strings.HasPrefix(exchange.URL, m.BMC().URL()) {
				hosts[m.Name] = true
			}
		}
	}
	if len(hosts) != 5 {
		t.Errorf("the trace has only requests to %v, want all 5 machines", hosts)
	}
}
