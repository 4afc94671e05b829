package compare_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// changesTo returns the changes of a node that runs one config and is to get another. It knows nothing of where the first came from.
func changesTo(t *testing.T, running, wanted machineconfig.Config) []compare.Change {
	t.Helper()
	parsed, err := machineconfig.Parse(running.Data())
	if err != nil {
		t.Fatal(err)
	}
	return new(compare.Differ).Changes(configtest.Compare(t, parsed, wanted))
}

func textOfChanges(changes []compare.Change) string {
	var text strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&text, "%s %v\n%s\n", c.Key, c.SetBy, strings.Join(c.Diff, "\n"))
	}
	return text.String()
}

func TestADiffHasTheValuesOfPlainPatchesAndTheirFiles(t *testing.T) {
	t.Parallel()
	files := func(entries ...string) string { return "machine: {files: [" + strings.Join(entries, ", ") + "]}" }
	link := document + "LinkConfig\nname: eno1\n"
	for name, tt := range map[string]struct{ before, after, private, want string }{
		"a sysctl": {configtest.Sysctl("vm.a", "128"), "# why\nmachine:\n  sysctls:\n    vm.a: '1024' # a comment\n", "",
			"machine.sysctls.vm.a changed [p/a.yaml:4]\n-vm.a: \"128\"\n+vm.a: \"1024\"\n"},
		"a label that is gone": {"machine: {nodeLabels: {zone: north}}", "", "", "machine.nodeLabels.zone removed []\n-zone: north\n"},
		"a deleted default": {"", "machine:\n  features:\n    kubePrism:\n      port: {$patch: delete}\n", "",
			"machine.features.kubePrism.port removed [p/a.yaml:4]\n-port: 7445\n"},
		"a new document": {"", "---\n" + link + "mtu: 9000", "", "LinkConfig[eno1] added [p/a.yaml:2]\n+mtu: 9000\n" +
			"DHCPv4Config[other NICs] removed []\n-clientIdentifier: mac\n-ignoreHostname: false\n-ignoreRoutes: false\n-routeMetric: 1024\n"},
		"addresses": {link + "addresses: [{address: 10.0.0.5/24}, {address: 203.0.113.5/24}]", link + "addresses: [{address: 10.0.0.6/24}]", "",
			"LinkConfig[eno1].addresses changed [p/a.yaml:4]\n addresses:\n-  - address: 10.0.0.5/24\n-  - address: (hidden)\n+  - address: 10.0.0.6/24\n"},
		"a line of a file": {
			files(configtest.FileWith("/var/a", "x"), configtest.FileWith("/var/b", "1\n2\n3\n4\nold\nolder\n6\n7\n8\n")), files(configtest.FileWith("/var/a", "x"), configtest.FileWith("/var/b", "1\n2\n3\n4\nnew\n6\n7\n8\n")), "",
			"machine.files changed [p/a.yaml:1]\n files:\n …\n   - path: /var/b\n     content: |\n …\n       3\n       4\n-      (hidden)\n+      new\n       6\n       7\n",
		},
		"a plain entry beside a secret one": {"", files(configtest.FileWith("/var/a", "open")), files(configtest.FileWith("/var/b", "one\ntwo\n")),
			"machine.files added [p/a.yaml:1 p/private.yaml]\n+files:\n+  - path: /var/a\n+    content: open\n+    op: create\n+    permissions: 0o644\n" +
				"+  - path: (hidden)\n+    content: (hidden)\n+    op: create\n+    permissions: 0o644\n"},
		"a number that has become secret": {link + "mtu: 1500", link, link + "mtu: 9000", "LinkConfig[…].mtu changed [p/private.yaml]\n-mtu: (hidden)\n+mtu: (hidden)\n"},
		"a JSON patch":                    {"", "- op: add\n  path: /machine/env\n  value: {A: b}", "", "machine.env.A added [p/a.yaml:3]\n+A: b\n"},
	} {
		contract := "v1.11"
		if strings.Contains(tt.after, "kind") {
			contract = "v1.14"
		}
		after := map[string]string{"p/a.yaml": tt.after}
		if tt.private != "" {
			after["p/private.yaml"] = tt.private
		}
		got := changesTo(t, configtest.WithPatches(t, contract, map[string]string{"p/a.yaml": tt.before}).Read(t), configtest.WithPatches(t, contract, after).Read(t))
		if diff := cmp.Diff(tt.want, textOfChanges(got)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestADiffHasTheValuesOfTheInventory(t *testing.T) {
	t.Parallel()
	withMTU := func(mtu string) machineconfig.Config {
		return configtest.Patched(t, "v1.14", "", "ip: 10.20.0.11/24\ninterface: eno1\nmtu: "+mtu+"\n")
	}
	got := changesTo(t, withMTU("1500"), withMTU("9000"))
	if len(got) != 1 || !cmp.Equal(got[0].Diff, []string{"-mtu: 1500", "+mtu: 9000"}) || !strings.Contains(fmt.Sprint(got[0].SetBy), "inventory") {
		t.Errorf("%s", textOfChanges(got))
	}
}

func TestAPatchThatGitIncludesAgainIsPublic(t *testing.T) {
	t.Parallel()
	for _, ignore := range []string{"*\n!*/\n!*.yaml\n", "/p/*\n!/p/a.yaml\n", "a.yaml\n!p/**\n"} {
		wanted := configtest.WithPatches(t, "v1.13", map[string]string{".gitignore": ignore, "p/a.yaml": configtest.Sysctl("a", "1")}).Read(t)
		configtest.Contains(t, textOfChanges(changesTo(t, configtest.WithPatches(t, "v1.13", nil).Read(t), wanted)), `+a: "1"`)
	}
}

func TestI9AFieldThatTopfMarksIsHiddenWithItsOldValue(t *testing.T) {
	t.Parallel()

	withValue := func(value string) machineconfig.Config {
		return configtest.WithPatches(t, "v1.13", map[string]string{"p/a.yaml": "machine:\n  sysctls:\n    a: " + value + " # topf:redact a reason\n"}).Read(t)
	}

	changes := changesTo(t, withValue("hunter2"), withValue("hunter3"))
	if text := textOfChanges(changes); len(changes) != 1 || strings.Contains(text, "hunter") {
		t.Errorf("the diff is:\n%s", text)
	}
}

func TestNodesWithTheSameChangeShareItsLinesUnlessItIsSecretForOne(t *testing.T) {
	t.Parallel()
	var differ compare.Differ
	running := configtest.WithPatches(t, "v1.13", nil).Read(t)
	linesWith := func(file string) []string {
		return differ.Changes(configtest.Compare(t, running, configtest.WithPatches(t, "v1.13", map[string]string{file: configtest.Sysctl("a", "1")}).Read(t)))[0].Diff
	}
	first, second, private := linesWith("p/a.yaml"), linesWith("p/b.yaml"), linesWith("p/private.yaml")
	if &first[0] != &second[0] || first[0] != `+a: "1"` || private[0] != "+…: (hidden)" {
		t.Errorf("%q, %q and %q", first, second, private)
	}
}

// hidingPlaces are patches with room for a value. Those that are tunable show an old value of unknown origin.
var hidingPlaces = []struct {
	patch   string
	tunable bool
}{
	{"machine: {sysctls: {a.b: VALUE}}", true},
	{"machine: {nodeLabels: {a: VALUE}}", true},
	{"machine: {nodeAnnotations: {hook: 'https://example.net/VALUE'}}", false},
	{"machine: {env: {A: VALUE}}", false},
	{"machine: {files: [{path: /var/VALUE, op: create, content: \"[a]\\nb = VALUE\\n\"}]}", false},
	{"machine: {kubelet: {extraArgs: {a: VALUE}}}", false},
	{"machine: {udev: {rules: [RUN=VALUE]}}", false},
	{"machine: {registries: {mirrors: {docker.io: {endpoints: ['https://example.net/VALUE']}}}}", false},
	{"machine: {pods: [{spec: {VALUE: 1, b: [VALUE]}}]}", false},
	{"cluster: {inlineManifests: [{name: VALUE, contents: \"kind: Secret\\ndata: VALUE\\n\"}]}", false},
	{"cluster: {extraManifests: ['https://example.net/a?VALUE']}", false},
	{document + "ExtensionServiceConfig\nname: a\nenvironment: [A=VALUE]", false},
	{document + "KmsgLogConfig\nname: a\nurl: tcp://VALUE:514", false},
}

func showsNone(t *testing.T, changes []compare.Change, planted string) {
	t.Helper()
	text, err := json.Marshal(changes)
	if err != nil || len(changes) == 0 || strings.Contains(string(text), planted) {
		t.Errorf("nothing differs, or %s is shown: %v\n%s", planted, err, textOfChanges(changes))
	}
}

// plantedEverywhere has a secret in each hiding place, and as the name of a key and of a document.
func plantedEverywhere(secret string) map[string]string {
	files := map[string]string{
		"key.yaml":  "machine: {registries: {config: {" + secret + ".example: {auth: {username: me}}}}}",
		"name.yaml": document + "StaticHostConfig\nname: " + secret + "\nhostnames: [a]",
	}
	for i, h := range hidingPlaces {
		files[fmt.Sprintf("%02d.yaml", i)] = strings.ReplaceAll(h.patch, "VALUE", secret)
	}
	return files
}

func showsNothingFrom(t *testing.T, way string, keys needs.Keys) {
	t.Helper()
	empty, old := configtest.WithPatches(t, "v1.13", nil).Read(t), plantedEverywhere("planted1")
	running, wanted := configtest.SiteFrom(t, way, keys, old).Read(t), configtest.SiteFrom(t, way, keys, plantedEverywhere("planted2")).Read(t)
	showsNone(t, changesTo(t, empty, wanted), "planted")
	rotated := changesTo(t, running, wanted)
	for i, c := range rotated {
		if c.Change == "removed" { // the path of a key that is gone must name it
			rotated[i].Path = ""
		}
	}
	showsNone(t, rotated, "planted")
}

func TestI9ADiffHasNothingFromASecretSource(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"ignored", "ignored folder", "included folder", "excluded", "filtered", "command", "absolute", "link"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			showsNothingFrom(t, way, needs.Keys{})
		})
	}
}

func TestI9AnInventoryThatGitIgnoresAsAWholeShowsOnlyKeys(t *testing.T) {
	t.Parallel()
	wanted := configtest.WithPatches(t, "v1.13", map[string]string{".gitignore": "*\n", "p/a.yaml": configtest.Sysctl("a", "1")}).Read(t)
	configtest.Contains(t, textOfChanges(changesTo(t, configtest.WithPatches(t, "v1.13", nil).Read(t), wanted)), "machine.sysctls.a added", "+a: (hidden)")
}

func TestI9ADiffHasNothingFromSops(t *testing.T) { showsNothingFrom(t, "sops", needs.Sops(t)) }

func TestI9ADiffHasNoSecretThatAPlainPatchRepeats(t *testing.T) {
	t.Parallel()
	private := "machine: {env: {B: planted1}}"
	running := configtest.WithPatches(t, "v1.11", map[string]string{"p/private.yaml": private}).Read(t)
	copies := plantedEverywhere("planted1")
	copies["copy.json"] = `[{"op": "copy", "from": "/machine/env", "path": "/machine/sysctls"}]`
	copies["label.yaml.tmpl"] = "machine: {nodeLabels: {a: 'x{{ \"planted\" }}1y'}}"
	for name, text := range copies {
		showsNone(t, changesTo(t, running, configtest.WithPatches(t, "v1.11", map[string]string{"p/private.yaml": private, "p/z" + name: text}).Read(t)), "planted")
	}
}

func TestI9ADiffHasNoFieldThatTalosRedacts(t *testing.T) {
	t.Parallel()
	for _, patch := range []string{
		"machine: {registries: {config: {a.example: {auth: {username: me, password: planted}}}}, nodeLabels: {a: planted}}",
		"machine: {network: {interfaces: [{interface: wg0, wireguard: {privateKey: planted}}]}}",
		document + "RegistryAuthConfig\nname: a.example\nidentityToken: planted",
		document + "SideroLinkConfig\napiUrl: https://a.example/?jointoken=planted",
		"machine: {env: {https_proxy: 'http://me:planted@proxy.example:3128'}}", // Talos would not redact this one
	} {
		without, with := configtest.Patched(t, "v1.13", "", ""), configtest.Patched(t, "v1.13", patch, "")
		showsNone(t, append(changesTo(t, without, with), changesTo(t, with, without)...), "planted")
	}
}

func TestI9ADiffHasNothingFromABundle(t *testing.T) {
	t.Parallel()
	secrets, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	bare, _ := machineconfig.Parse([]byte("version: v1alpha1\nmachine: {type: controlplane}\n"))
	for _, contract := range []string{"v1.11", "v1.14"} {
		c := configtest.Patched(t, contract, "", "")
		text := textOfChanges(append(changesTo(t, bare, c), changesTo(t, c, bare)...))
		configtest.Contains(t, text, "https://10.20.0.10:6443")
		for _, m := range regexp.MustCompile(`(?m): (\S+)$`).FindAllStringSubmatch(secrets, -1) {
			decoded, _ := base64.StdEncoding.DecodeString(m[1])
			for _, piece := range append(strings.Split(string(decoded), "\n"), m[1]) {
				if len(piece) >= 16 && strings.Contains(text, piece) {
					t.Errorf("%s shows %s:\n%s", contract, piece, text)
				}
			}
		}
	}
}

func TestI9AWholeConfigShowsOnlyWhatIsHarmless(t *testing.T) {
	t.Parallel()
	wholeWith := func(n string) machineconfig.Config {
		text := configtest.Whole("type: worker, sysctls: {a: '"+n+"'}, env: {A: planted"+n+"}") + "---\n" + document + "FutureConfig\nmtu: 100" + n + "\n"
		return configtest.NewSite(t, map[string]string{"c.yaml": text, "nodes/k8s/n1.yaml": "machineConfig: ../../c.yaml\n"}).Read(t)
	}
	want := "machine.env.A changed [c.yaml]\n-A: (hidden)\n+A: (hidden)\nmachine.sysctls.a changed [c.yaml]\n-a: \"1\"\n+a: \"2\"\n" +
		"FutureConfig.mtu changed [c.yaml]\n-mtu: (hidden)\n+mtu: (hidden)\n"
	if diff := cmp.Diff(want, textOfChanges(changesTo(t, wholeWith("1"), wholeWith("2")))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Each place is empty, plain or secret before and after an edit, so secrets are added, rotated, deleted and made public.
func TestI9ARandomEditShowsEveryNewPlainValueAndNoSecret(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // it must repeat
		before, after := map[string]string{}, map[string]string{}
		var secret, open []string
		for i, h := range hidingPlaces {
			plant := func(files map[string]string, name string) string {
				value := fmt.Sprintf("v%08x", random.Uint32())
				files[fmt.Sprintf("p/%s%02d.yaml", name, i)] = strings.ReplaceAll(h.patch, "VALUE", value)
				return value
			}
			was, is := random.IntN(3), random.IntN(3)
			if was > 0 {
				if old := plant(before, "private"); !h.tunable || is == 2 {
					secret = append(secret, old)
				}
			}
			switch is {
			case 1:
				open = append(open, plant(after, "a"))
			case 2:
				secret = append(secret, plant(after, "private"))
			}
		}
		changes := changesTo(t, configtest.WithPatches(t, "v1.13", before).Read(t), configtest.WithPatches(t, "v1.13", after).Read(t))
		for _, value := range secret {
			showsNone(t, changes, value)
		}
		if configtest.Contains(t, textOfChanges(changes), open...); t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}
