package compare_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

func TestAKeyHasTheObserversOfAllRowsThatItSets(t *testing.T) {
	t.Parallel()
	type paths = map[compare.Observer][]string
	for after, want := range map[string]paths{
		"machine: sysctls: {a: b, c: d}": {compare.ObserveKernelParams: {"machine.sysctls.a", "machine.sysctls.c"}},
		"machine: network: {nameservers: [10.0.0.1], interfaces: [{interface: a}]}": {
			compare.ObserveResolver: {"machine.network.nameservers"}, compare.ObserveAddresses: {"machine.network.interfaces"},
			compare.ObserveTraffic: {"machine.network.interfaces"},
		},
		"KubeNodeConfig labels: {a: b}, annotations: {a: b}":         {compare.ObserveNodeObject: {"KubeNodeConfig"}, compare.NotVerified: {"KubeNodeConfig"}},
		"machine: kubelet: {clusterDNS: [192.0.2.10]}":               {compare.ObserveKubelet: {"machine.kubelet.clusterDNS"}},
		"RegistryMirrorConfig name: a":                               {compare.ObservePull: {"RegistryMirrorConfig[a]"}},
		"FutureConfig a: b":                                          {compare.ObserveBoot: {"FutureConfig"}},
		"cluster: scheduler: {env: {a: b}}, proxy: {disabled: true}": {},
	} {
		got := configtest.Compare(t, written(t, "worker"), written(t, "worker + "+after)).Observers
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s: %s", after, diff)
		}
	}
}

func TestAChangeIsQuickIfItRestartsNothingAndLeavesTheNetworkAlone(t *testing.T) {
	t.Parallel()
	for after, want := range map[string]bool{
		"": false,
		"machine: sysctls: {net.core.somaxconn: '1'}, nodeLabels: {a: b}, install: {disk: /dev/sdb}": true,
		"machine: sysctls: {a: b}, kubelet: {extraArgs: {v: '2'}}":                                   false,
		"machine: sysfs: {kernel.mm.transparent_hugepage.enabled: never}":                            true,
		"SysfsConfig params: {devices.system.cpu.a: b}":                                              true,
		"SysfsConfig params: {kernel.a: b, class/net/eth0/mtu: '1'}":                                 false,
		"KubeNodeConfig labels: {a: b}":                                                              true,
		"KubeNodeConfig nodeIP: {validSubnets: [10.0.0.0/8]}":                                        false,
		"machine: registries: {mirrors: {a: {endpoints: [b]}}}":                                      true,
		"machine: registries: {config: {a: {auth: {username: b}}}}":                                  false,
		"cluster: scheduler: {env: {a: b}}":                                                          true,
		"endpoint: https://b:6443":                                                                   false,
		"FutureConfig a: b":                                                                          false,
	} {
		if got := configtest.Compare(t, written(t, "worker"), written(t, "worker + "+after)).Quick; got != want {
			t.Errorf("%q: quick is %t", after, got)
		}
	}
}

func TestOnlyAHigherQuotaRaisesTheQuotaOfEtcd(t *testing.T) {
	t.Parallel()
	quota := func(bytes string) string { return "cluster: etcd: {extraArgs: {quota-backend-bytes: '" + bytes + "'}}" }
	for change, want := range map[[2]string]bool{
		{"", quota("2147483649")}: true, {"", quota("2147483648")}: false, {quota("1000"), ""}: true, {quota("4294967296"), quota("0")}: false, {"", quota("-1")}: true,
	} {
		if got := configtest.Compare(t, written(t, change[0]), written(t, change[1])).RaisesEtcdQuota; got != want {
			t.Errorf("%q: %t", change, got)
		}
	}
}

func TestANewEntryThatEditsAFileRequiresIt(t *testing.T) {
	t.Parallel()
	const kept = "machine: files: [{path: /etc/a, op: append, content: a}"
	after := kept + ", {path: /var/b, op: overwrite}, {path: /var/b, op: create}, {path: /var/b, op: append}, {path: /etc/c, op: append}]"
	if diff := cmp.Diff(map[int]string{2: "/var/b", 5: "/etc/c"}, configtest.Compare(t, written(t, kept+"]"), written(t, after)).RequiredFiles()); diff != "" {
		t.Error(diff)
	}
}
