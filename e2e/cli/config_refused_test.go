package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

// Talos would refuse some configs, and others have encrypted keys. The program must report this
// before it wipes a working node to install such a config.
func TestI12NoReadyNodeIsWipedForAConfigThatTalosWouldNotTake(t *testing.T) {
	t.Parallel()
	f := newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	if r, last := provisionCluster(t, f, "prod"); r.status != exitDone || last["node-02"].State != "Ready" {
		t.Fatalf("status %d, %+v: %s", r.status, last["node-02"], r.err)
	}
	const config = "configs/prod/node-02.yaml"
	sound := textOf(t, filepath.Join(filepath.Dir(f.ConfigFile()), config))
	node := textOf(t, filepath.Join(filepath.Dir(f.ConfigFile()), "nodes/prod/node-02.yaml"))
	worker := f.Machines()[1]
	powerOns, boots := worker.BMC().PowerOns(), len(worker.Boots())

	for name, tc := range map[string]struct{ config, patch, want string }{
		"the host is named twice": {sound, "machine:\n  network:\n    hostname: {{ .name }}\n", "name.yaml.tmpl:3: machine.network.hostname"}, // siderolabs/talos#12891
		"keys are encrypted":      {strings.Replace(sound, "    token: ", "    token: ENC[AES256_GCM,data:c3RvcmU=,iv:aXY=,tag:dGFn,type:str] #", 1), "", "machine.token is encrypted with sops"},
		"a patch is encrypted":    {sound, "\x00GITCRYPT\x00\x01\x02", "name.yaml.tmpl is encrypted with git-crypt"},
		"all of it is encrypted":  {"-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n-----END AGE ENCRYPTED FILE-----\n", "", "node-02.yaml is encrypted with age"},
	} {
		put(t, f, config, tc.config)
		put(t, f, "nodes/prod/node-02.yaml", node)
		if tc.patch != "" {
			put(t, f, "configs/name.yaml.tmpl", tc.patch)
			put(t, f, "nodes/prod/node-02.yaml", node+"configPatches: [../../configs/name.yaml.tmpl]\n")
		}
		for _, args := range [][]string{
			{"inventory", "validate", "--strict"},
			{"plan", "--cluster", "prod", "--reinstall", "node-02"},
			{"--cluster", "prod", "--reinstall", "node-02", "--yes"},
		} {
			r := provision(t, append(args, "--config", f.ConfigFile())...)
			if said := r.out + r.err; r.status != exitUsage || !strings.Contains(said, tc.want) || strings.Contains(said, "will be wiped") {
				t.Errorf("%s: %v: status %d, want %d and %q:\n%s", name, args, r.status, exitUsage, tc.want, said)
			}
		}
	}
	if diff := cmp.Diff([]int{powerOns, boots}, []int{worker.BMC().PowerOns(), len(worker.Boots())}); diff != "" {
		t.Errorf("power-ons and boots of the worker (-before +after):\n%s", diff)
	}

	put(t, f, config, sound)
	put(t, f, "nodes/prod/node-02.yaml", node)
	if r, last := provisionCluster(t, f, "prod"); r.status != exitDone || last["node-02"].State != "Ready" {
		t.Errorf("with its own config: status %d, %+v", r.status, last["node-02"])
	}
}

func TestConfigApplyRefusesWhatValidationRefuses(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.13.4"})
	const onlyApid = "apiVersion: v1alpha1\nkind: NetworkDefaultActionConfig\ningress: block\n---\napiVersion: v1alpha1\nkind: NetworkRuleConfig\n" +
		"name: apid\nportSelector: {ports: [50000], protocol: tcp}\ningress: [{subnet: 0.0.0.0/0}]\n"
	for patch, rule := range map[string]string{
		"machine: {files: [{path: /var/a, content: x}]}":             "config-created-file",
		"machine: {files: [{path: /etc/a, op: create, content: x}]}": "config-created-file",
		onlyApid: "config-firewall",
	} {
		put(t, s.Fleet, "p.yaml", patch)
		provision(t, "inventory", "validate", "-o", "json", "--config", s.ConfigFile()).says(t, exitUsage, rule)
		s.apply("--single-node").says(t, exitRefused, "config-invalid")
	}
	put(t, s.Fleet, "p.yaml", "machine: {nodeLabels: {node-role.kubernetes.io/worker: ''}}")
	s.apply("--dry-run").says(t, exitDone, "config-warning")
	if got := s.sentTo(""); len(got) > 0 {
		t.Errorf("%q were sent a config", got)
	}
}

func TestTheDiffRefusesAPatchThatValidationRefuses(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.13.4"})
	put(t, s.Fleet, "p.yaml", "apiVersion: v1alpha1\nkind: KubeNodeConfig\nlabels: {rack: a}\n")
	r := s.provision("config", "diff")
	if r.says(t, exitUsage, "p.yaml:2:1: error", "nodeLabels"); r.out != "" {
		t.Errorf("it shows a diff:\n%s", r.out)
	}
}
