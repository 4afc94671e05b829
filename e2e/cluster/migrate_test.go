package cluster_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The three secrets can only be rotated in their documents, so this is the way of a cluster that is older than Talos 1.14.
func TestAMigratedClusterKeepsItsSettingsAndRotatesTheSecretsOfItsDocuments(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{
		Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.LegacyContract,
		Patch:             sysctlPatch + "  kubelet: {extraConfig: {maxPods: 200}}\n  nodeLabels: {zone: a}\n",
		ControlPlanePatch: "cluster: {apiServer: {extraArgs: {event-ttl: 2h}}}\n",
	}, migrateToDocuments, rotateDocumentSecrets, dropRetiredKeys)
}

// The half of this change that needs no reboot would leave Talos without a config for etcd.
func TestAMigrationTogetherWithASettingOfEtcdKeepsEtcdRunning(t *testing.T) {
	slow(t)
	t.Parallel()

	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1, Contract: "v1.14"}, func(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
		t.Helper()

		enter(l, "provision config migrate --cluster prod --yes")
		l.WriteFile("configs/prod/controlplane/50-etcd.yaml", "{apiVersion: v1alpha1, kind: EtcdMemberConfig, extraArgs: {quota-backend-bytes: '4294967296'}}\n")

		enter(l, applyConfigs+" --single-node && provision config diff --cluster prod")
		if boots := c.Nodes[0].Boots(); boots != 2 {
			t.Errorf("the control plane has booted %d times, want 2", boots)
		}
	})
}

// kubectl returns the output of a command that must succeed.
func kubectl(l *taloslab.Lab, c *taloslab.Cluster, args string) string {
	return shell(l, "kubectl --kubeconfig "+c.Kubeconfig+" "+args)
}

// tokenStatus returns the HTTP status that the token of a service account gets.
func tokenStatus(l *taloslab.Lab, c *taloslab.Cluster, token string) string {
	return shell(l, fmt.Sprintf("curl -sk -m 10 -o /dev/null -w '%%{http_code}' -H 'Authorization: Bearer %s' https://%s:6443/api", token, c.Endpoint))
}

func wantSecretKept(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	if got := kubectl(l, c, "get secret before -o jsonpath='{.data.word}'"); got != base64.StdEncoding.EncodeToString([]byte("kept")) {
		t.Errorf("the Secret from before has %q", got)
	}
}

// migrateToDocuments follows docs/migration.md.
func migrateToDocuments(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	kubectl(l, c, "create secret generic before --from-literal word=kept")
	token := kubectl(l, c, "create token default")

	enter(l, "provision config migrate --cluster prod --dry-run && provision config migrate --cluster prod --yes && provision inventory validate")
	applyOnlyWhatIsAnnounced(t, l, c)
	enter(l, "provision config diff --cluster prod")

	for _, n := range c.Nodes {
		if !bytes.Contains(n.Config(), []byte("kind: KubeletConfig")) {
			t.Errorf("%s has not stored the documents", n.Name)
		}
	}
	if status := tokenStatus(l, c, token); status != "200" {
		t.Errorf("a token from before gets %s", status)
	}
	wantSecretKept(t, l, c)
	awaitAnonymousStatus(l, c, http.StatusUnauthorized)
}

func rotateDocumentSecrets(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	aggregatorCAs := func() string {
		return kubectl(l, c, "-n kube-system get configmap extension-apiserver-authentication -o jsonpath='{.data.requestheader-client-ca-file}'")
	}
	oldToken, oldCA := kubectl(l, c, "create token default"), aggregatorCAs()

	enter(l, "sudo "+rotateProd+" --secrets service-account-key,aggregator-ca,encryption-key")

	if status := tokenStatus(l, c, oldToken); status != "401" {
		t.Errorf("a token of the old key gets %s", status)
	}
	if status := tokenStatus(l, c, kubectl(l, c, "create token default")); status != "200" {
		t.Errorf("a new token gets %s", status)
	}
	l.Await(2*time.Minute, func(context.Context) error {
		if published := aggregatorCAs(); strings.Contains(published, oldCA) || strings.Count(published, "BEGIN CERTIFICATE") != 1 {
			return fmt.Errorf("aggregated API servers must trust only the new CA, and get:\n%s", published)
		}
		return nil
	})
	wantSecretKept(t, l, c)
}

// The API server restarts without the old key, so it can only read a Secret that was encrypted again.
func dropRetiredKeys(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	keys := func() int { return bytes.Count(c.Nodes[0].Config(), []byte(" secret: ")) }
	before := keys()
	enter(l, "sudo "+rotateProd+" --drop-retired-keys --no-snapshot")
	if before != 2 || keys() != 1 {
		t.Errorf("the control plane had %d encryption keys and has %d, want 2 and 1", before, keys())
	}
	wantSecretKept(t, l, c)
	enter(l, "provision config diff --cluster prod && until provision cluster health prod; do sleep 2; done")
}
