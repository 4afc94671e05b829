package cluster_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

const oidcPatch = "configs/prod/controlplane/oidc.yaml"

func TestTheRecipeForOIDCLogsUsersInAndKeepsAnonymousRequestsOut(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 30*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Containers: true})
		adopt(l, c)
		awaitAnonymousStatus(l, c, http.StatusUnauthorized)

		l.WriteFile(oidcPatch, "apiVersion: v1alpha1\nkind: KubeAuthenticationConfig\nconfiguration:\n  jwt:\n"+
			"  - issuer: {url: 'https://login.example.com', audiences: [kubernetes]}\n    claimMappings: {username: {claim: email, prefix: ''}}\n")
		wantOutput(t, l, "provision inventory validate", 0, "oidc.yaml:2", "anonymous requests on every path", "- path: /readyz")
		wantOutput(t, l, "provision config diff --cluster prod", 1, "(anonymous access to every path) added")
		if !sendByTalosctl(l, c, c.Nodes[0]) {
			t.Fatal("Talos has refused the patch")
		}
		awaitAnonymousStatus(l, c, http.StatusOK)
		enter(l, "until provision cluster health prod; do sleep 2; done")

		issuer := startIssuer(t, l)
		recipe := patches.Recipe("oidc", patches.Documents)[0].Text
		l.WriteFile(oidcPatch, strings.Replace(recipe, "url: https://login.example.com", fmt.Sprintf("url: %s\n        certificateAuthority: %q", issuer.url, issuer.ca), 1))
		wantOutput(t, l, "provision inventory validate --strict", 0)
		wantOutput(t, l, "provision config diff --cluster prod", 1, "(anonymous access to every path) removed")
		enter(l, applyConfigs)
		awaitAnonymousStatus(l, c, http.StatusUnauthorized)

		whoami := fmt.Sprintf("kubectl --server https://%s:6443 --insecure-skip-tls-verify --token %s auth whoami", c.Endpoint, issuer.sign(t, "ada@example.com", "admins"))
		enter(l, "for i in $(seq 60); do "+whoami+" && break; sleep 2; done") // the API server fetches the keys in the background
		wantOutput(t, l, whoami, 0, "oidc:ada@example.com", "oidc:admins")
	})
}

// awaitAnonymousStatus asks for a path that RBAC allows to everybody.
func awaitAnonymousStatus(l *taloslab.Lab, c *taloslab.Cluster, want int) {
	l.Await(5*time.Minute, func(context.Context) error {
		got := shell(l, fmt.Sprintf("curl -sk -m 5 -o /dev/null -w '%%{http_code}' https://%s:6443/version || true", c.Endpoint))
		if got != fmt.Sprint(want) {
			return fmt.Errorf("a request without credentials gets %s, want %d", got, want)
		}
		return nil
	})
}

// issuer is an identity provider that only publishes its key (OpenID Connect Discovery 1.0).
type issuer struct {
	url string
	ca  []byte
	key *rsa.PrivateKey
}

// startIssuer listens on all addresses of the lab's router, to which every name resolves.
func startIssuer(t *testing.T, l *taloslab.Lab) issuer {
	t.Helper()
	const host = "login.example.com"
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	authority, err := redfishtest.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := authority.Certificate(host)
	if err != nil {
		t.Fatal(err)
	}
	i := issuer{url: "https://" + host + ":8443", ca: authority.PEM(), key: key}

	documents := http.NewServeMux()
	documents.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, i.url, i.url+"/keys")
	})
	documents.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"keys": [{"kty": "RSA", "alg": "RS256", "e": "AQAB", "n": %q}]}`, base64.RawURLEncoding.EncodeToString(key.N.Bytes()))
	})
	server := &httptest.Server{
		Listener: l.Listen(":8443"),
		Config:   &http.Server{Handler: documents, ReadHeaderTimeout: time.Minute},
		TLS:      &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate}},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	return i
}

// sign returns an ID token.
func (i issuer) sign(t *testing.T, email, group string) string {
	t.Helper()
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Sprintf(`{"iss": %q, "aud": "kubernetes", "sub": "1", "email": %q, "groups": [%q], "exp": %d}`, i.url, email, group, time.Now().Add(time.Hour).Unix())
	signed := encode([]byte(`{"alg": "RS256"}`)) + "." + encode([]byte(claims))
	digest := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(rand.Reader, i.key, crypto.SHA256, digest[:])
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + encode(signature)
}
