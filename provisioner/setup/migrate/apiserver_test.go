package migrate_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

// realServer is a real kube-apiserver with one etcd, which gets one machine config after the other.
type realServer struct {
	t *testing.T
	*kubeapi.API
	admin *rest.Config
}

const (
	controlPlaneID = "k8s/cp1"
	inDefault      = "/api/v1/namespaces/default"
	roles          = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
)

func providerOf(data []byte) config.Provider { return must(configloader.NewFromBytes(data)) }

func withPatch(data []byte, patch string) []byte {
	return must(must(configpatcher.Apply(configpatcher.WithBytes(data), []configpatcher.Patch{must(configpatcher.LoadPatch([]byte(patch)))})).Bytes())
}

func startRealServer(t *testing.T, address string, data []byte) realServer {
	t.Helper()
	api, err := kubeapi.Start(t.Context(), kubeapi.Options{Dir: t.TempDir(), Address: address, MachineConfig: providerOf(data)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = api.Stop() })
	return realServer{t, api, must(clientcmd.RESTConfigFromKubeConfig(must(api.Kubeconfig())))}
}

func (r realServer) restart(data []byte) {
	r.t.Helper()
	if err := r.Reconfigure(r.t.Context(), providerOf(data)); err != nil {
		r.t.Fatal(err)
	}
}

// exitLog returns the log of a server that must not start.
func (r realServer) exitLog(data []byte) string {
	r.t.Helper()
	err := r.Reconfigure(r.t.Context(), providerOf(data))
	if err == nil || !strings.Contains(err.Error(), "exited") {
		r.t.Fatalf("the server has not exited: %v", err)
	}
	_, file, _ := strings.Cut(err.Error(), "see ")
	defer func() { _ = os.Remove(file) }()
	return string(must(os.ReadFile(file)))
}

// withToken returns a client without a certificate. Without a token it is anonymous.
func (r realServer) withToken(token string) *rest.Config {
	c := rest.AnonymousClientConfig(r.admin)
	c.BearerToken = token
	return c
}

// request sends a GET, or a POST if there is a body, until it has the status. Authorizers learn of roles with a delay.
func (r realServer) request(as *rest.Config, path, body string, status int) string {
	r.t.Helper()
	method, client := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""], must(rest.HTTPClientFor(as))
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	var answer bytes.Buffer
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		request := must(http.NewRequestWithContext(ctx, method, r.Endpoint+path, strings.NewReader(body)))
		request.Header.Set("Content-Type", "application/json")
		if response, err := client.Do(request); err == nil {
			answer.Reset()
			_, _ = answer.ReadFrom(response.Body)
			if _ = response.Body.Close(); response.StatusCode == status {
				return answer.String()
			}
		}
	}
	r.t.Fatalf("%s %s: no status %d, but %s", method, path, status, &answer)
	return ""
}

func (r realServer) create(path, body string) string {
	r.t.Helper()
	return r.request(r.admin, path, body, http.StatusCreated)
}

func (r realServer) addSecret(name string) {
	r.t.Helper()
	r.create(inDefault+"/secrets", `{"metadata": {"name": "`+name+`"}, "stringData": {"a": "value of `+name+`"}}`)
}

// addReader returns the token of a service account that may read Secrets.
func (r realServer) addReader() string {
	r.t.Helper()
	r.create(inDefault+"/serviceaccounts", `{"metadata": {"name": "reader"}}`)
	r.create(roles+"/roles", `{"metadata": {"name": "reader"}, "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]}`)
	r.create(roles+"/rolebindings", `{"metadata": {"name": "reader"}, "roleRef": {"kind": "Role", "name": "reader"},
		"subjects": [{"kind": "ServiceAccount", "name": "reader", "namespace": "default"}]}`)
	var issued struct{ Status struct{ Token string } }
	if err := json.Unmarshal([]byte(r.create(inDefault+"/serviceaccounts/reader/token", `{"spec": {}}`)), &issued); err != nil || issued.Status.Token == "" {
		r.t.Fatalf("no token: %v", err)
	}
	return issued.Status.Token
}

// keepsAccess checks that a token reads the Secrets and nothing else, and that nothing is open to anonymous clients.
func (r realServer) keepsAccess(token string, secrets ...string) {
	r.t.Helper()
	for _, name := range secrets {
		if got := r.request(r.withToken(token), inDefault+"/secrets/"+name, "", http.StatusOK); !strings.Contains(got, base64.StdEncoding.EncodeToString([]byte("value of "+name))) {
			r.t.Errorf("the Secret %s is %s", name, got)
		}
	}
	r.request(r.withToken(token), inDefault+"/configmaps", "", http.StatusForbidden)
	r.request(r.withToken(""), "/version", "", http.StatusUnauthorized)
}

func hasDocuments(t *testing.T, data []byte, kinds ...string) {
	t.Helper()
	for _, kind := range kinds {
		if !bytes.Contains(data, []byte("\nkind: "+kind+"\n")) {
			t.Fatalf("the migrated config has no %s", kind)
		}
	}
}

func TestARealAPIServerKeepsSecretsAndTokensAcrossAMigration(t *testing.T) {
	t.Parallel()
	kubeapi.Need(t)
	s := newSite(t, "v1.13", nil)
	r := startRealServer(t, "127.71.59.1", s.configs()[controlPlaneID])
	token := r.addReader()
	r.addSecret("old")
	r.keepsAccess(token, "old")

	s.migrate()
	migrated := s.configs()[controlPlaneID]
	hasDocuments(t, migrated, "KubeAPIServerConfig", "KubeEtcdEncryptionConfig", "KubeServiceAccountConfig", "KubeAPIServerCAConfig")
	r.restart(migrated)
	r.keepsAccess(token, "old")
	if providerOf(migrated).K8sAPIServerConfig().StartupProbesEnabled() {
		r.request(r.withToken(""), "/readyz", "", http.StatusOK)
	}

	// The rest shows that the checks above can fail, and why validation refuses these configs.
	const head = "---\napiVersion: v1alpha1\nkind: "
	withoutAuthorizers := migrated
	for _, a := range providerOf(migrated).K8sAuthorizerConfigs() {
		withoutAuthorizers = withPatch(withoutAuthorizers, head+"KubeAuthorizerConfig\nname: "+a.Name()+"\n$patch: delete\n")
	}
	for want, data := range map[string][]byte{
		"Object 'Kind' is missing":        withPatch(migrated, head+"KubeAuthenticationConfig\n$patch: delete\n"),
		"at least one authorization mode": withoutAuthorizers,
	} {
		if log := r.exitLog(data); !strings.Contains(log, want) {
			t.Errorf("want %q in:\n%s", want, log)
		}
	}
	r.restart(withPatch(bytes.Replace(migrated, []byte("name: key2"), []byte("name: key1"), 1), head+"KubeServiceAccountConfig\naccepted: {audiences: [other]}\n"))
	if got := r.request(r.admin, inDefault+"/secrets/old", "", http.StatusInternalServerError); !strings.Contains(got, "no matching") {
		t.Errorf("with another name of the key: %s", got)
	}
	r.request(r.withToken(token), inDefault+"/secrets/old", "", http.StatusUnauthorized)
}

// Talos' generator for v1.14 gives the aescbc key of a bundle to the provider secretbox.
func TestARealAPIServerReadsSecretsOfAESCBCAfterAMigration(t *testing.T) {
	t.Parallel()
	kubeapi.Need(t)
	key := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef0123456789abcdef"))
	patch := files{"c/controlplane/aescbc.yaml": "cluster:\n  aescbcEncryptionSecret: " + key + "\n"}
	t.Run("alone", func(t *testing.T) { // since the contract v1.3, only a patch brings the bundle's key into the config
		t.Parallel()
		s := newSite(t, "v1.11", patch)
		secretbox := "secretboxencryptionsecret: " + must(bundle()).Secrets.SecretboxEncryptionSecret
		s.write(files{"secrets.yaml": strings.Replace(s.files()["secrets.yaml"], secretbox, "aescbcencryptionsecret: "+key, 1)})
		if providerOf(s.configs()[controlPlaneID]).Cluster().SecretboxEncryptionSecret() != "" {
			t.Fatal("the config has a key for secretbox")
		}
		r := startRealServer(t, "127.71.59.2", s.configs()[controlPlaneID])
		token := r.addReader()
		r.addSecret("aescbc")
		s.migrate()
		r.restart(s.configs()[controlPlaneID])
		r.keepsAccess(token, "aescbc")
	})
	t.Run("beside secretbox", func(t *testing.T) {
		t.Parallel()
		s := newSite(t, "v1.9", patch)
		both := s.configs()[controlPlaneID]
		r := startRealServer(t, "127.71.59.3", withPatch(both, "cluster: {secretboxEncryptionSecret: {$patch: delete}}"))
		token := r.addReader()
		r.addSecret("aescbc")
		r.restart(both)
		r.addSecret("secretbox")
		s.migrate()
		r.restart(s.configs()[controlPlaneID])
		r.keepsAccess(token, "aescbc", "secretbox")
	})
}
