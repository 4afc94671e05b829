package machineconfig_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

const (
	ownNetwork  = "labels: {role: controlplane}\nnetworkFrom: patches\nip: 10.20.0.11/24\n"
	staticPatch = "machine: {network: {interfaces: [{interface: eth0, addresses: [10.20.0.11/24]}]}}\n"
	namePatch   = "apiVersion: v1alpha1\nkind: HostnameConfig\nauto: 'off'\nhostname: "
)

func TestI20APatchThatNoNodeReadsIsReported(t *testing.T) {
	t.Parallel()
	patch := configtest.Sysctl("a", "1")
	for _, c := range []struct {
		file, text, node string
		severity         inventory.Severity
	}{
		{"c/controlplanes/a.yaml", patch, "", inventory.Error},
		{"c/node/n01/a.yaml", patch, "", inventory.Error},
		{"c/all/tuning.patch", patch, "", inventory.Error},
		{"c/node/old/a.yaml", staticPatch, ownNetwork, inventory.Error},
		{"c/node/old/a.yaml", namePatch + "old\n", ownNetwork, inventory.Error},
		{"c/node/removed/a.yaml", namePatch + "removed\n", "", inventory.Warning},
		{"c/node/removed/a.yaml", strings.Replace(staticPatch, ".11/", ".111/", 1), ownNetwork, inventory.Warning},
		{"c/all/below/a.json", `[{"op": "remove", "path": "/machine/time"}]`, "", inventory.Warning},
		{"c/a.yaml.tmpl", "{{ if .ip }}\n" + patch + "{{ end }}", "", inventory.Warning},
		{"c/.gitignore", "/node/old/40-secrets.yaml\n", "", inventory.Warning},
	} {
		files := map[string]string{c.file: c.text}
		if c.node != "" {
			files["nodes/k8s/n1.yaml"] = c.node
		}
		s := adopted(t, files)
		if found := (&machineconfig.Reviewer{InstallsOnly: true}).Check(s.Source, s.Nodes(t)); found.HasErrors() {
			t.Errorf("%s stops a daemon that changes no running node: %s", c.file, found)
		}
		if found := s.Check(t); configtest.Having(found, inventory.RuleConfigUnread, c.severity, c.file) != 1 || found.HasErrors() != (c.severity == inventory.Error) {
			t.Errorf("%s: %s", c.file, found)
		}
	}
}

func TestFilesBesideThePatchesThatLoseNothingAreNotReported(t *testing.T) {
	t.Parallel()
	secrets, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	patch := configtest.Sysctl("a", "1")
	s := adopted(t, map[string]string{
		"c/README.md": patch, "c/all/a.yaml.bak": patch, "c/all/.a.yaml": patch, "c/worker/a.yaml": patch, "c/secrets.yaml": secrets,
		"c/cilium/values.yaml": "cluster: {name: a}\nipam: {mode: kubernetes}\n", "c/all/fix.patch": "--- a\n+++ b\n machine:\n",
		"c/rendered.yaml": "version: v1alpha1\nmachine:\n  token: a.b\n", "c/input.yaml": patch, "c/shared/a.yaml": patch, "c/node/n2/a.yaml": patch,
		"nodes/k8s/n2.yaml":   "labels: {role: controlplane}\nextraConfigPatches: ['exec:cat ../../c/input.yaml']\n",
		"nodes/other/n3.yaml": "labels: {role: worker}\nconfigPatches: [../../c/shared/]\n",
	})
	for _, nodes := range [][]inventory.Node{s.Nodes(t), s.Nodes(t)[:1]} {
		if found := new(machineconfig.Reviewer).Check(s.Source, nodes); configtest.Having(found, inventory.RuleConfigUnread, inventory.Warning, "") > 0 || found.HasErrors() {
			t.Errorf("a check of %d nodes finds %s", len(nodes), found)
		}
	}
}

func TestI20ThePastOfANodeShowsThatItsFolderIsLost(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files            map[string]string
		runs, was, lacks string
	}{
		"renamed, by its hostname":   {files: map[string]string{"c/node/old/a.yaml": configtest.Sysctl("a", "1")}, runs: namePatch + "old.example.net\n", lacks: "old/a.yaml"},
		"renamed, by the state":      {files: map[string]string{"c/node/old/a.yaml": configtest.Sysctl("a", "1")}, was: "old", lacks: "old/a.yaml"},
		"moved without its secret":   {files: map[string]string{"c/node/n1/a.yaml": configtest.Sysctl("a", "1"), "c/.gitignore": "/node/old/40-secrets.yaml"}, was: "old", lacks: "old/40-secrets.yaml"},
		"moved":                      {files: map[string]string{"c/node/n1/a.yaml": configtest.Sysctl("a", "1")}, runs: namePatch + "old\n", was: "old"},
		"deleted, with its address":  {files: map[string]string{"nodes/k8s/n1.yaml": ownNetwork}, runs: staticPatch, lacks: "node/n1"},
		"deleted, with its hostname": {files: map[string]string{"nodes/k8s/n1.yaml": ownNetwork}, runs: namePatch + "n1\n", lacks: "node/n1"},
		"emptied on purpose":         {files: map[string]string{"nodes/k8s/n1.yaml": ownNetwork, "c/node/n1/a.yaml": "# DHCP\n"}, runs: staticPatch},
		"never had one":              {files: map[string]string{"nodes/k8s/n1.yaml": ownNetwork}, runs: configtest.Sysctl("a", "1")},
	} {
		s := adopted(t, c.files)
		running, _ := machineconfig.Parse([]byte(c.runs)) // without a text, it is the empty config
		err := s.Render(t).Lacks(s.One(t), running, c.was)
		if (err != nil) != (c.lacks != "") || err != nil && !strings.Contains(err.Error(), filepath.FromSlash(c.lacks)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAFailedDeletionNamesItsKeyAndItsNode(t *testing.T) {
	t.Parallel()
	s := adopted(t, map[string]string{"c/all/a.yaml": "machine: {nodeLabels: {rack: {$patch: delete}}}\n"})
	if found := s.Check(t); configtest.Having(found, inventory.RuleConfigPatch, inventory.Error, "machine.nodeLabels.rack") != 1 || configtest.Having(found, inventory.RuleConfigPatch, inventory.Error, "k8s/n1") != 1 {
		t.Error(found)
	}
}

func TestI9ABundleWithTwoEncryptionSecretsNamesBothKeysAndNoValue(t *testing.T) {
	t.Parallel()
	secrets, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	both := strings.Replace(secrets, "\nsecrets:\n", "\nsecrets:\n    aescbcencryptionsecret: hunter2\n", 1)
	text := adopted(t, map[string]string{"secrets.yaml": both}).Refused(t)
	if configtest.Contains(t, text, "aescbcencryptionsecret", "secretboxencryptionsecret", "cluster.aescbcEncryptionSecret"); strings.Contains(text, "hunter2") {
		t.Error(text)
	}
	adopted(t, map[string]string{"c/controlplane/a.yaml": "cluster: {aescbcEncryptionSecret: hunter2}\n"}).Render(t) // the remedy
}
