package cli_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/setup/migrate"
)

// followRefusal returns the command with which config migrate refuses.
func (s upgradeSite) followRefusal() []string {
	s.t.Helper()
	r := s.provision("config", "migrate", "--yes")
	command := regexp.MustCompile(`(?m)^ +provision (.*)$`).FindStringSubmatch(r.err)
	if r.says(s.t, exitRefused); command == nil {
		s.t.Fatalf("it names no command:\n%s", r.err)
	}
	return append(strings.Fields(command[1]), "--config", s.ConfigFile())
}

func TestTheStepsForADocumentThatNeedsAMigrationMakeItValid(t *testing.T) {
	t.Parallel()

	const document = "{apiVersion: v1alpha1, kind: KubeletConfig, config: {maxPods: 200}}\n"

	s := newRenderedSite(t, fleet.Config{Clusters: []fleet.Cluster{one}, TalosVersion: talos115}, "v1.35.0", "")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "versionContract: v1.15", "versionContract: v1.13")
	s.provision("config", "apply", "--no-drain", "--yes").says(t, exitDone)

	put(t, s.Fleet, "p.yaml", document)
	s.provision("inventory", "validate").says(t, exitUsage, "move this patch away", "provision config migrate")

	put(t, s.Fleet, "p.yaml", "")
	s.provision("config", "migrate", "--yes").says(t, exitDone)

	put(t, s.Fleet, "p.yaml", document)
	s.provision("inventory", "validate").says(t, exitDone)
}

func TestAMigratedClusterIsRolledOutWithoutAReboot(t *testing.T) {
	t.Parallel()
	const patch = `machine:
  kernel: {modules: [{name: nbd}]}
  sysctls: {vm.nr_hugepages: "8"}
  kubelet: {extraConfig: {maxPods: 200}}
  nodeLabels: {zone: a}
  registries: {mirrors: {docker.io: {endpoints: ["https://mirror.example.com"]}}}
cluster:
  apiServer: {extraArgs: {event-ttl: 2h}}
`
	s := newRenderedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}}, "v1.35.0", patch)
	upgrade := s.followRefusal()
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", before, after)
	provision(t, append(upgrade, "--yes")...).says(t, exitDone)
	boots := s.boots()

	s.provision("config", "migrate", "--dry-run").says(t, exitDone, "\n+kind: KubeletConfig\n", "SecurityProfileConfig")
	s.provision("config", "migrate").says(t, exitRefused, "--yes")
	s.provision("config", "diff").says(t, exitDone)
	s.provision("config", "migrate", "--yes").says(t, exitDone, "provision config apply --cluster prod")
	s.provision("inventory", "validate", "--strict").says(t, exitDone)
	s.provision("config", "diff").says(t, exitFailed, "move unchanged")
	s.apply().says(t, exitDone)
	s.provision("config", "diff").says(t, exitDone)
	if diff := gocmp.Diff(boots, s.boots()); diff != "" || s.stores("kind: KernelModuleConfig") != 2 || s.stores("kind: KubeAPIServerConfig") != 1 {
		t.Errorf("%d nodes have the documents; boots:\n%s", s.stores("kind: KernelModuleConfig"), diff)
	}
	s.wantPending()
	s.provision("config", "migrate").says(t, exitDone, "Nothing to migrate")
}

func TestCompleteConfigsAreAdoptedAndThenMigrated(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	provision(t, s.followRefusal()...).says(t, exitDone)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", before, after)
	r := s.provision("config", "migrate", "--yes", "-o", "json")
	var plan struct {
		migrate.Plan
		Written bool
	}
	if r.says(t, exitDone); json.Unmarshal([]byte(r.out), &plan) != nil || !plan.Written || plan.Nodes != 2 {
		t.Errorf("the result is %s", r.out)
	}
}
