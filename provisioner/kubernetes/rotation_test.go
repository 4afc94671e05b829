package kubernetes_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

const secretsPath = "/api/v1/namespaces/default/secrets"

func controlPlaneConfig(t *testing.T) config.Provider {
	t.Helper()
	kubeapi.Need(t)
	input, err := generate.NewInput("test", "https://127.0.0.1:6443", "1.36.0")
	must(t, err)
	cfg, err := input.Config(machine.TypeControlPlane)
	must(t, err)
	return cfg
}

// documentOf returns a document that the caller may change.
func documentOf[T any](t *testing.T, cfg config.Provider) (found T) {
	t.Helper()
	for _, document := range cfg.Documents() {
		if found, is := document.(T); is {
			return found
		}
	}
	t.Fatalf("the config has no %T", found)
	return found
}

func newTalosLab(t *testing.T, address string, cfg config.Provider) lab {
	t.Helper()
	api, err := kubeapi.Start(t.Context(), kubeapi.Options{Dir: t.TempDir(), Address: address, MachineConfig: cfg})
	must(t, err)
	t.Cleanup(func() { must(t, api.Stop()) })
	l := lab{API: api}
	l.cluster = l.as(t, "admin", "system:masters")
	return l
}

// encryptWith gives each key its own secretbox provider. All have the name that Talos uses.
func encryptWith(t *testing.T, cfg config.Provider, keys ...byte) config.Provider {
	t.Helper()
	providers := make([]any, 0, len(keys))
	for _, key := range keys {
		secret := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{key}, 32))
		providers = append(providers, map[string]any{"secretbox": map[string]any{"keys": []any{map[string]any{"name": "key2", "secret": secret}}}})
	}
	documentOf[*k8s.KubeEtcdEncryptionConfigV1Alpha1](t, cfg).Config.Object = map[string]any{
		"resources": []any{map[string]any{"resources": []any{"secrets"}, "providers": providers}},
	}
	return cfg
}

func (l lab) secret(ctx context.Context, name string) (secret corev1.Secret, err error) {
	text, err := l.send(ctx, http.MethodGet, secretsPath+"/"+name, "")
	if err == nil {
		err = json.Unmarshal(text, &secret)
	}
	return secret, err
}

func TestRewrittenSecretsNeedOnlyTheFirstOfTwoKeysWithOneName(t *testing.T) {
	t.Parallel()
	const oldKey, newKey = 'o', 'n'
	cfg := controlPlaneConfig(t)
	l := newTalosLab(t, "127.72.0.61", encryptWith(t, cfg, oldKey))
	add := func(name string, immutable bool) {
		l.post(t, secretsPath, `{"metadata": {"name": %[1]q}, "immutable": %[2]t, "stringData": {"a": %[1]q}}`, name, immutable)
	}
	restartAndRead := func(keys []byte, names ...string) {
		t.Helper()
		must(t, l.Reconfigure(t.Context(), encryptWith(t, cfg, keys...)))
		for _, name := range names {
			if secret, err := l.secret(t.Context(), name); err != nil || string(secret.Data["a"]) != name {
				t.Fatalf("with the keys %s, %s has %q, error %v", keys, name, secret.Data, err)
			}
		}
	}
	add("old", false)
	add("immutable", true)
	add("deleted", false)
	restartAndRead([]byte{newKey, oldKey}, "old", "immutable")
	add("new", false)
	restartAndRead([]byte{oldKey, newKey}, "old", "immutable", "new")
	restartAndRead([]byte{newKey, oldKey})
	until(t, "the server is ready", func(ctx context.Context) bool {
		_, err := l.send(ctx, http.MethodGet, "/readyz", "")
		return err == nil
	})
	count, err := l.cluster.RewriteSecrets(t.Context(), func(string) {
		_, err := l.send(t.Context(), http.MethodDelete, secretsPath+"/deleted", "")
		must(t, err)
	})
	if err != nil || count != 4 {
		t.Fatalf("rewrote %d Secrets, error %v", count, err)
	}
	restartAndRead([]byte{newKey}, "old", "immutable", "new")
}

func TestTokenSecretsAreIssuedAgainOnceByTheNewKey(t *testing.T) {
	t.Parallel()
	cfg, dir := controlPlaneConfig(t), t.TempDir()
	l := newTalosLab(t, "127.72.0.62", cfg)
	accounts := documentOf[*k8s.KubeServiceAccountConfigV1Alpha1](t, cfg)
	withControllers := func(name string, run func(*testing.T)) {
		must(t, os.WriteFile(filepath.Join(dir, "key"), []byte(accounts.ServiceIssuer.PrivateKey), 0o600))
		t.Run(name, func(t *testing.T) {
			l.StartControllerManager(t, "--controllers=serviceaccount-token-controller", "--service-account-private-key-file="+filepath.Join(dir, "key"))
			run(t)
		})
	}
	var old, renewed corev1.Secret
	const tokenSecret = `{"metadata": {"name": %q, "annotations": {"kubernetes.io/service-account.name": "ci"}}, "type": "kubernetes.io/service-account-token", %s}`
	l.post(t, "/api/v1/namespaces/default/serviceaccounts", `{"metadata": {"name": "ci"}}`)
	l.post(t, secretsPath, tokenSecret, "ci", `"data": {}`)
	withControllers("old key", func(t *testing.T) {
		until(t, "the token is issued", func(ctx context.Context) bool {
			old, _ = l.secret(ctx, "ci")
			return len(old.Data["token"]) > 0
		})
	})
	key, err := x509.NewECDSAKey() // its signatures differ each time
	must(t, err)
	accounts.ServiceIssuer.PrivateKey = string(key.KeyPEM)
	must(t, l.Reconfigure(t.Context(), cfg))
	withControllers("new key", func(t *testing.T) {
		for call := range 2 {
			names, err := l.cluster.RenewTokenSecrets(t.Context())
			must(t, err)
			now, err := l.secret(t.Context(), "ci")
			if err != nil || !slices.Equal(names, []string{"default/ci"}) || now.UID != old.UID || call > 0 && now.ResourceVersion != renewed.ResourceVersion {
				t.Fatalf("call %d: names %v, version %s after %s, error %v", call, names, now.ResourceVersion, renewed.ResourceVersion, err)
			}
			renewed = now
		}
	})
	if !l.authenticates(t, renewed.Data["token"]) || l.authenticates(t, old.Data["token"]) {
		t.Error("the server does not accept just the new token")
	}
	l.post(t, secretsPath, tokenSecret, "frozen", `"immutable": true, "stringData": {"token": "hunter2"}`)
	if _, err := l.cluster.RenewTokenSecrets(t.Context()); !strings.Contains(fmt.Sprint(err), "default/frozen") || strings.Contains(fmt.Sprint(err), "hunter2") {
		t.Errorf("with an immutable Secret: %v", err)
	}
}

func (l lab) authenticates(t *testing.T, token []byte) bool {
	t.Helper()
	text, err := l.send(t.Context(), http.MethodPost, "/apis/authentication.k8s.io/v1/tokenreviews", fmt.Sprintf(`{"spec": {"token": %q}}`, token))
	must(t, err)
	return bytes.Contains(text, []byte(`"authenticated":true`))
}

var rotationScenarios = []scenario{
	{"deletes a bootstrap token, and no other", func(t *testing.T, l lab) {
		for _, id := range []string{"abcdef", "ghijkl"} {
			l.post(t, "/api/v1/namespaces/kube-system/secrets", `{"metadata": {"name": "bootstrap-token-%s"}, "type": "bootstrap.kubernetes.io/token"}`, id)
		}
		must(t, l.cluster.DeleteBootstrapToken(t.Context(), "abcdef"))
		must(t, l.cluster.DeleteBootstrapToken(t.Context(), "abcdef"))
		for id, want := range map[string]bool{"abcdef": false, "ghijkl": true} {
			if has, err := l.cluster.HasBootstrapToken(t.Context(), id); err != nil || has != want {
				t.Errorf("%s: %t, error %v", id, has, err)
			}
		}
		if _, err := l.as(t, "guest").HasBootstrapToken(t.Context(), "ghijkl"); !errors.Is(err, kubernetes.ErrForbidden) {
			t.Errorf("without permission: %v", err)
		}
	}},
}

func TestACAIsPublishedWhenEveryActiveNamespaceHasIt(t *testing.T) {
	t.Parallel()
	l, file := newLab(t, "127.72.0.63"), filepath.Join(t.TempDir(), "ca.crt")
	var cas [3][]byte
	for i := range cas {
		ca, err := x509.NewSelfSignedCertificateAuthority(x509.ECDSA(true))
		must(t, err)
		cas[i] = ca.CrtPEM
	}
	must(t, os.WriteFile(file, slices.Concat(cas[0], cas[1]), 0o600))
	_, err := l.send(t.Context(), http.MethodDelete, "/api/v1/namespaces/"+l.namespace(t, "terminating"), "")
	must(t, err)
	t.Run("with the publisher", func(t *testing.T) {
		l.StartControllerManager(t, "--controllers=root-ca-certificate-publisher-controller", "--root-ca-file="+file)
		until(t, "the CA is published", func(ctx context.Context) bool { return l.cluster.PublishesCA(ctx, cas[1]) == nil })
	})
	if l.cluster.PublishesCA(t.Context(), cas[2]) == nil || l.cluster.PublishesCA(t.Context(), nil) == nil {
		t.Error("another CA counts as published")
	}
	late := l.namespace(t, "latecomer")
	if err := l.cluster.PublishesCA(t.Context(), cas[1]); !strings.Contains(fmt.Sprint(err), late) {
		t.Errorf("with a namespace that lacks it: %v", err)
	}
}
