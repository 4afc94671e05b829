package talos_test

import (
	"bytes"
	stdx509 "crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/crypto/x509"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestLoadAccessReadsAContext(t *testing.T) {
	t.Parallel()
	ca := newCA(t)
	path := filepath.Join(t.TempDir(), "talosconfig")
	if err := os.WriteFile(path, talosconfig(t, ca, ca, time.Now().Add(time.Hour)), 0o600); err != nil {
		t.Fatal(err)
	}
	access, err := talos.LoadAccess(path, "")
	if err != nil {
		t.Fatal(err)
	}
	if access.Context != "k8s-prod" || time.Until(access.NotAfter) < time.Minute {
		t.Errorf("access = %q %v", access.Context, access.NotAfter)
	}
}

func TestParseAccessSaysWhatIsWrongWithATalosconfig(t *testing.T) {
	t.Parallel()
	ca := newCA(t)
	good := talosconfig(t, ca, ca, time.Now().Add(time.Hour))
	edit := func(change func(*clientconfig.Context)) []byte {
		config, err := clientconfig.FromBytes(good)
		if err != nil {
			t.Fatal(err)
		}
		change(config.Contexts["k8s-prod"])
		data, err := config.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	tests := map[string]struct {
		data      []byte
		authority string
		want      string
	}{
		"nothing":             {nil, "", "not valid YAML"},
		"no YAML":             {[]byte("contexts:\n  a: [hunter2secret\n"), "", "not valid YAML in line"},
		"a wrong type":        {[]byte("contexts:\n  a: hunter2secret\n"), "", "not valid YAML in line 2"},
		"no contexts":         {[]byte("context: a\n"), "", "no contexts"},
		"unknown context":     {bytes.Replace(good, []byte("context: k8s-prod"), []byte("context: k8s-test"), 1), "", `no context "k8s-test", which is set as its current context; select one of k8s-prod`},
		"no current context":  {bytes.Replace(good, []byte("context: k8s-prod"), nil, 1), "", "no current context; select one of k8s-prod"},
		"no client cert":      {edit(func(c *clientconfig.Context) { c.Crt = "" }), "", "no client certificate"},
		"no authority":        {edit(func(c *clientconfig.Context) { c.CA = "" }), "", "no node could be verified"},
		"key is no base64":    {edit(func(c *clientconfig.Context) { c.Key = "hunter2secret!" }), "", "not base64"},
		"key of somebody":     {edit(func(c *clientconfig.Context) { c.Key = c.Crt }), "", "matching key"},
		"expired certificate": {talosconfig(t, ca, ca, time.Date(2020, 2, 3, 0, 0, 0, 0, time.UTC)), "", "expired on 2020-02-03"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := talos.ParseAccess(tt.data, tt.authority)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("error = %v, want it to contain %q", err, tt.want)
			}
			if strings.Contains(err.Error(), "hunter2") {
				t.Errorf("the error quotes the file: %v", err)
			}
			if errors.Is(err, talos.ErrAccessExpired) != (name == "expired certificate") {
				t.Errorf("errors.Is(%v, ErrAccessExpired) = %t", err, errors.Is(err, talos.ErrAccessExpired))
			}
		})
	}
}

// `talosctl config merge` puts several clusters into one file (siderolabs/talos#6846).
func TestTheContextOfTheMachineConfigsClusterIsTaken(t *testing.T) {
	t.Parallel()
	depot, harbour, other := newCA(t), newCA(t), newCA(t)
	authority := func(ca *x509.CertificateAuthority) string { return base64.StdEncoding.EncodeToString(ca.CrtPEM) }
	merged := clientconfig.Config{Context: "depot", Contexts: map[string]*clientconfig.Context{}}
	for name, ca := range map[string]*x509.CertificateAuthority{"depot": depot, "harbour": harbour} {
		config, err := clientconfig.FromBytes(talosconfig(t, ca, ca, time.Now().Add(time.Hour)))
		if err != nil {
			t.Fatal(err)
		}
		merged.Contexts[name] = config.Contexts["k8s-prod"]
	}
	data, err := merged.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ name, authority, want string }{
		{"the current one", authority(depot), "depot"},
		{"another", authority(harbour), "harbour"},
		{"no machine config", "", "depot"},
		{"none fits", authority(other), "depot"},
	} {
		access, err := talos.ParseAccess(data, tt.authority)
		if err != nil || access.Context != tt.want {
			t.Errorf("%s: %v, %v; want %s", tt.name, access, err, tt.want)
		}
	}
	// If no context fits, the error lists those in the file.
	access, err := talos.ParseAccess(data, authority(other))
	if err != nil {
		t.Fatal(err)
	}
	admin := talos.Admin{Access: access, Port: (&fake{ca: other}).start(t)}
	if _, err := admin.EtcdMembers(t.Context(), "127.0.0.1"); !errors.Is(err, talos.ErrWrongPKI) || !strings.Contains(err.Error(), `"depot" (of depot, harbour)`) {
		t.Errorf("another cluster answers: %v", err)
	}
}

// siderolabs/talos#12870: the error contains the command that repairs the certificate.
func TestFaultsOfTheClientCertificateComeWithTheCommandThatMendsThem(t *testing.T) {
	t.Parallel()
	ca, day := newCA(t), 24*time.Hour
	for _, tt := range []struct {
		name  string
		lasts time.Duration
		usage stdx509.ExtKeyUsage
		want  []error
		says  string
	}{
		{"good", 31 * day, stdx509.ExtKeyUsageClientAuth, nil, ""},
		{"ends soon", 29 * day, stdx509.ExtKeyUsageClientAuth, []error{talos.ErrAccessExpires}, "talosctl config new talosconfig.new"},
		{"not for clients", 31 * day, stdx509.ExtKeyUsageServerAuth, []error{talos.ErrNoClientAuth}, "talosctl config new talosconfig.new"},
		{"both", 29 * day, stdx509.ExtKeyUsageServerAuth, []error{talos.ErrAccessExpires, talos.ErrNoClientAuth}, "--context k8s-prod"},
		{"has ended", -day, stdx509.ExtKeyUsageClientAuth, []error{talos.ErrAccessExpired}, "talosctl gen config"},
	} {
		pair, err := x509.NewKeyPair(ca, x509.Organization("os:admin"), x509.NotAfter(time.Now().Add(tt.lasts)), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{tt.usage}))
		if err != nil {
			t.Fatal(err)
		}
		data, err := clientconfig.NewConfig("k8s-prod", nil, ca.CrtPEM, x509.NewCertificateAndKeyFromKeyPair(pair)).Bytes()
		if err != nil {
			t.Fatal(err)
		}
		access, _ := talos.ParseAccess(data, "") // an expired one is returned together with the error
		faults := access.Faults(time.Now())
		if len(faults) != len(tt.want) {
			t.Fatalf("%s: %v", tt.name, faults)
		}
		for i, fault := range faults {
			if !errors.Is(fault, tt.want[i]) || !strings.Contains(fault.Error(), tt.says) {
				t.Errorf("%s: %v, want %v with %q", tt.name, fault, tt.want[i], tt.says)
			}
		}
	}
}

func TestLoadAccessNamesTheFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "talosconfig")
	if _, err := talos.LoadAccess(path, ""); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("error = %v, want one that names the missing file", err)
	}
	if err := os.WriteFile(path, []byte("context: a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := talos.LoadAccess(path, ""); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("error = %v, want one that names the file", err)
	}
}

// I9: a talosconfig gives administrator access to the cluster.
func TestAccessShowsNoKeyHoweverItIsPrinted(t *testing.T) {
	t.Parallel()
	ca := newCA(t)
	data := talosconfig(t, ca, ca, time.Now().Add(time.Hour))
	access, err := talos.ParseAccess(data, "")
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientconfig.FromBytes(data)
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "access", access, "admin", talos.Admin{Access: access})
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "access", *access, "admin", talos.Admin{Access: access})
	for _, value := range []any{access, *access, talos.Admin{Access: access}, struct{ A talos.Access }{*access}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			fmt.Fprintf(&log, verb, value)
		}
	}
	for _, marshal := range []func(any) ([]byte, error){json.Marshal, yaml.Marshal} {
		out, err := marshal(struct{ A *talos.Access }{access})
		if err != nil {
			t.Fatal(err)
		}
		log.Write(out)
	}
	section := config.Contexts["k8s-prod"]
	for _, secret := range append(fragments(section.Key), fragments(section.Crt)...) {
		if bytes.Contains(log.Bytes(), []byte(secret)) {
			t.Fatalf("a piece of the talosconfig was printed: %q", secret)
		}
	}
	if !bytes.Contains(log.Bytes(), []byte("k8s-prod")) {
		t.Error("the context's name is not shown")
	}
}

// fragments cuts a secret into pieces. None of them may appear.
func fragments(secret string) []string {
	const length = 24
	var list []string
	for i := 0; i+length <= len(secret); i += length {
		list = append(list, secret[i:i+length])
	}
	return list
}

func TestAnAccessHasTheHostsAndRolesOfItsContext(t *testing.T) {
	t.Parallel()
	ca := newCA(t)
	config, err := clientconfig.FromBytes(talosconfig(t, ca, ca, time.Now().Add(time.Hour)))
	if err != nil {
		t.Fatal(err)
	}
	config.Contexts[config.Context].Nodes = []string{"10.0.0.9"}
	data, err := config.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	access, err := talos.ParseAccess(data, "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([][]string{{"127.0.0.1"}, {"10.0.0.9"}, {"os:admin"}}, [][]string{access.Endpoints, access.Nodes, access.Roles}); diff != "" {
		t.Errorf("endpoints, nodes and roles (-want +got):\n%s", diff)
	}
}
