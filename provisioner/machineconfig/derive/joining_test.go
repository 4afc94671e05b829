package derive_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

func TestI25AControlPlaneJoinsWithExactlyTheSecretsThatAMemberCouldGet(t *testing.T) {
	t.Parallel()
	for _, name := range rotation.Rotatable() {
		s := newStagedSite(t, "v1.14", nil, name)
		configs := make([]machineconfig.Config, len(s.stages))
		for i, b := range s.stages {
			configs[i] = s.rendered(0, b).Config
		}
		if compare.JoinObstacle(configs[beforeRotation], configs[afterRotation]) == "" {
			t.Errorf("a control plane with the retired %s may join", name)
		}
		for i, running := range configs {
			for j, joining := range configs {
				drift, err := compare.Configs(running, joining)
				if obstacle := compare.JoinObstacle(joining, running); err != nil || (obstacle == "") != (drift.Breaks() == nil) {
					t.Errorf("%s from stage %d to %d: a change breaks %q, and the obstacle is %q: %v", name, i, j, drift.Breaks(), obstacle, err)
				}
			}
		}
	}
}

func TestClustersWithOneIdentityAreFoundWhateverTheirFilesAreCalled(t *testing.T) {
	t.Parallel()
	s := newStagedSite(t, "v1.13", map[string]string{
		"nodes/staging/s1.yaml": "labels: {role: controlplane}\nsecretsBundle: ../../copy.yaml\nclusterEndpoint: https://10.20.0.99:6443\nversionContract: v1.14\n",
	}, rotation.TalosCA)
	prod := s.stages[beforeRotation]
	for shared, share := range map[string]func(*secrets.Bundle){
		"":              func(*secrets.Bundle) {},
		"cluster ID":    func(b *secrets.Bundle) { b.Cluster = prod.Cluster },
		"Talos CA":      func(b *secrets.Bundle) { b.Certs.OS = prod.Certs.OS },
		"Kubernetes CA": func(b *secrets.Bundle) { b.Certs.K8s = prod.Certs.K8s },
		"etcd CA":       func(b *secrets.Bundle) { b.Certs.Etcd = prod.Certs.Etcd },
	} {
		b, err := secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
		if err != nil {
			t.Fatal(err)
		}
		share(b)
		text, _ := (&rotation.Bundle{Bundle: *b}).Marshal()
		configtest.Write(t, filepath.Join(s.Dir, "copy.yaml"), string(text))
		findings := slices.DeleteFunc(new(machineconfig.Reviewer).Check(s.Source, s.Nodes(t)), func(f inventory.Finding) bool { return f.Rule != inventory.RuleConfigShared })
		if len(findings) != min(len(shared), 1) || findings.HasErrors() || !strings.Contains(fmt.Sprint(findings), shared) {
			t.Errorf("with the same %q: %v", shared, findings)
		}
	}
}

func TestOnlyDiscoveryLeadsIntoTheEtcdOfATwin(t *testing.T) {
	t.Parallel()
	for patch, want := range map[string]bool{"# none\n": true, "cluster: {discovery: {enabled: false}}\n": false} {
		s := newStagedSite(t, "v1.13", map[string]string{"defaults": "configPatches: [../../p.yaml]\n", "p.yaml": patch}, rotation.TalosCA)
		if id := s.rendered(0, s.stages[beforeRotation]).Config.Identity(); id.JoinsEtcdOf(id) != want {
			t.Errorf("with %q, want %t", patch, want)
		}
	}
}

func TestAnAESCBCKeyIsRenderedWithItsOwnProvider(t *testing.T) {
	t.Parallel()
	const key = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	const asSecretbox = "apiVersion: v1alpha1\nkind: KubeEtcdEncryptionConfig\nconfig: {resources: [{resources: [secrets], providers: [{secretbox: {keys: [{name: key1, secret: " + key + "}]}}]}]}\n"
	for _, tt := range []struct{ contract, patch, want string }{
		{"v1.13", "# none\n", "aescbcEncryptionSecret: " + key},
		{"v1.14", "# none\n", "providers: - aescbc: keys: - name: key1 secret: " + key + " resources:"},
		// The upgrade steps have these patches, for clusters that were installed without the provider.
		{"v1.13", "cluster: {aescbcEncryptionSecret: {$patch: delete}}\n", ""},
		{"v1.14", "apiVersion: v1alpha1\nkind: KubeEtcdEncryptionConfig\n$patch: delete\n---\n" + asSecretbox, "providers: - secretbox: keys: - name: key1 secret: " + key + " resources:"},
	} {
		s := newStagedSite(t, tt.contract, map[string]string{"defaults": "configPatches: [../../p/]\n"}, rotation.TalosCA)
		for i, text := range strings.Split(tt.patch, "---\n") {
			configtest.Write(t, filepath.Join(s.Dir, "p", strconv.Itoa(i)+".yaml"), text)
		}
		old := &rotation.Bundle{Bundle: *s.stages[beforeRotation].With(nil, nil)}
		old.Secrets.SecretboxEncryptionSecret, old.Secrets.AESCBCEncryptionSecret = "", key
		text := strings.Join(strings.Fields(string(s.rendered(0, old).Config.Data())), " ")
		if count := strings.Count(text, key); !strings.Contains(text, tt.want) || count != strings.Count(tt.want, key) {
			t.Errorf("%+v: the config has the key %d times", tt, count)
		}
	}
}
