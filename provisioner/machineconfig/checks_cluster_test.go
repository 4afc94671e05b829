package machineconfig_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// patchedCluster has a node for each role, at 10.20.0.11 and up. All get the patch p.yaml.
func patchedCluster(t *testing.T, defaults, patch string, roles ...string) configtest.Site {
	t.Helper()
	secrets, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"secrets.yaml": secrets, "p.yaml": patch,
		"nodes/k8s/_defaults.yaml": "talosVersion: v1.14.1\nversionContract: v1.14\nkubernetesVersion: v1.36.3\nschematicID: " + configtest.Vanilla +
			"\nsecretsBundle: ../../secrets.yaml\nclusterEndpoint: https://10.20.0.10:6443\ninstallDisk: /dev/sda\nconfigPatches: [../../p.yaml]\n" + defaults,
	}
	for i, role := range roles {
		files[fmt.Sprintf("nodes/k8s/n%d.yaml", i+1)] = fmt.Sprintf("labels: {role: %s}\nip: 10.20.0.%d/24\n", role, 11+i)
	}
	return configtest.NewSite(t, files)
}

const staticNetwork, leasedNetwork = "gateway: 10.20.0.1\ninterface: eth0\n", "networkFrom: patches\n"

func admit(name, ports, ingress string) string {
	return configtest.Doc("NetworkRuleConfig", fmt.Sprintf("name: %s\nportSelector: {ports: [%s], protocol: tcp}\ningress: [%s]", name, ports, ingress))
}

func TestAFirewallIsCheckedAgainstTheOtherNodes(t *testing.T) {
	t.Parallel()
	const nodes, elsewhere = "{subnet: 10.20.0.0/24}", "{subnet: 10.30.0.0/24}"
	block := configtest.Doc("NetworkDefaultActionConfig", "ingress: block")
	apis := block + admit("apis", "50000-50001, 6443, 10250", nodes)
	three := []string{"controlplane", "controlplane", "worker"}
	for name, tc := range map[string]struct {
		network, patch string
		roles          []string
		errors, warns  []string // node:port
	}{
		"all ports":                 {staticNetwork, apis + admit("etcd", "2379-2380", nodes), three, nil, nil},
		"etcd is forgotten":         {leasedNetwork, apis, three, []string{"n1:2379", "n1:2380", "n2:2379", "n2:2380"}, nil},
		"one member needs no peers": {staticNetwork, apis, []string{"controlplane", "worker"}, nil, nil},
		"one member is excepted":    {staticNetwork, apis + admit("etcd", "2379-2380", "{subnet: 10.20.0.0/24, except: 10.20.0.12/32}"), three, []string{"n1:2379", "n1:2380"}, nil},
		"accept by default":         {staticNetwork, admit("etcd", "2380", elsewhere), three, []string{"n1:2380", "n2:2380"}, nil},
		"each rule of accept drops": {staticNetwork, admit("a", "2380", nodes) + admit("b", "2380", elsewhere), three, []string{"n1:2380", "n2:2380"}, nil},
		"a lease may be admitted":   {leasedNetwork, admit("etcd", "2380", elsewhere), three, nil, []string{"n1:2380", "n2:2380"}},
		"the kubelet":               {staticNetwork, admit("kubelet", "10250", elsewhere), three, []string{"n1:10250", "n2:10250", "n3:10250"}, nil},
		"trustd":                    {staticNetwork, admit("trustd", "50001", elsewhere), three, []string{"n1:50001", "n2:50001"}, nil},
		"trustd without workers":    {staticNetwork, admit("trustd", "50001", elsewhere), three[:2], nil, nil},
		"only a load balancer":      {staticNetwork, admit("api", "6443", elsewhere), three, nil, []string{"n1:6443", "n2:6443"}},
		"no API server":             {staticNetwork, block + admit("a", "50000-50001, 10250", nodes), []string{"controlplane", "worker"}, []string{"n1:6443"}, nil},
		"KubeSpan is trusted":       {staticNetwork, block + admit("apid", "50000", nodes) + configtest.Doc("KubeSpanConfig", "enabled: true"), three, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := map[inventory.Severity][]string{}
			for _, f := range ownFindings(t, patchedCluster(t, tc.network, tc.patch, tc.roles...)) {
				m := regexp.MustCompile(`k8s/(n\d).* port (\d+)`).FindStringSubmatch(f.Message)
				if f.Rule != inventory.RuleConfigFirewall || m == nil {
					t.Fatalf("unexpected: %s", f)
				}
				got[f.Severity] = append(got[f.Severity], m[1]+":"+m[2])
			}
			if diff := cmp.Diff([][]string{tc.errors, tc.warns}, [][]string{got[inventory.Error], got[inventory.Warning]}); diff != "" {
				t.Errorf("errors and warnings (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAChangeIsJudgedByValidationAndByWhatTheNodeRuns(t *testing.T) {
	t.Parallel()
	kubelet := configtest.Doc("KubeNodeConfig", "nodeIP: {validSubnets: [10.30.0.0/24]}")
	taint, role := configtest.Doc("KubeNodeConfig", "taints: {gpu: 'true:NoSchedule'}"), configtest.Doc("KubeNodeConfig", "labels: {node-role.kubernetes.io/worker: ''}")
	proxy := func(except string) string {
		return configtest.Doc("EnvironmentConfig", "variables: {https_proxy: 'http://proxy.example', no_proxy: '"+except+"'}")
	}
	const sysctl = "---\nmachine: {sysctls: {vm.a: '1'}}\n"
	for name, tc := range map[string]struct {
		runs, gets    string
		errors, warns []inventory.Rule
	}{
		"a sysctl":                     {gets: sysctl},
		"another hostname":             {gets: configtest.Doc("HostnameConfig", "hostname: n1"), errors: []inventory.Rule{inventory.RuleConfigHostname}},
		"a file without op":            {gets: "machine: {files: [{path: /var/a, content: x}]}", errors: []inventory.Rule{inventory.RuleConfigCreate}},
		"a firewall":                   {gets: admit("kubelet", "10250", "{subnet: 10.30.0.0/24}"), errors: []inventory.Rule{inventory.RuleConfigFirewall}},
		"an installer":                 {gets: configtest.Doc("UnattendedInstallConfig", "installer: {image: example.net/installer:latest}")},
		"a kubelet without an address": {gets: kubelet, errors: []inventory.Rule{inventory.RuleConfigAddress}},
		"which works there":            {runs: kubelet, gets: kubelet + sysctl},
		"only negations":               {gets: configtest.Doc("KubeNodeConfig", "nodeIP: {validSubnets: ['!192.168.0.0/16']}"), errors: []inventory.Rule{inventory.RuleConfigAddress}},
		"a proxy for all":              {gets: proxy("localhost"), errors: []inventory.Rule{inventory.RuleConfigAddress, inventory.RuleConfigAddress}},
		"a proxy that relays":          {runs: proxy("localhost"), gets: proxy("localhost") + sysctl},
		"a proxy for names":            {gets: proxy("0.0.0.0/0")},
		"a label in a flag":            {gets: configtest.Doc("KubeletConfig", "extraArgs: {node-labels: 'a=b,node-role.kubernetes.io/worker='}"), errors: []inventory.Rule{inventory.RuleConfigRestricted}},
		"a restricted label":           {gets: role, warns: []inventory.Rule{inventory.RuleConfigRestricted}},
		"a new taint":                  {gets: taint, warns: []inventory.Rule{inventory.RuleConfigRestricted}},
		"a taint goes":                 {runs: taint, warns: []inventory.Rule{inventory.RuleConfigRestricted}},
		"a taint stays":                {runs: taint, gets: taint + sysctl},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := patchedCluster(t, staticNetwork, tc.runs, "controlplane", "worker")
			nodes := s.Nodes(t)
			peers := make([]machineconfig.Peer, 0, len(nodes))
			var running machineconfig.Config
			for _, n := range nodes {
				var err error
				if running, _, err = s.Source.Read(n); err != nil {
					t.Fatal(err)
				}
				peers = append(peers, running.Peer(n))
			}
			configtest.Write(t, s.Dir+"/p.yaml", tc.gets)
			found, err := s.Source.CheckChange(nodes[1], running, func() []machineconfig.Peer { return peers })
			got := map[inventory.Severity][]inventory.Rule{}
			for _, f := range found {
				got[f.Severity] = append(got[f.Severity], f.Rule)
			}
			if err != nil || !slices.Equal(got[inventory.Error], tc.errors) || !slices.Equal(got[inventory.Warning], tc.warns) {
				t.Errorf("want the errors %v and the warnings %v, got %v:\n%s", tc.errors, tc.warns, err, strings.TrimSpace(found.String()))
			}
		})
	}
}
