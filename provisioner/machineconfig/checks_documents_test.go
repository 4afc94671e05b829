package machineconfig_test

import (
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func contentOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func deleted(kind string) string { return configtest.Doc(kind, "$patch: delete") }

// movedServer has the API server of the contract v1.13 as a document.
var movedServer = "cluster: {apiServer: {$patch: delete}}\n" + configtest.Doc("KubeAPIServerConfig", "image: registry.k8s.io/kube-apiserver:v1.36.3")

// siteOn114 has one node on Talos 1.14 with the config of a contract.
func siteOn114(t *testing.T, contract, role, patch string) configtest.Site {
	t.Helper()
	s := patchedSite(t, "v1.14.1", "labels: {role: "+role+"}\n", patch)
	file := s.Dir + "/nodes/k8s/n1.yaml"
	configtest.Write(t, file, strings.Replace(contentOf(t, file), "versionContract: v1.14", "versionContract: "+contract, 1))
	return s
}

func TestAMissingDocumentIsPrintedReadyToPaste(t *testing.T) {
	t.Parallel()
	authentication := configtest.Doc("KubeAuthenticationConfig", "configuration: {anonymous: {enabled: true}}")
	authorizer := func(kind string) string {
		return configtest.Doc("KubeAuthorizerConfig", "name: "+strings.ToLower(kind)+"\ntype: "+kind)
	}
	anonymous := func(value string) string {
		return configtest.Doc("KubeAuthenticationConfig", "configuration: {anonymous: "+value+"}")
	}
	for name, tc := range map[string]struct {
		contract, role, patch string
		errors, warnings      int
		line                  int
	}{
		"no authentication":       {"v1.13", "controlplane", movedServer + authorizer("Node") + authorizer("RBAC"), 1, 0, 4},
		"no authorizer":           {"v1.13", "controlplane", movedServer + authentication, 1, 0, 4},
		"neither":                 {"v1.13", "controlplane", movedServer, 2, 0, 4},
		"no RBAC":                 {"v1.13", "controlplane", movedServer + authentication + authorizer("Node"), 0, 1, 4},
		"no Node":                 {"v1.13", "controlplane", movedServer + authentication + authorizer("RBAC"), 0, 1, 4},
		"deleted authentication":  {"v1.14", "controlplane", deleted("KubeAuthenticationConfig"), 1, 0, 3},
		"probes are refused":      {"v1.14", "controlplane", anonymous("{enabled: false}"), 1, 0, 3},
		"one probe is refused":    {"v1.14", "controlplane", anonymous("{enabled: true, conditions: [{path: /livez}]}"), 1, 0, 3},
		"no network":              {"v1.13", "worker", "cluster:\n  network: {$patch: delete}\n", 1, 0, 2},
		"no network document":     {"v1.14", "controlplane", deleted("KubeNetworkConfig"), 1, 0, 3},
		"everything is anonymous": {"v1.14", "controlplane", anonymous("{enabled: true}"), 0, 0, 0},
		"all are there":           {"v1.13", "controlplane", movedServer + authentication + authorizer("Node") + authorizer("RBAC"), 0, 0, 0},
		"the old form's defaults": {"v1.13", "controlplane", "cluster: {apiServer: {$patch: delete}}\n", 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := siteOn114(t, tc.contract, tc.role, tc.patch)
			found := ownFindings(t, s)
			if found.Count(inventory.Error) != tc.errors || found.Count(inventory.Warning) != tc.warnings {
				t.Fatalf("findings:\n%s", found)
			}
			pasted := make([]string, 0, len(found))
			for _, f := range found {
				if f.Rule != inventory.RuleConfigIncomplete || f.File != "../p.yaml" || f.Line != tc.line {
					t.Errorf("%s: %s", f.Rule, f)
				}
				_, text, _ := strings.Cut(f.Hint, ":\n\n")
				pasted = append(pasted, text)
			}
			file := s.Dir + "/nodes/k8s/n1.yaml"
			configtest.Write(t, s.Dir+"/q.yaml", strings.Join(pasted, "---\n"))
			configtest.Write(t, file, strings.Replace(contentOf(t, file), "../../p.yaml", "../../p.yaml, ../../q.yaml", 1))
			for _, f := range ownFindings(t, s) {
				if f.Rule != inventory.RuleConfigOverridden { // the pasted document restores what the case deletes
					t.Errorf("after pasting: %s", f)
				}
			}
		})
	}
}

func TestAConfigWithoutEitherFormOfASecretIsRefused(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ contract, role, patch, want string }{
		{"v1.13", "controlplane", "cluster: {aggregatorCA: {$patch: delete}}", "KubeAggregatorCAConfig"},
		{"v1.14", "controlplane", deleted("KubeAggregatorCAConfig"), "cluster.aggregatorCA"},
		{"v1.13", "controlplane", "cluster: {serviceAccount: {$patch: delete}}", "KubeServiceAccountConfig"},
		{"v1.14", "controlplane", deleted("KubeServiceAccountConfig"), "cluster.serviceAccount"},
		{"v1.13", "worker", "cluster: {ca: {$patch: delete}}", "KubeAPIServerCAConfig"},
		{"v1.14", "controlplane", deleted("KubeAPIServerCAConfig"), "cluster.ca"},
		{"v1.14", "controlplane", "cluster: {etcd: {$patch: delete}}", "cluster.etcd.ca"},
		{"v1.14", "worker", "cluster: {token: {$patch: delete}}", "cluster.token"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			t.Parallel()
			found := ownFindings(t, siteOn114(t, tc.contract, tc.role, tc.patch))
			if wantOne(t, found, inventory.Error, inventory.RuleConfigIncomplete, tc.want); found[0].File != "../p.yaml" {
				t.Errorf("it is at %s", found[0].File)
			}
		})
	}
}

func TestADocumentOfANewerTalosMayReplaceASection(t *testing.T) {
	t.Parallel()
	const withoutEtcd = "machine: {type: controlplane}\ncluster: {ca: {crt: YQ==}}\n"

	lacksEtcdCA := func(text string) bool {
		config, err := machineconfig.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}

		return strings.Contains(config.Check(inventory.Node{TalosVersion: "v1.16.0"}).String(), "cluster.etcd.ca")
	}

	if !lacksEtcdCA(withoutEtcd) || lacksEtcdCA(withoutEtcd+configtest.Doc("EtcdPKIConfig", "ca: a")) {
		t.Error("only the config without an unknown document lacks the CA of etcd")
	}
}

func TestTalos113HasDefaultsForTheNetworkSection(t *testing.T) {
	t.Parallel()
	if found := ownFindings(t, patchedSite(t, "v1.13.9", "", "cluster: {network: {$patch: delete}}")); len(found) > 0 {
		t.Errorf("a false alarm:\n%s", found)
	}
}

func TestARunningNodeDoesNotGetAnAPIServerThatCannotStart(t *testing.T) {
	t.Parallel()
	s := siteOn114(t, "v1.13", "controlplane", "")
	running := s.Render(t)
	configtest.Write(t, s.Dir+"/p.yaml", movedServer)
	if found, err := s.Source.CheckChange(s.One(t), running, nil); err != nil || found.Count(inventory.Error) != 2 {
		t.Errorf("error %v, findings:\n%s", err, found)
	}
}
