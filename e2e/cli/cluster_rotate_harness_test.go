package cli_test

import (
	"bytes"
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

const rotatedBundle = "generated/secrets.yaml"

// rotationSite is a cluster with Kubernetes whose configs are rendered from a bundle.
type rotationSite struct {
	*operator
	encrypted bool
	// keyboard is the input of the commands, or nil.
	keyboard io.Reader
	// first is the bundle before any rotation.
	first *rotation.Bundle
}

func newRotationSite(t *testing.T, config fleet.Config, controlPlanes int) *rotationSite {
	t.Helper()
	config.Kubernetes, config.Clusters = true, []fleet.Cluster{{Name: "prod", ControlPlanes: controlPlanes, Workers: 1}}
	s := &rotationSite{operator: &operator{upgradeSite: newRenderedSite(t, config, "v1.35.0", "# none\n")}}
	s.first = s.bundle()
	return s
}

// encrypt leaves the secrets only in the bundle, and encrypts it with sops.
func (s *rotationSite) encrypt() {
	s.t.Helper()
	keys, dir := needs.NewKeys(s.t), folderOf(s.Fleet)
	s.env = []string{"SOPS_AGE_KEY_FILE=" + keys.KeyFile, "PATH=" + filepath.Dir(keys.Program) + ":" + os.Getenv("PATH"), "HOME=" + s.t.TempDir()}
	s.run(dir, "rm", "generated/controlplane.yaml", "generated/worker.yaml")
	keys.Encrypt(s.t, filepath.Join(dir, rotatedBundle))
	s.encrypted = true
}

// followGit makes the site a repository that its daemon follows. settings are further lines of the section serve.
func (s *rotationSite) followGit(settings string) (commit func()) {
	s.t.Helper()

	dir := folderOf(s.Fleet)
	edit(s.t, s.Fleet, "provision.yaml", "talos:\n", "serve:\n"+settings+fmt.Sprintf(
		`  git: {url: 'file://%[1]s', branch: main, path: nodes, poll: 1s, allow: {sops: ["*"], bmc.passwordFile: [%[1]s], bmc.caFile: [%[1]s]}}
talos:
`, dir))

	commit = func() {
		s.run(dir, "git", "add", "nodes", "p.yaml", rotatedBundle)
		s.run(dir, "git", "-c", "user.name=mei", "-c", "user.email=mei@example.com", "commit", "-m", "a change")
	}
	s.run(dir, "git", "init", "--initial-branch", "main")
	commit()

	return commit
}

func (s *rotationSite) bundle() *rotation.Bundle {
	s.t.Helper()
	text := textOf(s.t, filepath.Join(folderOf(s.Fleet), rotatedBundle))
	if s.encrypted {
		text = s.run(folderOf(s.Fleet), "sh", "-c", "sops --decrypt "+rotatedBundle)
	}
	b, err := rotation.Parse([]byte(text))
	if err != nil {
		s.t.Fatal(err)
	}
	return b
}

// pass returns the stored pass, or "" without a rotation.
func (s *rotationSite) pass() rotation.Pass {
	s.t.Helper()
	if state := s.bundle().Rotation; state != nil {
		return state.Pass
	}
	return ""
}

func (s *rotationSite) wantPass(want rotation.Pass) {
	s.t.Helper()
	if got := s.pass(); got != want {
		s.t.Fatalf("the bundle is in the pass %q, want %q; the commands said:\n%s", got, want, &s.said)
	}
}

// launch starts `provision cluster rotate` in its own process, which has the key of sops.
func (s *rotationSite) launch(args ...string) (_ *os.Process, wait func() result) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	command := exec.CommandContext(ctx, os.Args[0], slices.Concat([]string{"cluster", "rotate", "prod", "--yes", "--single-node", "--config", s.ConfigFile()}, args)...)
	var out, errOut bytes.Buffer
	command.Env, command.Stdout, command.Stderr = slices.Concat(os.Environ(), s.env, []string{asProvision + "=1"}), &out, &errOut
	command.Stdin = s.keyboard
	if testing.Verbose() {
		s.t.Logf("rotate %q", args)
		live := s.t.Output()
		command.Stdout, command.Stderr = io.MultiWriter(&out, live), io.MultiWriter(&errOut, live)
	}
	if err := command.Start(); err != nil {
		s.t.Fatal(err)
	}
	return command.Process, func() result {
		defer cancel()
		_ = command.Wait() // its status is in ProcessState
		s.said.WriteString(out.String() + errOut.String())
		r := result{command.ProcessState.ExitCode(), out.String(), errOut.String()}
		checkAdvice(s.t, command.Args[1:], r)
		return r
	}
}

func (s *rotationSite) rotate(status int, args ...string) result {
	s.t.Helper()
	_, wait := s.launch(args...)
	r := wait()
	if r.says(s.t, status); r.status != status {
		s.t.FailNow()
	}
	return r
}

// clientOf returns TLS settings with a client certificate of a CA. They trust every server, so that only the server can refuse.
func (s *rotationSite) clientOf(ca rotation.Value, name, group string) *tls.Config {
	s.t.Helper()
	authority, err := x509.NewCertificateAuthorityFromCertificateAndKey(&x509.PEMEncodedCertificateAndKey{Crt: []byte(ca.Crt), Key: []byte(ca.Key)})
	if err != nil {
		s.t.Fatal(err)
	}
	pair, err := x509.NewKeyPair(authority, x509.CommonName(name), x509.Organization(group), x509.NotAfter(time.Now().Add(time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
	if err != nil {
		s.t.Fatal(err)
	}
	return &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.Certificate, nil }}
}

// request returns the status and the body of an answer of Kubernetes. The status is 0 if there is none.
func (s *rotationSite) request(transport http.RoundTripper, url, body string, header http.Header) (int, string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""], url, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if header != nil {
		request.Header = header
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	answer, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(answer)
}

func (s *rotationSite) asAdmin(path, body string) (int, string) {
	s.t.Helper()
	api := s.Kubernetes("prod")
	return s.request(api.Transport(), api.Endpoint+path, body, nil)
}

func (s *rotationSite) talosAnswers(m *fleet.Machine, settings *tls.Config) bool {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	c, err := talosclient.New(ctx, talosclient.WithTLSConfig(settings), talosclient.WithEndpoints(m.IP.String()), talosclient.WithGRPCDialOptions(grpc.WithNoProxy()))
	if err == nil {
		defer func() { _ = c.Close() }()
		_, err = c.Version(ctx)
	}
	return err == nil
}

// wantAccess checks that both CAs and both tokens of a bundle give access to the whole cluster, or that none of them gives any.
func (s *rotationSite) wantAccess(want bool, value func(secret string) rotation.Value) {
	s.t.Helper()
	got := map[string]bool{}
	for _, m := range s.Machines() {
		got["the Talos CA on "+m.Name] = s.talosAnswers(m, s.clientOf(value(rotation.TalosCA), "admin", "os:admin"))
		got["the trustd token on "+m.Name] = bytes.Contains(m.StoredConfig(), []byte(value(rotation.TrustdToken).Key))
	}
	kubernetes := &http.Transport{TLSClientConfig: s.clientOf(value(rotation.KubernetesCA), "admin", "system:masters"), DisableKeepAlives: true}
	status, _ := s.request(kubernetes, "https://"+s.Endpoint("prod").String()+"/api/v1/nodes", "", nil)
	got["the Kubernetes CA"] = status == http.StatusOK
	status, _ = s.asAdmin("/api/v1/namespaces/kube-system/secrets/bootstrap-token-"+rotation.TokenID(value(rotation.BootstrapToken)), "")
	got["the bootstrap token"] = status == http.StatusOK
	for what, works := range got {
		if works != want {
			s.t.Errorf("%s works: %v, want %v", what, works, want)
		}
	}
}

// wantOnly checks that the rotation has ended, that the nodes run the bundle, and that the other secrets are refused.
func (s *rotationSite) wantOnly(working *rotation.Bundle, refused func(secret string) rotation.Value) {
	s.t.Helper()
	s.wantPass("")
	s.wantAccess(true, working.Value)
	s.wantAccess(false, refused)
	s.provision("config", "diff", "--cluster", "prod")
}

// wantNoLeak looks for the private values of bundles in all output, and in every file but those of the emulated Kubernetes.
func (s *rotationSite) wantNoLeak(log string, bundles ...*rotation.Bundle) {
	s.t.Helper()
	s.provision("events")
	dir, texts := folderOf(s.Fleet), map[string]string{"the log": log, "the output": s.said.String()}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if path == filepath.Join(dir, "kubernetes") {
			return filepath.SkipDir
		}
		if err == nil && e.Type().IsRegular() {
			data, _ := os.ReadFile(path) // a daemon may remove an old checkout meanwhile
			texts[path] = string(data)
		}
		return nil
	})
	if err != nil || texts[filepath.Join(dir, "state", "state.db")] == "" {
		s.t.Fatalf("the state was not read: %v", err)
	}
	for _, b := range bundles {
		for _, secret := range rotation.Secrets {
			key := b.Value(secret.Name).Key
			lines := strings.Split(key, "\n")
			for where, text := range texts {
				if strings.Contains(text, lines[min(1, len(lines)-1)]) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(key))) {
					s.t.Errorf("%s has the %s", where, secret.Title)
				}
			}
		}
	}
}
