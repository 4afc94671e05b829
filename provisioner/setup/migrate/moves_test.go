package migrate_test

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"

	"github.com/talos-provision/provision/provisioner/setup/migrate"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

const criPart = "machine:\n  files:\n    - op: create\n      path: /etc/cri/conf.d/20-customization.part\n      content: |\n        [a]\n"

func TestEachFileWithADocumentMovesAndTheRestartsAreNamed(t *testing.T) {
	t.Parallel()
	const own = "    - {op: create, path: /var/a, content: b}\n"
	s := newSite(t, "v1.13", files{"c/all/a.yaml": criPart + own + "    - op: overwrite\n      path: /etc/nfsmount.conf\n      permissions: 0o640\n      content: |\n        hard=True\n"})
	plan := s.migrate("machine.files", "EtcFileConfig[nfsmount.conf]")
	want := "machine:\n  files:\n" + own + "---\n" + head("CRICustomizationConfig") + "name: custom\ncontent: |\n  [a]\n---\n" +
		head("EtcFileConfig") + "name: nfsmount.conf\nmode: 0o640\ncontents: |\n  hard=True\n"
	if got := s.files()["c/all/a.yaml"]; got != want || !slices.Equal(keptOf(plan), []string{"machine.files"}) {
		t.Errorf("%+v stays:\n%s", plan.Kept, got)
	}
	for _, setting := range []string{"CRICustomizationConfig.(fragment names)", "EtcFileConfig.(mount point)"} {
		if !slices.Contains(plan.Inherent, setting) {
			t.Errorf("%q lacks %s", plan.Inherent, setting)
		}
	}
}

func TestOnlyTheSectionWithAnObstacleStays(t *testing.T) {
	t.Parallel()
	const (
		subnets = maxPods + "  nodeLabels: {a: b}\ncluster:\n  network: {podSubnets: ['fd00:42::/96'], serviceSubnets: ['fd00:43::/112']}\n"
		mask    = "  controllerManager:\n    extraArgs:\n      node-cidr-mask-size-ipv6: \"112\"\n"
	)
	for name, tc := range map[string]struct {
		files files
		stays string
	}{
		"a subnet that is too small":     {files{"c/all/a.yaml": subnets}, "cluster.network"},
		"a mask size for all nodes":      {files: files{"c/all/a.yaml": subnets + mask}},
		"a mask size for control planes": {files: files{"c/all/a.yaml": subnets, "c/controlplane/a.yaml": "cluster:\n" + mask}},
		"a deleted audit policy":         {files: files{"c/controlplane/a.yaml": "# noisy\ncluster: {apiServer: {auditPolicy: {$patch: delete}}}"}},
		"a flag that kube-proxy ignores": {files{"c/all/a.yaml": maxPods + "cluster: {proxy: {extraArgs: {oom-score-adj: '1'}}}"}, "cluster.proxy"},
		"a flag that Talos rejects":      {files{"c/all/a.yaml": maxPods + "cluster: {apiServer: {extraArgs: {authorization-mode: RBAC}}}"}, "cluster.apiServer"},
		"name servers from one action":   {files{defaults: folders + "dns0: 10.0.0.1\n", "c/all/a.yaml.tmpl": "machine:\n  network:\n    nameservers: {{ toJson (list \"10.0.0.2\") }}\n"}, "machine.network.nameservers"},
		"a file for some of each role": {files{
			defaults:    "labels: {hw: a}\nconfigPatches: ['../../c/all/', '../../c/{{ .labels.role }}/', '../../hw/{{ .labels.hw }}.yaml']\n",
			"hw/a.yaml": noProxy, "hw/b.yaml": maxPods,
		}, "cluster.proxy"},
		"a mirror that is no URL": {files{"c/all/a.yaml": maxPods + "  registries: {mirrors: {a.example: {endpoints: ['10.0.0.1:5000']}}}"}, "machine.registries.mirrors"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if plan := newSite(t, "v1.13", tc.files).migrate(); strings.Join(keptOf(plan), " ") != tc.stays {
				t.Errorf("%+v stays, want %q", plan.Kept, tc.stays)
			}
		})
	}
}

func TestAnonymousAccessMovesIntoTheAuthenticationFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{"c/all/a.yaml": "cluster: {apiServer: {extraArgs: {anonymous-auth: 'true'}}}"})
	s.migrate("KubeAPIServerConfig.extraArgs.anonymous-auth")
	if got := s.files()["c/controlplane/a.yaml"]; got != head("KubeAuthenticationConfig")+"configuration:\n  anonymous:\n    enabled: true\n" {
		t.Error(got)
	}
}

func TestAMigratedDiskSelectorMatchesOnlyTheOldDisk(t *testing.T) {
	t.Parallel()
	disks := []*blockpb.DiskSpec{
		{DevPath: "/dev/sda", Model: "DATA", Serial: "D1", Transport: "sata", Size: 4e12},
		{DevPath: "/dev/sdb", Model: "SYS 1", Serial: "S3", Transport: "sata", Size: 2e11, Symlinks: []string{"/dev/disk/by-id/w1"}},
	}
	for name, layers := range map[string][2]string{
		"a selector after a disk":   {"disk: /dev/sda", "diskSelector: {model: 'SYS*'}"},
		"a disk after a selector":   {"diskSelector: {size: '< 1TB'}", "disk: /dev/sda"},
		"two halves of a selector":  {"diskSelector: {model: 'SYS*'}", "diskSelector: {type: ssd}"},
		"an image after a selector": {"diskSelector:\n      serial: {{ .serial | quote }}", "image: r.example/installer:v1.14.1"},
		"either in a template":      {"{{- if .data.small }}\n    disk: /dev/sdb\n    {{- else }}\n    diskSelector: {serial: '{{ .serial }}'}\n    {{- end }}", "bootloader: true"},
		"a symlink":                 {"disk: /dev/disk/by-id/w1", "wipe: false"},
		"a symlink from a template": {`disk: {{ print "/dev/disk/by-id/" .name }}`, "bootloader: true"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const install = "machine:\n  install:\n    "
			s := newSite(t, "v1.13", files{defaults: folders + "installDisk: null\n", "c/all/a.yaml.tmpl": install + layers[0], "c/node/w1/a.yaml": install + layers[1]})
			if plan := s.migrate(); len(plan.Kept) > 0 {
				t.Fatalf("%+v stays", plan.Kept)
			}
			document := providerOf(s.configs()["k8s/w1"]).UnattendedInstallConfig()
			for i, disk := range disks {
				matches := must(document.VolumeSelector().EvalBool(celenv.DiskLocator(), map[string]any{"disk": disk, "system_disk": false}))
				if matches != (i == 1) || document.VolumeWipe() {
					t.Errorf("%s matches %s: %t, and wipes: %t", document.VolumeSelector(), disk.GetDevPath(), matches, document.VolumeWipe())
				}
			}
		})
	}
}

func TestAnInstallDiskThatNoSelectorFindsStays(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{defaults: folders + "installDisk: null\n", "c/all/a.yaml": "machine: {install: {disk: /dev/mapper/mpatha}}"})
	s.migrate()
	if config := providerOf(s.configs()["k8s/w1"]); config.UnattendedInstallConfig() != nil || config.Machine().Install().Disk() != "/dev/mapper/mpatha" {
		t.Errorf("it installs to %q, or by %v", config.Machine().Install().Disk(), config.UnattendedInstallConfig())
	}
}

func TestADownloadedManifestGetsAFreeName(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{
		"c/controlplane/a.yaml": "cluster: {extraManifests: ['https://a.example/cilium.yaml', 'https://b.example/cilium.yaml']}",
		"c/controlplane/b.yaml": "cluster: {inlineManifests: [{name: cilium, contents: '{apiVersion: v1, kind: Namespace, metadata: {name: a}}'}]}",
	})
	s.migrate()
	config := s.configs()[controlPlaneID]
	got := providerOf(config).K8sExternalManifestConfigs()
	if len(got) != 2 || got[0].Name() != "cilium-2" || got[1].Name() != "cilium-3" {
		t.Errorf("the downloads are %+v", got)
	}
	if changed := differences(config, bytes.Replace(config, []byte("cilium-2"), []byte("cilium"), 1)); len(changed) == 0 {
		t.Error("a download that an inline manifest replaces counts as unchanged")
	}
}

var suggestedFile = regexp.MustCompile(`as (\S+\.yaml), and migrate again`)

// paste saves the patch of each remedy where it says.
func (s site) paste(plan *migrate.Plan) {
	s.t.Helper()
	for _, k := range plan.Kept {
		m := suggestedFile.FindStringSubmatch(k.Remedy)
		if m == nil {
			s.t.Fatalf("no file in %+v", k)
		}
		s.write(files{must(filepath.Rel(s.dir, m[1])): replacementIn(k.Remedy)})
	}
}

func TestTheInstallSectionMovesOnceTheRemedyForGRUBIsPasted(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.11", nil)
	first := s.migrate()
	s.paste(first)
	if second := s.migrate(); len(first.Kept) != 1 || len(second.Kept) > 0 || len(s.nodes()[0].LegacySections) > 0 {
		t.Errorf("first %+v stays, and then %+v", first.Kept, second.Kept)
	}
}

func TestOIDCFlagsAreReplacedOnceTheirDocumentIsPasted(t *testing.T) {
	t.Parallel()
	for _, writesFirst := range []bool{false, true} {
		s := newSite(t, "v1.13", files{"c/all/a.yaml": "cluster: {apiServer: {extraArgs: {oidc-issuer-url: 'https://a.example', oidc-client-id: b, oidc-groups-claim: teams, event-ttl: 2h}}}"})
		plan := must(s.prepare())
		if writesFirst {
			plan = s.migrate()
		}
		s.paste(plan)
		plan = s.migrate("KubeAPIServerConfig.extraArgs.oidc-", "KubeAuthenticationConfig.configuration.jwt")
		const want = `{"anonymous":{"enabled":false},"jwt":[{"claimMappings":{"groups":{"claim":"teams","prefix":""},` +
			`"username":{"claim":"sub","prefix":"https://a.example#"}},"issuer":{"audiences":["b"],"url":"https://a.example"}}]}`
		got := must(json.Marshal(providerOf(s.configs()[controlPlaneID]).K8sAuthenticationConfig().Configuration()))
		if string(got) != want || len(plan.Kept) > 0 || !slices.Contains(plan.Inherent, "KubeAuthenticationConfig.configuration.jwt") {
			t.Errorf("%+v stays, %q change, and the file is %s", plan.Kept, plan.Inherent, got)
		}
	}
}

func TestThePrintedLinkDocumentsConfigureTheSameNICs(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{defaults: folders + "networkFrom: patches\n", "c/node/w1/a.yaml": `machine:
  network:
    interfaces:
      - {deviceSelector: {driver: igb, busPath: "0000:01*", pciID: "8086*"}, dhcp: true}
      - interface: bond0
        bond: {mode: active-backup, miimon: 100, deviceSelectors: [permanentAddr: "02:00:00:00:00:02"]}
        vlans: [{vlanId: 40, addresses: [10.20.0.5/24], routes: [{network: 0.0.0.0/0, gateway: 10.20.0.1}]}]
`})
	hardware := canonical.Hardware{Links: []canonical.Link{
		{Name: "eno1", Physical: true, Status: &networkpb.LinkStatusSpec{Driver: "igb", BusPath: "0000:01:00.0", Pciid: "8086:1521"}},
		{Name: "eno2", Physical: true, Status: &networkpb.LinkStatusSpec{PermanentAddr: []byte{2, 0, 0, 0, 0, 2}}},
	}}
	plan := s.migrate()
	before := must(canonical.Of(s.configs()["k8s/w1"], hardware))
	s.write(files{"c/node/w1/a.yaml": replacementIn(plan.Kept[0].Remedy)})
	if changes := canonical.Diff(before, must(canonical.Of(s.configs()["k8s/w1"], hardware))); len(changes) > 0 || len(s.migrate().Kept) > 0 {
		t.Errorf("%v change with:\n%s", changes, plan.Kept[0].Remedy)
	}
}

func TestI9ARemedyShowsNoProtectedValue(t *testing.T) {
	t.Parallel()
	s := newSite(t, "v1.13", files{
		"c/.gitignore": "/all/a.yaml\n",
		"c/all/a.yaml": "cluster: {apiServer: {extraArgs: {oidc-issuer-url: 'https://hunter1.example', oidc-client-id: hunter2}}}\nmachine: {network: {interfaces: [{interface: hunter3, dhcp: true}]}}",
	})
	plan := s.migrate()
	if shown := string(must(json.Marshal(plan))); strings.Contains(shown, "hunter") || len(plan.Kept) != 2 {
		t.Error(shown)
	}
}

func TestANodeThatIsAddedLaterGetsWhatItWouldHaveGotBefore(t *testing.T) {
	t.Parallel()
	tree := files{
		defaults:                          folders + "labels: {pool: main}\nextraConfigPatches: ['../../c/pool/{{ .labels.pool }}/']\n",
		"nodes/k8s/w1.yaml":               "serial: S3\nlabels: {role: controlplane}\n",
		"nodes/k8s/rack2/_defaults.yaml":  "extraConfigPatches: [../../../rack2.yaml]\n",
		"rack2.yaml":                      "machine: {nodeLabels: {rack: two}}",
		"c/worker/kubelet.yaml":           maxPods,
		"c/pool/gpu/a.yaml":               "machine: {nodeTaints: {gpu: 'yes:NoSchedule'}}",
		"c/node/cp4/a.yaml":               "cluster: {scheduler: {extraArgs: {v: '4'}}}",
		"c/controlplane/own-default.yaml": head("FilesystemTrimConfig") + "interval: 24h\n",
	}
	later := files{
		"nodes/k8s/rack2/w2.yaml": "serial: S4\nlabels: {role: worker, pool: gpu}\n",
		"nodes/k8s/cp4.yaml":      "serial: S5\nlabels: {role: controlplane}\n",
	}
	old, migrated := newSite(t, "v1.13", tree), newSite(t, "v1.13", tree)
	if plan := migrated.migrate(); plan.Nodes != 3 || len(plan.Kept) > 0 {
		t.Errorf("%d nodes, and %+v stays", plan.Nodes, plan.Kept)
	}
	old.write(later)
	migrated.write(later)
	before := old.configs()
	for id, after := range migrated.configs() {
		if changed := differences(before[id], after); len(changed) > 0 {
			t.Errorf("%s differs in %q", id, changed)
		}
	}
}

func TestAnUnreadPatchThatCannotBeRenderedIsNamed(t *testing.T) {
	t.Parallel()
	const name, text = "c/node/w9/a.yaml.tmpl", "machine:\n  nodeLabels:\n    a: {{ .data.own }}\n"
	s := newSite(t, "v1.13", files{name: text})
	if plan := s.migrate(); len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], name) || s.files()[name] != text {
		t.Errorf("the notes are %q", plan.Notes)
	}
}

func TestAListThatIsNoLongerMergedIsNamed(t *testing.T) {
	t.Parallel()
	plan := newSite(t, "v1.13", files{
		"c/all/a.yaml":      "machine: {network: {searchDomains: [a.example]}}",
		"c/all/b.yaml.tmpl": "{{ if hasKey .data \"edge\" }}\nmachine:\n  network:\n    searchDomains: [b.example]\n{{ end }}\n",
	}).migrate()
	if len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], "b.yaml.tmpl") {
		t.Errorf("the notes are %q", plan.Notes)
	}
}

func TestTheLinkDocumentsForATemplateHaveNoAddressOfOneNode(t *testing.T) {
	t.Parallel()
	const patch = "machine:\n  network:\n    interfaces:\n      - interface: eno2\n        addresses: ['10.9.0.{{ len .name }}/24']\n"
	remedy := newSite(t, "v1.13", files{"c/all/a.yaml.tmpl": patch}).migrate().Kept[0].Remedy
	if strings.Contains(remedy, "10.9.0") || !strings.Contains(remedy, "name: eno2") {
		t.Error(remedy)
	}
}
