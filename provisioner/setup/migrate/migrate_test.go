package migrate_test

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/setup/migrate"
)

const (
	maxPods = "machine:\n  kubelet:\n    extraConfig:\n      maxPods: 200\n"
	noProxy = "cluster:\n  proxy:\n    disabled: true\n"
	mounts  = "machine: {kubelet: {extraMounts: [{destination: /var/a, source: /var/a, type: bind}]}}\n"
)

func head(kind string) string { return "apiVersion: v1alpha1\nkind: " + kind + "\n" }

func TestFilesLayersAndCommentsAreKept(t *testing.T) {
	t.Parallel()
	const untouched = "# SANs\nmachine:   {certSANs: [ a ]}"
	s := newSite(t, "v1.11", files{
		"c/all/a.yaml": "# Large nodes.\n" + maxPods + "# Cilium\n" + noProxy, "c/all/b.yaml": untouched, "c/all/dns.yaml": "cluster: {coreDNS: {disabled: true}}",
		"c/node/w1/crlf.yaml": "machine:\r\n  sysctls: {a: b}\r\n",
	})
	want := s.files()
	plan := s.migrate()
	got := s.files()
	delete(want, "c/all/dns.yaml")
	maps.Copy(want, files{
		"c/all/a.yaml":            "# Large nodes.\n" + head("KubeletConfig") + "config:\n  maxPods: 200\n",
		"c/controlplane/a.yaml":   "# Cilium\n" + head("KubeProxyConfig") + "enabled: false\n",
		"c/controlplane/dns.yaml": head("KubeCoreDNSConfig") + "enabled: false\n",
		"c/node/w1/crlf.yaml":     strings.ReplaceAll(head("SysctlConfig")+"params: {a: b}\n", "\n", "\r\n"),
		"nodes/_defaults.yaml":    strings.Replace(want["nodes/_defaults.yaml"], "v1.11 # since 2024", "v1.14 # since 2024", 1),
	})
	for _, d := range plan.Defaults {
		name := must(filepath.Rel(s.dir, d.File))
		want[name] = got[name]
	}
	got["nodes/_defaults.yaml"] = strings.Replace(got["nodes/_defaults.yaml"], "legacySections:\n- machine.install\n", "", 1) // for GRUB's command line
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestEachNewDefaultIsOffUntilItsDocumentIsRemoved(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", nil)
	plan := s.migrate()
	turnedOn := make([]string, 0, len(plan.Defaults))
	for _, d := range plan.Defaults {
		before := s.configs()["k8s/cp1"]
		documents := slices.DeleteFunc(strings.Split(string(must(os.ReadFile(d.File))), "---\n"), func(text string) bool { return strings.Contains(text, d.Effect) })
		s.write(files{must(filepath.Rel(s.dir, d.File)): strings.Join(documents, "---\n")})
		changed := differences(before, s.configs()["k8s/cp1"])
		if len(changed) == 0 || slices.ContainsFunc(changed, func(name string) bool { return !strings.HasPrefix(name, d.Kind) }) {
			t.Errorf("removing %s changes %q", d.Kind, changed)
		}
		turnedOn = append(turnedOn, d.Kind)
	}
	if changed := differences(newSite(t, "v1.14", nil).configs()["k8s/cp1"], s.configs()["k8s/cp1"]); len(changed) > 0 || !slices.Contains(turnedOn, "SecurityProfileConfig") {
		t.Errorf("with %q turned on, a new cluster differs in %q", turnedOn, changed)
	}
	if again := must(s.prepare()); len(again.Files) > 0 || len(plan.Inherent) == 0 {
		t.Errorf("the next migration has %+v, and the first reported %q", again.Files, plan.Inherent)
	}
}

func TestASectionThatStaysFollowsKubernetesAndMovesLater(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.12", files{"c/all/pods.yaml": maxPods, "c/worker/mounts.yaml": mounts})
	if plan := s.migrate(); !slices.Equal(keptOf(plan), []string{"machine.kubelet"}) || s.files()["c/all/pods.yaml"] != maxPods {
		t.Fatalf("%+v stays", plan.Kept)
	}
	s.write(files{defaults: folders + "kubernetesVersion: v1.35.2\n", "c/worker/mounts.yaml": ""})
	if c, _, err := (machineconfig.Source{Inventory: s.path("nodes")}).Read(s.nodes()[2]); err != nil || c.KubernetesVersion() != "1.35.2" {
		t.Errorf("the kubelet has %s: %v", c.KubernetesVersion(), err)
	}
	if plan := s.migrate(); len(plan.Kept) > 0 || len(s.nodes()[0].LegacySections) > 0 || !strings.Contains(s.files()["c/all/pods.yaml"], "KubeletConfig") {
		t.Errorf("%+v stays", plan.Kept)
	}
}

func TestEverySectionCanStay(t *testing.T) {
	t.Parallel()
	want := newSite(t, "v1.14", nil).configs()["k8s/cp1"]
	for _, section := range inventory.LegacySections() {
		config := newSite(t, "v1.14", files{defaults: "legacySections: [" + section.Name + "]\n"}).configs()["k8s/cp1"]
		for _, name := range differences(want, config) {
			if !slices.ContainsFunc(append(section.Kinds, section.Name), func(own string) bool { return strings.HasPrefix(name, own) }) {
				t.Errorf("%s changes %s", section.Name, name)
			}
		}
		if kinds := must(machineconfig.Parse(config)).Kinds(); slices.ContainsFunc(section.Kinds, func(kind string) bool { return slices.Contains(kinds, kind) }) {
			t.Errorf("%s leaves %q", section.Name, kinds)
		}
	}
}

func TestADifferenceIsNamedWithItsNodeAndNothingIsWritten(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/a.yaml": "cluster: {proxy: {extraArgs: {a: b}}}", "c/node/w1/a.yaml.tmpl": "machine: {certSANs: [{{ .versionContract }}.example]}"})
	if text := s.refusal(); !strings.Contains(text, "w1: machine.certSANs") || strings.Contains(text, "cp[1-2]") {
		t.Error(text)
	}
}

func TestOldTalosAndCompleteConfigsAreRefused(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		"talosVersion: v1.13.9\n":                             "w1 is older. Raise it in the inventory, one minor version at a time, and upgrade first:\n  provision upgrade --cluster k8s",
		"machineConfig: ../../w.yaml\ntalosconfig: ../../t\n": "provision cluster adopt --cluster k8s --talosconfig ",
	} {
		if text := newSite(t, "v1.13", files{"nodes/k8s/w1.yaml": "serial: S3\nlabels: {role: worker}\n" + fields}).refusal(); !strings.Contains(text, want) {
			t.Error(text)
		}
	}
}

func TestPatchesThatAreListedOneByOneGetADirectory(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{
		"nodes/other/n.yaml": "serial: S9\nlabels: {role: worker}\n", "a.yaml": maxPods + noProxy, "b.yaml": "cluster: {coreDNS: {disabled: true}}", "c/all/c.yaml": "machine: {env: {A: b}}",
		defaults: "configPatches:\n  - ../../a.yaml\n  - ../../b.yaml\nextraConfigPatches: ['../../c/all/*.yaml']\n",
	})
	if plan := s.migrate(); len(plan.Kept) > 0 || !strings.Contains(s.files()["configs/k8s/migrated/controlplane/a.yaml"], "KubeProxyConfig") {
		t.Errorf("%+v", plan)
	}
}

func TestAClusterWithoutWorkersCanStillGetOne(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/a.yaml": noProxy, "nodes/k8s/w1.yaml": "serial: S3\nlabels: {role: controlplane}\n"})
	s.migrate()
	s.write(files{"nodes/k8s/w2.yaml": "serial: S4\nlabels: {role: worker}\n"})
	if changed := differences(newSite(t, "v1.13", nil).configs()["k8s/w1"], s.configs()["k8s/w2"]); !slices.Equal(changed, []string{"HostnameConfig.hostname"}) {
		t.Errorf("the new worker differs in %q", changed)
	}
}

func TestTheFirstWorkerKeepsTheOldDefaultsIfThePatchesAreListedFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{defaults: "configPatches: [../../c/all/a.yaml]\n", "c/all/a.yaml": maxPods, "nodes/k8s/w1.yaml": "serial: S3\nlabels: {role: controlplane}\n"})
	unmigrated := newSite(t, "v1.13", files{"c/all/a.yaml": maxPods})
	s.migrate()
	s.write(files{"nodes/k8s/w2.yaml": "serial: S4\nlabels: {role: worker}\n"})
	if changed := differences(unmigrated.configs()["k8s/w1"], s.configs()["k8s/w2"]); !slices.Equal(changed, []string{"HostnameConfig.hostname"}) {
		t.Errorf("the new worker differs in %q", changed)
	}
}

func TestAPatchOfAnotherClusterIsNeverChanged(t *testing.T) {
	t.Parallel()
	const other = "serial: S9\nlabels: {role: worker}\nconfigPatches: [../../common/]\n"
	s := newSite(t, "v1.13", files{
		"nodes/other/n.yaml": other, "common/a.yaml": maxPods, "common/b.yaml": "machine: {sysctls: {a: b}}", "configs/k8s/README.md": "",
		defaults: "configPatches: [../../common/a.yaml, ../../common/b.yaml, ../../c/all/, '../../c/{{ .labels.role }}/']\n",
	})
	_, command, _ := strings.Cut(s.refusal(), "\n  ")
	command, _, _ = strings.Cut(command, "\n")
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	s.write(files{defaults: strings.Replace(s.files()[defaults], "common/a", "configs/k8s/a", 1)})
	if plan := s.migrate(); len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], "SysctlConfig") || s.files()["common/a.yaml"] != maxPods {
		t.Errorf("%+v", plan)
	}
}

// replacementIn returns the YAML of a refusal.
func replacementIn(text string) string {
	_, text, _ = strings.Cut(text, ":\n\n")
	text, _, _ = strings.Cut(text, "\nThen run")
	return text
}

func TestWhatCannotBeRewrittenIsMigratedOnceItsReplacementIsPasted(t *testing.T) {
	t.Parallel()
	const secret = "machine: {kubelet: {extraArgs: {a: hunter2}}}"
	outside := filepath.Join(t.TempDir(), "p.yaml")
	for name, tc := range map[string]struct{ reference, file, text string }{
		"command":  {"exec:cat ../../p.txt", "p.txt", secret},
		"outside":  {outside, outside, secret},
		"template": {"../../p.tmpl", "p.tmpl", "machine: {{ if .data.small }}\n  kubelet: {extraArgs: {a: hunter2}}\n{{ end }}\n"},
		"JSON":     {"../../p.json", "p.json", `[{"op": "add", "path": "/machine/kubelet/extraArgs", "value": {"a": "b"}}, {"op": "remove", "path": "/cluster/network/dnsDomain"}]`},
	} {
		s := newSite(t, "v1.11", files{defaults: folders + "extraConfigPatches: ['" + tc.reference + "']\n", "c/all/a.yaml": maxPods})
		if filepath.IsAbs(tc.file) {
			tc.file = must(filepath.Rel(s.dir, tc.file))
		}
		s.write(files{tc.file: tc.text})
		before, text := s.configs(), s.refusal()
		if strings.Contains(text, "hunter2") {
			t.Errorf("%s: %s", name, text)
		}
		if name == "command" { // this process remembers the output
			s.write(files{defaults: strings.Replace(s.files()[defaults], "cat", "cat --", 1)})
		}
		s.write(files{tc.file: strings.Replace(replacementIn(text), patches.Hidden, "{a: hunter2}", 1)})
		if plan := s.migrateFrom(before); slices.Contains(keptOf(plan), "machine.kubelet") {
			t.Errorf("%s: %+v", name, plan.Kept)
		}
	}
}

func TestValidationNamesTheCommandForAPatchInTheWrongForm(t *testing.T) {
	t.Parallel()
	for contract, patch := range map[string]string{"v1.13": head("KubeletConfig") + "config: {maxPods: 200}\n", "v1.14": maxPods} {
		s := newSite(t, contract, files{"c/all/a.yaml": patch})
		if _, _, err := (machineconfig.Source{Inventory: s.path("nodes")}).Render(s.nodes()[0]); err == nil || !strings.Contains(err.Error(), "`provision config migrate --cluster k8s`") {
			t.Errorf("%s: %v", contract, err)
		}
		s.write(files{defaults: folders + "versionContract: v1.13\n"})
		s.migrateFrom(newSite(t, "v1.13", files{"c/all/a.yaml": maxPods}).configs())
	}
}

func TestI9SecretsAreNeitherShownNorCopiedIntoAPlainFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{
		"c/.gitignore": "/all/secret.yaml\n", "c/all/secret.yaml": "cluster: {apiServer: {env: {A: hunter1}}}\nmachine: {baseRuntimeSpecOverrides: {hostname: hunter2}}",
		"c/worker/a.yaml":  "machine: {baseRuntimeSpecOverrides: {process: {cwd: /a}}}",
		"c/all/login.yaml": "machine: {registries: {config: {a: {auth: {username: someone, password: hunter3}}}, mirrors: {b: {endpoints: ['https://c:hunter4@d']}}}}",
	})
	if shown := string(must(json.Marshal(s.migrate()))); strings.Contains(shown, "hunter") || !strings.Contains(shown, "RegistryAuthConfig") {
		t.Error(shown)
	}
	for name, text := range s.files() {
		if (strings.Contains(text, "hunter1") || strings.Contains(text, "hunter2")) && (!machineconfig.GitIgnores(s.path(name)) || must(os.Stat(s.path(name))).Mode().Perm() != 0o600) {
			t.Errorf("%s has a secret, and git or others can read it", name)
		}
	}
}

func TestEncryptedPatchesGetTodaysRecipientsAndKeepTheirComments(t *testing.T) {
	keys, colleague := needs.Sops(t), needs.NewKeys(t)
	s := newSite(t, "v1.13", files{
		".sops.yaml":        "creation_rules: [{age: '" + keys.Recipient + "," + colleague.Recipient + "'}]\n",
		"c/all/a.sops.yaml": "machine:\n  env:\n    # rotated in May\n    A: hunter1\ncluster:\n  apiServer:\n    env: {B: hunter2}\n",
		"c/all/b.sops.yaml": "cluster:\n  inlineManifests:\n    - name: a\n      contents: '{apiVersion: v1, kind: Namespace, metadata: {name: hunter3}}'\n",
	})
	sops := func(key string, args ...string) string {
		command := exec.CommandContext(t.Context(), keys.Program, args...)
		command.Env = append(os.Environ(), "SOPS_AGE_KEY_FILE="+key)
		return string(must(command.Output()))
	}
	leaving := needs.NewKeys(t).Recipient
	both := keys.Recipient + "," + leaving
	sops("", "--encrypt", "--age", both, "--in-place", s.path("c/all/a.sops.yaml"))
	sops("", "--encrypt", "--age", both, "--encrypted-regex", "^contents$", "--in-place", s.path("c/all/b.sops.yaml"))
	if shown := string(must(json.Marshal(s.migrate()))); strings.Contains(shown, "hunter") {
		t.Error(shown)
	}
	for name, want := range map[string]string{"c/all/a.sops.yaml": "# rotated in May", "c/controlplane/a.sops.yaml": "B: hunter2", "c/all/b.sops.yaml": "KubeInlineManifestConfig"} {
		if stored := s.files()[name]; strings.Contains(stored, "hunter") || strings.Contains(stored, leaving) || !strings.Contains(sops(colleague.KeyFile, "--decrypt", s.path(name)), want) {
			t.Errorf("%s:\n%s", name, stored)
		}
	}
}

func TestAFailedWriteLeavesEveryFileAsItWas(t *testing.T) {
	t.Parallel()
	for _, edit := range []files{{"nodes/_defaults.yaml": "# edited\n"}, {"c/worker/new.yaml": "machine: {certSANs: [a]}"}} {
		s := newSite(t, "v1.13", files{"c/all/a.yaml": maxPods, "c/all/b.yaml": noProxy})
		plan := must(s.prepare())
		s.write(edit)
		before := s.files()
		err := plan.Write(t.Context())
		if diff := cmp.Diff(before, s.files()); err == nil || diff != "" || !slices.ContainsFunc(plan.Files, func(f migrate.File) bool { return f.Action == migrate.Remove }) {
			t.Errorf("%v\n%s", err, diff)
		}
	}
}

func TestPatchesThatDependOnEachOtherKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	const untainted = "cluster: {allowSchedulingOnControlPlanes: true}"
	for name, tc := range map[string]struct {
		files files
		stays string
	}{
		"own hostnames": {files: files{
			defaults: folders + "networkFrom: patches\n", "c/all/a.yaml": "machine: {features: {stableHostname: {$patch: delete}}}",
			"c/all/b.yaml.tmpl": "machine:\n  network:\n    hostname: {{ .name }}.example\n",
		}},
		"a list that is set anew": {files: files{
			"c/controlplane/a.yaml": "cluster: {apiServer: {admissionControl: {$patch: delete}}}",
			"c/controlplane/b.yaml": "cluster: {apiServer: {admissionControl: [{name: PodSecurity, configuration: {kind: PodSecurityConfiguration}}]}}",
		}},
		"names after addresses": {files: files{defaults: folders + "networkFrom: patches\n", "c/all/a.yaml": "machine: {features: {stableHostname: false}}"}},
		"half migrated":         {files: files{"c/worker/a.yaml": head("SysctlConfig") + "params: {a: b}\n", "c/worker/b.yaml": "machine: {sysctls: {a: c}}"}},
		"said twice":            {files{"c/all/a.yaml": untainted, "c/controlplane/a.yaml": untainted}, ""},
		"custom CNI":            {files{"c/all/a.yaml": "cluster: {network: {cni: {name: custom, urls: ['https://a.example/b.yaml']}}}"}, ""},
		"no discovery":          {files: files{"c/all/a.yaml": "cluster: {discovery: {enabled: false}}\nmachine: {features: {kubePrism: {enabled: false}}}"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan := newSite(t, "v1.9", tc.files).migrate()
			if stays := slices.DeleteFunc(keptOf(plan), func(section string) bool { return section == "machine.install" }); strings.Join(stays, " ") != tc.stays {
				t.Errorf("%+v stays, want %q", plan.Kept, tc.stays)
			}
		})
	}
}
