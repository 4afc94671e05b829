package cli_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// interruptedKind is a row of the test of interrupted jobs.
type interruptedKind struct {
	kind, command string
	// nodes are those that the job works on.
	nodes []string
	// prepare returns the site, and the flags that every command for the job needs because no state may keep them.
	prepare func(t *testing.T) (s upgradeSite, flags []string)
	// breakNode makes the job fail on a node until mend is called. The default is failHook.
	breakNode func(s upgradeSite, node string) (mend func())
}

const kindRotation = "rotation"

var (
	firstTwoNodes   = []string{"node-01", "node-02"}
	firstThreeNodes = []string{"node-01", "node-02", "node-03"}
	bothWorkers     = []string{"node-02", "node-03"}
)

var interruptedKinds = map[string]interruptedKind{
	"install": {kind: record.KindInstall, command: "install", nodes: firstTwoNodes, prepare: prepareNewCluster, breakNode: refuseBootOverrides},
	"reinstall": {
		kind: record.KindInstall, command: "install --node node-02,node-03 --reinstall node-02,node-03 --no-drain", nodes: bothWorkers, prepare: prepareWorkers,
	},
	"upgrade": {
		kind: "talos", command: "upgrade --to " + after + " --single-node " + strings.Join(withoutKubernetes, " "), nodes: firstThreeNodes, prepare: prepareWorkers,
	},
	"reboot":     {kind: "reboot", command: "reboot --node node-02,node-03 --no-drain", nodes: bothWorkers, prepare: prepareWorkers},
	"defrag":     {kind: "defrag", command: "cluster defrag", nodes: firstThreeNodes, prepare: prepareControlPlanes},
	"kubernetes": {kind: "kubernetes", command: "upgrade --kubernetes v1.36.3", nodes: firstTwoNodes, prepare: prepareKubernetes},
	"config":     {kind: "config", command: "config apply", nodes: firstTwoNodes, prepare: preparePatch},
	"rotate":     {kind: kindRotation, command: "cluster rotate --secrets talos-ca", nodes: firstTwoNodes, prepare: prepareBundle},
	"remove":     {kind: record.KindRemoval, command: "remove node-02", nodes: []string{"node-02"}, prepare: prepareUsedDisks},
	"wipe":       {kind: record.KindWipe, command: "wipe node-02 --disk /dev/vdb", nodes: []string{"node-02"}, prepare: prepareDataDisk},
	"restore":    {kind: record.KindRestore, command: "cluster restore --accept-data-loss", nodes: []string{"node-01"}, prepare: prepareBackup, breakNode: hangInFirmware},
}

func prepareWorkers(t *testing.T) (upgradeSite, []string)   { return running(t, 1, 2, nil), nil }
func prepareUsedDisks(t *testing.T) (upgradeSite, []string) { return newWipeSite(t, "v1.14.1"), nil }

func prepareNewCluster(t *testing.T) (upgradeSite, []string) {
	return upgradeSite{t, newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})}, nil
}

func prepareControlPlanes(t *testing.T) (upgradeSite, []string) {
	return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(3, 0).Clusters}), nil
}

func prepareKubernetes(t *testing.T) (upgradeSite, []string) {
	return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters}), nil
}

func preparePatch(t *testing.T) (upgradeSite, []string) {
	s, _ := prepareKubernetes(t)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, s.Fleet, "p.yaml", "machine: {nodeLabels: {rack: a}}\n")
	return s, nil
}

func prepareBundle(t *testing.T) (upgradeSite, []string) {
	s := newRotationSite(t, fleet.Config{TalosVersion: after}, 1).upgradeSite
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "upgrade: {singleNode: true}\n", "") // failHook writes that section
	return s, nil
}

func prepareDataDisk(t *testing.T) (upgradeSite, []string) {
	addDisk := func(m *fleet.Machine) { m.AddFormat("/dev/vdb", "xfs") }
	return newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters, Adjust: addDisk}), nil
}

func prepareBackup(t *testing.T) (upgradeSite, []string) {
	s := newRestoreSite(t, prodOf(1, 0))
	return s.upgradeSite, []string{"--identity", s.key}
}

// failHook fails the step after the node's turn, when the most has been done to it.
func failHook(s upgradeSite, node string) (mend func()) {
	hook := s.addScriptedHook()
	writeFile(s.t, hook.after, `test "$PROVISION_NODE" != `+node)
	return func() { writeFile(s.t, hook.after, "true") }
}

func refuseBootOverrides(s upgradeSite, node string) (mend func()) {
	service := s.machine(node).BMC()
	service.Inject(redfishtest.Fault{Method: http.MethodPatch, Action: redfishtest.Respond(http.StatusForbidden, "{}")})
	return service.ClearFaults
}

func hangInFirmware(s upgradeSite, node string) (mend func()) {
	const usual, short = "rebootTimeout: 2m", "rebootTimeout: 2s"
	edit(s.t, s.Fleet, "provision.yaml", usual, short)
	resume := s.machine(node).PausePOST()
	return func() {
		resume()
		edit(s.t, s.Fleet, "provision.yaml", short, usual)
	}
}

func TestEveryKindOfJobIsInterrupted(t *testing.T) {
	t.Parallel()
	missing := []string{record.KindInstall, record.KindRestore, kindRotation}
	for _, kind := range kinds.Kinds {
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
	HasFirstCA, HasBundlesCA   bool
}

// clusterEffect is what an interrupted job must reach like one that nobody has disturbed.
type clusterEffect struct {
	Machines map[string]machineEffect
	Versions map[string]string
	Data     string
	// Defragmented has each member once, because a repeated defragmentation only takes time.
	Defragmented []string
	// Pass is that of an unfinished rotation.
	Pass rotation.Pass
}

func (j *interruptedJob) observeEffect() clusterEffect {
	s := j.upgradeSite
	s.t.Helper()
	effect := clusterEffect{Machines: map[string]machineEffect{}, Versions: s.running()}
	for _, c := range s.Clusters() {
		effect.Data = c.Data
		effect.Defragmented = slices.Compact(slices.Sorted(slices.Values(c.Defragmented)))
	}
	for _, m := range s.Machines() {
		one := machineEffect{Wipes: s.countWipes(m.Name), On: m.Powered(), Installers: m.Installers(), Cordoned: s.isCordoned(m.Name)}
		switch j.row.kind {
		case "reboot":
			if m.Role == fleet.RoleWorker { // an unrelated job reboots the control plane
				one.Reboots = len(m.Boots())
			}
		case record.KindWipe:
			one.DataDisk = m.LeftOn("/dev/vdb")
		case kindRotation:
			effect.Pass = j.rotation.pass()
			one.HasFirstCA = j.acceptsCA(m, j.rotation.first)
			one.HasBundlesCA = j.acceptsCA(m, j.rotation.bundle())
		}
		effect.Machines[m.Name] = one
	}
	return effect
}

func (j *interruptedJob) acceptsCA(m *fleet.Machine, b *rotation.Bundle) bool {
	return j.rotation.talosAnswers(m, j.rotation.clientOf(b.Value(rotation.TalosCA), "admin", "os:admin"))
}

func (s upgradeSite) isCordoned(name string) bool {
	api := s.Kubernetes("prod")
	if api == nil {
		return false
	}
	node, err := api.Client.CoreV1().Nodes().Get(s.t.Context(), name, metav1.GetOptions{})
	return err == nil && node.Spec.Unschedulable
}
