package machineconfig_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

func TestAFlagIsRefusedByTheVersionsThatDoNotStartWithIt(t *testing.T) {
	t.Parallel()
	const old, current = "v1.13.9", "v1.14.1"
	both := []string{old, current}
	for _, tc := range []struct {
		name, section, flag, value, beside string
		refusedBy                          []string
		replacement                        string
	}{
		{name: "always reserved by etcd", section: "etcd", flag: "listen-client-urls", refusedBy: both, replacement: "listenSubnets"},
		{name: "reserved, and then removed", section: "etcd", flag: "experimental-initial-corrupt-check", refusedBy: both},
		{name: "newly reserved by etcd", section: "etcd", flag: "tls-min-version", refusedBy: []string{current}},
		{name: "renamed in etcd", section: "etcd", flag: "experimental-warning-apply-duration", value: "1s", refusedBy: []string{current}, replacement: "to warning-apply-duration"},
		{name: "a size with a unit", section: "etcd", flag: "quota-backend-bytes", value: "8G", refusedBy: both},
		{name: "a size", section: "etcd", flag: "quota-backend-bytes", value: `"8589934592"`},
		{name: "a duration without a unit", section: "etcd", flag: "grpc-keepalive-timeout", value: `"20"`, refusedBy: both},
		{name: "no boolean", section: "etcd", flag: "pre-vote", refusedBy: both},
		{name: "a slow heartbeat", section: "etcd", flag: "heartbeat-interval", value: `"201"`, refusedBy: both, replacement: "election-timeout"},
		{name: "a slow heartbeat and election", section: "etcd", flag: "heartbeat-interval", value: `"500"`, beside: `election-timeout: "2500"`},
		{name: "ciphers of TLS 1.2", section: "etcd", flag: "cipher-suites", refusedBy: []string{current}},
		{name: "at most TLS 1.2", section: "etcd", flag: "tls-max-version", value: "TLS1.2", refusedBy: []string{current}},
		{name: "at most TLS 1.3", section: "etcd", flag: "tls-max-version", value: "TLS1.3"},
		{name: "set by Talos, and not reserved", section: "etcd", flag: "initial-cluster-state"},
		{name: "always reserved by the API server", section: "apiServer", flag: "service-account-key-file", refusedBy: both},
		{name: "newly reserved by the API server", section: "apiServer", flag: "tls-min-version", refusedBy: []string{current}},
		{name: "only reserved by other components", section: "controllerManager", flag: "tls-min-version"},
		{name: "reserved by the scheduler", section: "scheduler", flag: "config", refusedBy: both},
		{name: "one mask size", section: "controllerManager", flag: "node-cidr-mask-size", refusedBy: []string{current}, replacement: "node-cidr-mask-size-ipv4"},
		{name: "one mask size with underscores", section: "controllerManager", flag: "node_cidr_mask_size", refusedBy: []string{current}},
		{name: "removed long ago", section: "etcd", flag: "enable-v2", refusedBy: both},
		{name: "its replacement", section: "controllerManager", flag: "node-cidr-mask-size-ipv4"},
		{name: "a mask size without allocation", section: "controllerManager", flag: "node-cidr-mask-size", beside: `allocate-node-cidrs: "false"`},
		{name: "a mask size without its controller", section: "controllerManager", flag: "node-cidr-mask-size", beside: "controllers: [-route, -nodeipam]"},
	} {
		for _, version := range both {
			t.Run(tc.name+" "+version, func(t *testing.T) {
				t.Parallel()
				patch := "cluster:\n  " + tc.section + ":\n    extraArgs:\n      " + tc.flag + ": " + tc.value
				if tc.value == "" {
					patch += "hunter2"
				}
				found := ownFindings(t, legacySiteOn(t, version, "controlplane", patch+"\n      "+tc.beside))
				if !slices.Contains(tc.refusedBy, version) {
					wantNone(t, found)
					return
				}
				rule := inventory.RuleConfigTalos
				if tc.section == "etcd" {
					rule = inventory.RuleConfigEtcd
				}
				wantOne(t, found, inventory.Error, rule, tc.flag)
				if f := found[0]; f.File != "../p.yaml" || f.Line != 4 || !strings.Contains(f.Hint, tc.replacement) || strings.Contains(f.String(), "hunter2") {
					t.Errorf("want the line of the flag, its replacement, and no value: %s", f)
				}
			})
		}
	}
}

func TestTheNewNameOfAFlagIsRefusedForAnOlderEtcd(t *testing.T) {
	t.Parallel()
	const patch = "cluster: {etcd: {extraArgs: {compaction-batch-limit: '500', enable-v2: 'false'}}}\n"
	wantOne(t, ownFindings(t, patchedSite(t, "v1.10.9", "", patch)), inventory.Error, inventory.RuleConfigEtcd, "compaction-batch-limit")
	wantOne(t, ownFindings(t, patchedSite(t, "v1.11.6", "", patch)), inventory.Error, inventory.RuleConfigEtcd, "enable-v2")
}

func TestAFlagOfACompleteConfigIsReportedInThatFile(t *testing.T) {
	t.Parallel()
	config := string(siteOn114(t, "v1.13", "controlplane", "cluster: {controllerManager: {extraArgs: {node-cidr-mask-size: '23'}}}\n").Render(t).Data())
	s := configtest.NewSite(t, map[string]string{"whole.yaml": config, "nodes/k8s/n1.yaml": "talosVersion: v1.14.1\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../../whole.yaml\n"})
	found := ownFindings(t, s)
	wantOne(t, found, inventory.Error, inventory.RuleConfigTalos, "node-cidr-mask-size")
	before, _, _ := strings.Cut(config, "node-cidr-mask-size")
	if line := strings.Count(before, "\n") + 1; found[0].File != "../whole.yaml" || found[0].Line != line {
		t.Errorf("want line %d of the config: %s", line, found[0])
	}
}

// legacySiteOn has one node with a config of the contract v1.13.
func legacySiteOn(t *testing.T, version, role, patch string) configtest.Site {
	t.Helper()
	if version == "v1.14.1" {
		return siteOn114(t, "v1.13", role, patch)
	}
	return patchedSite(t, version, "labels: {role: "+role+"}\n", patch)
}

func wantNone(t *testing.T, found inventory.Findings) {
	t.Helper()
	if len(found) > 0 {
		t.Errorf("a false alarm:\n%s", found)
	}
}

func TestTheFlagsInDocumentsAreCheckedToo(t *testing.T) {
	t.Parallel()
	for kind, flag := range map[string]string{
		"KubeletConfig": "cert-dir", "KubeAPIServerConfig": "tls-min-version", "KubeControllerManagerConfig": "node-cidr-mask-size", "KubeSchedulerConfig": "kubeconfig",
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			found := ownFindings(t, siteOn114(t, "v1.14", "controlplane", configtest.Doc(kind, "extraArgs: {"+flag+": '23'}")))
			wantOne(t, found, inventory.Error, inventory.RuleConfigTalos, flag, kind)
		})
	}
}

func TestTheFlagsOfAComponentThatDoesNotRunAreNotChecked(t *testing.T) {
	t.Parallel()
	const flag = "cluster: {scheduler: {extraArgs: {config: x}}}\n"
	for name, s := range map[string]configtest.Site{
		"a worker":            siteOn114(t, "v1.13", "worker", flag),
		"disabled in a key":   siteOn114(t, "v1.13", "controlplane", flag+"machine: {controlPlane: {scheduler: {disabled: true}}}\n"),
		"a disabled document": siteOn114(t, "v1.14", "controlplane", configtest.Doc("KubeSchedulerConfig", "enabled: false\nextraArgs: {config: x}")),
		"an older etcd":       siteOn114(t, "v1.14", "controlplane", "cluster: {etcd: {image: 'registry.k8s.io/etcd:v3.6.12', extraArgs: {experimental-memory-mlock: 'true'}}}\n"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantNone(t, ownFindings(t, s))
		})
	}
}
