package allowlist

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
)

// harmless are the fields that name no program, Job, variable or file. A new field belongs here or
// into the table fields.
var harmless = strings.Fields(`
	arch boardSerial bootTimeout cluster data install installDisk kernelArgs kubernetesVersion labels localBoot mac macs
	clusterEndpoint networkFrom nodeID versionContract legacySections schematicID secureBoot serial talosVersion uuid
	addresses installDiskModel
	bond.members bond.mode dns0 dns1 gateway interface ip mtu netmask ntp vip vlan
	bmc.boot bmc.bootMode bmc.fingerprint bmc.insecure bmc.legacyTLS bmc.system bmc.username
	bmc.basicAuth bmc.ipmiPrivilege bmc.neverOff bmc.timeout
	power.driver power.parameters
	schematic.owner schematic.overlay.image schematic.overlay.name schematic.overlay.options
	schematic.customization.bootloader schematic.customization.diskImage.sectorSize
	schematic.customization.embeddedMachineConfiguration schematic.customization.extraKernelArgs
	schematic.customization.meta.key schematic.customization.meta.value
	schematic.customization.secureboot.enrollKeys schematic.customization.secureboot.includeWellKnownCertificates
	schematic.customization.systemExtensions.officialExtensions
	bootstrap.name bootstrap.namespace bootstrap.fieldManager bootstrap.timeout
	upgrade.windows.cron upgrade.windows.duration upgrade.windows.timeZone
	upgrade.acceptFailingControllers upgrade.bmcRescue upgrade.canary upgrade.evictBarePods upgrade.exclude upgrade.manifests upgrade.maxUnavailable
	upgrade.powercycle upgrade.singleNode
	upgrade.checks.name upgrade.checks.timeout
	upgrade.checks.object.apiVersion upgrade.checks.object.expression upgrade.checks.object.kind
	upgrade.checks.object.name upgrade.checks.object.namespace upgrade.checks.object.selector
	upgrade.checks.prometheus.alert upgrade.checks.prometheus.query
	upgrade.hooks.around upgrade.hooks.name upgrade.hooks.timeout
`)

type schema struct {
	Properties map[string]schema `json:"properties"`
	Items      *schema           `json:"items"`
}

// leaves returns the paths of the fields that have a value of their own.
func (s schema) leaves(path string) (paths []string) {
	switch {
	case s.Items != nil:
		return s.Items.leaves(path)
	case len(s.Properties) == 0:
		return []string{path}
	}
	for key, below := range s.Properties {
		paths = append(paths, below.leaves(strings.TrimPrefix(path+"."+key, "."))...)
	}
	return paths
}

func TestEveryFieldOfTheInventoryIsCoveredOrKnownToBeHarmless(t *testing.T) {
	t.Parallel()
	text, err := inventory.Schema()
	if err != nil {
		t.Fatal(err)
	}
	var root schema
	if err := json.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	judged := slices.Clone(harmless)
	judged = append(judged, "extraConfigPatches") // it counts as configPatches
	for _, f := range fields {
		if f.kind != key && !strings.HasSuffix(f.path, ".exec") { // these are forms of other fields
			judged = append(judged, f.path)
		}
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(root.leaves(""))), slices.Sorted(slices.Values(judged))); diff != "" {
		t.Errorf("a field that names a program, a Job, a variable or a file belongs into fields, any other into harmless (-inventory +judged):\n%s", diff)
	}
}

// defaults returns an inventory file in which a field has a value.
func defaults(field, value string) string {
	if named, isCommand := strings.CutSuffix(field, ".exec"); isCommand {
		field, value = named, "exec:"+value
	}
	key := field[strings.LastIndex(field, ".")+1:]
	if value = "'" + value + "'"; key == "program" || key == "dataFiles" || strings.HasSuffix(key, "onfigPatches") {
		value = "[" + strings.ReplaceAll(value, ",", "','") + "]"
	}
	entry := key + ": " + value
	switch parts := strings.Split(field, "."); {
	case len(parts) == 1:
		return entry
	case parts[0] == "bootstrap":
		return "bootstrap: [{name: a, " + entry + "}]"
	case parts[0] == "bmc":
		return "bmc: {" + entry + "}"
	case parts[1] == "hooks":
		return "upgrade: {hooks: [{name: a, around: node, " + parts[2] + ": {" + entry + "}}]}"
	case parts[2] == "prometheus":
		return "upgrade: {checks: [{name: a, prometheus: {url: 'http://prometheus.test', alert: A, " + entry + "}}]}"
	}
	return "upgrade: {checks: [{name: a, " + entry + "}]}"
}

// refusals judges two nodes in /repository/nodes/prod that share the value of a field.
func refusals(t *testing.T, a Allowed, field, value string) inventory.Findings {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "prod"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"_defaults": "labels: {dir: ../../..}\n" + defaults(field, value) + wholeConfig(field), "n1": "serial: A1", "n2": "serial: A2"} {
		if err := os.WriteFile(filepath.Join(dir, "prod", name+".yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tree, findings, err := inventory.Load(dir)
	if err != nil || findings.HasErrors() {
		t.Fatalf("%s: %v\n%s", field, err, findings)
	}
	return a.Refusals(Remedy{}, "/repository", "/repository/nodes", tree.Nodes)
}

func TestEachFieldNeedsAPermissionOfItsOwn(t *testing.T) {
	t.Parallel()
	for _, f := range fields {
		if f.kind == key || f.kind.destination {
			continue // they have tests of their own
		}
		value := "SECRET"
		if f.kind.path {
			value = "/host/secret"
		}
		others := Allowed{}
		for _, other := range fields {
			others[other.path] = []string{anything}
		}
		others[f.path] = []string{value + "2"}
		found := refusals(t, others, f.path, value)
		if len(found) != 1 || found[0].Field != f.path || found[0].File != "prod/_defaults.yaml" || found[0].Line != 2 || !found.HasErrors() {
			t.Errorf("%s: found %v, want one error at its place", f.path, found)
		}
		for _, entry := range []string{value, anything} {
			if found := refusals(t, Allowed{f.path: {entry}}, f.path, value); len(found) > 0 {
				t.Errorf("%s: %s is allowed, and yet: %v", f.path, entry, found)
			}
		}
	}
}

func TestAValueIsJudgedByWhatItLeadsTo(t *testing.T) {
	t.Parallel()
	const token, jobFile, hook = "upgrade.checks.prometheus.tokenFile", "upgrade.hooks.before.jobFile", "upgrade.hooks.after.program"
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		field, value, allowed string
		refused               bool
	}{
		{"machineConfig", "../../configs/{{ .name }}.yaml", "", false},
		{"machineConfig", "../../../{{ .name }}.yaml", "", true},
		{"machineConfig", "{{ .labels.dir }}/secret", "", true},
		{"machineConfig", `{{ if eq .name "n2" }}/host/{{ end }}secret`, "", true},
		{"machineConfig", "/host/configs/{{ .name }}.yaml", "/host/configs/", false},
		{"machineConfig", "/host/configs/../secret", "/host/configs", true},
		{"machineConfig", "/host/configs-old/a.yaml", "/host/configs", true},
		{"machineConfig", "{{ .labels.unknown }}", anything, true},
		{"configPatches", "../../a.yaml,../../../repository-2/a.yaml", "", true},
		{"extraConfigPatches", "../../../all/", "", true},
		{"talosconfig", "../../configs/talosconfig", "", false},
		{"secretsBundle.exec", `op read "op://a b/{{ .cluster }}"`, "op read", true},
		{"secretsBundle.exec", "op read op://a/{{ .cluster }}", "op read op://a/prod", false},
		{"bootstrap.manifests", "../../manifests/", "", false},
		{"bootstrap.manifests", "../../../manifests/", "", true},
		{"bootstrap.manifests.exec", "helm template cni ../../charts/cni --namespace kube-system", "", true},
		{"bootstrap.manifests.exec", "helm template cni ../../charts/cni --namespace kube-system", "helm template cni ../../charts/cni --namespace kube-system", false},
		{"bootstrap.program", "flux,install", "flux install", false},
		{"bootstrap.program", "./bootstrap.sh", "./bootstrap.sh", true},
		{"bootstrap.program", "helmfile,apply", "helmfile apply", true}, // the commit's helmfile.yaml can have hooks
		{"bootstrap.program", "helmfile,-f,/host/helmfile.yaml,apply", "helmfile -f /host/helmfile.yaml apply", false},
		{token, "../../token", "", false},
		{token, "../../../token", "", true},
		{token, "/host/tokens/link/../a", "/host/tokens", true},
		{"bmc.passwordFile", "bmc-password", "", true}, // it is read from the working directory
		{"bmc.passwordFile", "./bmc-password", filepath.Join(here, "bmc-password"), false},
		{jobFile, "../../jobs/a.yaml", "", true},
		{jobFile, "/host/jobs/a.yaml", "/host/jobs", false},
		{hook, "ceph,osd,unset,noout", "ceph osd unset noout", false},
		{hook, "ceph,osd,unset,noout,more", "ceph osd unset noout", true},
		{hook, "ceph,osd unset,noout", "ceph osd unset noout", true},
	} {
		found := refusals(t, Allowed{tt.field: slices.DeleteFunc([]string{tt.allowed}, func(s string) bool { return s == "" })}, tt.field, tt.value)
		if found.HasErrors() != tt.refused {
			t.Errorf("%s: %s with %q allowed: found %v, want it refused: %t", tt.field, tt.value, tt.allowed, found, tt.refused)
		}
	}
}

func TestASecretOnlyGoesToAListedDestination(t *testing.T) {
	t.Parallel()
	const url = "upgrade.checks.prometheus.url"
	for _, tt := range []struct {
		field, value, allowed string
		refused               bool
	}{
		{"bmc.address", "10.90.0.7", "", false},
		{"bmc.address", "10.9.0.7", "10.8.0.0/24 10.9.0.0/24", false},
		{"bmc.address", "10.90.0.7", "10.9.0.0/24", true},
		{"bmc.address", "ipmi://10.9.0.7:6230", "10.9.0.7", false},
		{"bmc.address", "https://[fd00:0::7]:8443", "fd00::/64", false},
		{"bmc.address", "BMC-1.example.com", "bmc-1.example.com", false},
		{"bmc.address", "10.9.0.7.example.com", "10.9.0.0/24", true},
		{url, "https://prometheus.test", "", false},
		{url, "https://prometheus.test", "https://prometheus.test", false},
		{url, "http://prometheus.test", "https://prometheus.test", true},
		{url, "https://prometheus.test.example.com", "https://prometheus.test", true},
	} {
		nodes := []inventory.Node{{BMC: inventory.BMC{Address: tt.value}}}
		if tt.field == url {
			nodes = []inventory.Node{{Upgrade: &maintenance.Policy{Checks: []maintenance.Check{{Prometheus: maintenance.Prometheus{URL: maintenance.Address(tt.value)}}}}}}
		}
		a := Allowed{tt.field: strings.Fields(tt.allowed)}
		if err := a.Check(); err != nil {
			t.Error(err)
		}
		if unverified, verified := a.Refusals(Remedy{}, "/repository", "/repository/nodes", nodes), a.misdirected(Remedy{}, nodes); unverified.HasErrors() != tt.refused || verified.HasErrors() != tt.refused {
			t.Errorf("%s: %s with %q allowed: found %v and %v, want it refused: %t", tt.field, tt.value, tt.allowed, unverified, verified, tt.refused)
		}
	}
	for _, entry := range []string{"https://10.9.0.7", "10.9.0.7:443", "10.9.0.0/33"} {
		if err := (Allowed{"bmc.address": {entry}}).Check(); err == nil {
			t.Errorf("%s can match no host, and is accepted", entry)
		}
	}
}

func TestI9AnAllowedServerIsAURLThatACheckCanHave(t *testing.T) {
	t.Parallel()
	for entry, valid := range map[string]bool{
		"*": true, "https://prometheus.test:9090/prefix": true,
		"prometheus.test": false, "prometheus.test:9090": false, "10.9.0.0/24": false, "": false, "https://prometheus.test https://other.test": false,
		"https://mei:hunter2@prometheus.test": false, "mei:hunter2@prometheus.test": false,
	} {
		err := Allowed{"upgrade.checks.prometheus.url": {entry}}.Check()
		if (err == nil) != valid || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: error %v, want it valid: %t", entry, err, valid)
		}
	}
}

func TestARefusalDoesNotShowTheArgumentsOfAProgram(t *testing.T) {
	t.Parallel()
	if found := refusals(t, nil, "bmc.passwordCommand", "vault --token hunter2"); len(found) != 1 || strings.Contains(found.String(), "hunter2") {
		t.Errorf("found %v", found)
	}
}

func TestI9ARefusalShowsTheLineOfABootstrapStepWithoutItsSecrets(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"helm template cni chart --version 1.2.3 --include-crds":           "helm template cni chart --version 1.2.3 --include-crds",
		"helm template --set a.b=hunter2 --set=c=hunter2 --kube-version=1": "helm template --set a.b=[hidden] --set=[hidden] --kube-version=1",
		"flux bootstrap --token hunter2== --password=hunter2 -u a:hunter2": "flux bootstrap --token [hidden] --password=[hidden] -u [hidden]",
		"curl https://a:hunter2@b.test https://b.test/c?sig=hunter2":       "curl [hidden] [hidden]",
	} {
		if got := (field{path: "bootstrap.program", kind: program}).shown(command(strings.Fields(line))[0]); got != want {
			t.Errorf("%s is shown as %s", line, got)
		}
	}
}

// wholeConfig keeps a secrets bundle from needing the other values of a generated config.
func wholeConfig(field string) string {
	if strings.HasPrefix(field, "secretsBundle") {
		return "\nmachineConfig: a.yaml"
	}
	return ""
}

func TestAFileOfSopsNeedsAPermissionWhereverItIsNamed(t *testing.T) {
	t.Parallel()
	repository := t.TempDir()
	for name, text := range map[string]string{
		"nodes/prod/n1.yaml": "extraConfigPatches: [../../all/]", "all/10.yaml": "machine: {}", "all/20.yaml": "a: ENC[AES256_GCM,data:]\nsops: {}",
	} {
		file := filepath.Join(repository, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	folder := filepath.Join(repository, "nodes")
	tree, _, err := inventory.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	if found := (Allowed{}).Refusals(Remedy{}, repository, folder, tree.Nodes); len(found) != 1 || found[0].Field != "sops" || found[0].File != "prod/n1.yaml" {
		t.Errorf("without a permission: %v", found)
	}
	if found := (Allowed{"sops": {anything}}).Refusals(Remedy{}, repository, folder, tree.Nodes); len(found) > 0 {
		t.Errorf("with a permission: %v", found)
	}
}
