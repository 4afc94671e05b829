package cli_test

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/rollout"
)

// interruptedKind is a row of the test of interrupted jobs.
type interruptedKind struct {
	kind, command string
	// prepare returns the site, and the flags that every command for the job needs because no state may keep them.
	prepare func(t *testing.T) (s upgradeSite, flags []string)
}

func prepareWorkers(t *testing.T) (upgradeSite, []string) { return running(t, 1, 2, nil), nil }
func prepareDisks(t *testing.T) (upgradeSite, []string)   { return newWipeSite(t, "v1.14.1"), nil }

var interruptedKinds = map[string]interruptedKind{
	"install": {record.KindInstall, "install", func(t *testing.T) (upgradeSite, []string) {
		return upgradeSite{t, newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})}, nil
	}},
	"reinstall": {record.KindInstall, "install --node node-02,node-03 --reinstall node-02,node-03 --no-drain", prepareWorkers},
	"upgrade":   {"talos", "upgrade --to " + after + " --single-node " + strings.Join(withoutKubernetes, " "), prepareWorkers},
	"reboot":    {"reboot", "reboot --node node-02,node-03 --no-drain", prepareWorkers},
	"defrag": {"defrag", "cluster defrag", func(t *testing.T) (upgradeSite, []string) {
		return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(3, 0).Clusters}), nil
	}},
	"kubernetes": {"kubernetes", "upgrade --kubernetes v1.36.3", func(t *testing.T) (upgradeSite, []string) {
		return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters}), nil
	}},
	"config": {"config", "config apply", func(t *testing.T) (upgradeSite, []string) {
		s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters})
		edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
		put(t, s.Fleet, "p.yaml", "machine: {nodeLabels: {rack: a}}\n")
		return s, nil
	}},
	"remove": {record.KindRemoval, "remove node-02", prepareDisks},
	"wipe": {record.KindWipe, "wipe node-02 --disk /dev/vdb", func(t *testing.T) (upgradeSite, []string) {
		addDisk := func(m *fleet.Machine) { m.AddFormat("/dev/vdb", "xfs") }
		return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters, Adjust: addDisk}), nil
	}},
	"restore": {record.KindRestore, "cluster restore --accept-data-loss", func(t *testing.T) (upgradeSite, []string) {
		s := newRestoreSite(t, prodOf(1, 0))
		return s.upgradeSite, []string{"--identity", s.key}
	}},
}

func TestEveryKindOfJobIsInterrupted(t *testing.T) {
	t.Parallel()
	missing := []string{record.KindInstall, record.KindRestore}
	for _, kind := range rollout.Kinds {
		missing = append(missing, kind.Name)
	}
	for _, row := range interruptedKinds {
		missing = slices.DeleteFunc(missing, func(kind string) bool { return kind == row.kind })
	}
	if len(missing) > 0 {
		t.Errorf("interruptedKinds has no row for %v", missing)
	}
}

// machineEffect is what jobs have done to a machine.
type machineEffect struct {
	Wipes, Installers, Reboots int
	On, Cordoned               bool
	DataDisk                   []string
}

// clusterEffect is what an interrupted job must reach like one that nobody has disturbed.
type clusterEffect struct {
	Machines map[string]machineEffect
	Versions map[string]string
	Data     string
}

func (s upgradeSite) observeEffect(row interruptedKind) clusterEffect {
	s.t.Helper()
	effect := clusterEffect{Machines: map[string]machineEffect{}, Versions: s.running()}
	for _, c := range s.Clusters() {
		effect.Data = c.Data
	}
	for _, m := range s.Machines() {
		one := machineEffect{Wipes: s.countWipes(m.Name), On: m.Powered(), Installers: m.Installers(), Cordoned: s.isCordoned(m.Name)}
		switch row.kind {
		case "reboot":
			if m.Role == fleet.RoleWorker { // an unrelated job reboots the control plane
				one.Reboots = len(m.Boots())
			}
		case record.KindWipe:
			one.DataDisk = m.LeftOn("/dev/vdb")
		}
		effect.Machines[m.Name] = one
	}
	return effect
}

func (s upgradeSite) isCordoned(name string) bool {
	api := s.Kubernetes("prod")
	if api == nil {
		return false
	}
	node, err := api.Client.CoreV1().Nodes().Get(s.t.Context(), name, metav1.GetOptions{})
	return err == nil && node.Spec.Unschedulable
}
