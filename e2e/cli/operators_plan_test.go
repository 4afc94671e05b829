package cli_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestI12ThePlanKnowsWhatOperatorsWillDoInADrain(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{})
	const workers = "node-[02-04]"

	site.test("a database with one instance holds its node", func(t *testing.T, s operatorSite) {
		single := s.StartPostgres(t, "single", "node-03")
		s.StartPostgres(t, "triple", threeWorkers()...)
		s.awaitBudgets()

		plan := s.planReboot(workers)
		plan.wantHeld("node-03")
		plan.wantNamed(finding.CodeBudget, "single", "enablePDB")
		plan.wantUnnamed(finding.CodeBudget, "triple")

		single.DisablePDB(t)
		s.reboot("node-03").says(t, exitDone)
		s.wantRebooted("node-03")
	})

	site.test("a database lacks the instance of a node that somebody has cordoned", func(t *testing.T, s operatorSite) {
		s.StartPostgres(t, "short", threeWorkers()...)
		s.setUnschedulable("node-04", "true")
		if err := s.Kubernetes("prod").Client.CoreV1().Pods("short").Delete(t.Context(), "short-3", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		s.AwaitRound(t)

		s.planReboot("node-02").wantNamed(finding.CodeStorageDegraded, "short/short")
		health := s.provision("cluster", "health", "--timeout", "3s").out
		if !strings.Contains(health, "kubectl uncordon node-04") || !strings.Contains(health, "short/short") {
			t.Errorf("the health names neither the cordon nor the database:\n%s", health)
		}
	})

	site.test("a volume with one replica holds its node", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(),
			standins.Volume{Name: "pvc-three", Nodes: threeWorkers()},
			standins.Volume{Name: "pvc-stopped", Nodes: []string{"node-03"}, Detached: true},
			standins.Volume{Name: "pvc-running", Nodes: []string{"node-04"}, PodNode: "node-02"})
		s.awaitBudgets()

		plan := s.planReboot(workers)
		plan.wantHeld("node-03", "node-04")
		plan.wantNamed(finding.CodeBudget, "pvc-stopped", "pvc-running", "node-drain-policy")
		plan.wantUnnamed(finding.CodeBudget, "pvc-three", longhorn.NameManager("node-02"))

		longhorn.SetPolicy(t, standins.AllowIfReplicaStopped)
		s.planReboot("node-[02-03]").wantNone(finding.CodeBudget)
		s.planReboot(workers).wantHeld("node-04")

		longhorn.SetPolicy(t, standins.AlwaysAllow)
		s.planReboot(workers).wantNone(finding.CodeBudget)
	})

	site.test("a replica stops only with a pod that cannot leave", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(),
			standins.Volume{Name: "pvc-pinned", Nodes: []string{"node-03"}, PodNode: "node-03"},
			standins.Volume{Name: "pvc-roaming", Nodes: []string{"node-04"}})
		s.awaitBudgets()
		s.planReboot("node-03").wantNamed(finding.CodeBudget, string(standins.AllowIfReplicaStopped))
		s.planReboot("node-04").wantUnnamed(finding.CodeBudget, string(standins.AllowIfReplicaStopped))

		longhorn.SetPolicy(t, standins.AllowIfReplicaStopped)
		s.planReboot(workers).wantHeld("node-04")
		s.reboot("node-03").says(t, exitDone)
		s.wantRebooted("node-03")
	})

	site.test("Rook has left a budget behind", func(t *testing.T, s operatorSite) {
		s.StartRook(t, standins.RookOptions{Nodes: threeWorkers(), Forgotten: []string{"node-03", "removed"}})

		refused := s.provision("reboot", "--node", workers, "--dry-run")
		refused.says(t, exitRefused, string(finding.CodeStorageDegraded))
		s.runPrintedKubectl(refused, "delete")
		s.planReboot(workers).wantNone(finding.CodeStorageDegraded)
	})

	site.test("a wipe takes the only copy of a volume", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(),
			standins.Volume{Name: "pvc-three", Nodes: threeWorkers()},
			standins.Volume{Name: "pvc-alone", Nodes: []string{"node-03"}, Detached: true})
		longhorn.SetPolicy(t, standins.AllowIfReplicaStopped)
		s.Apply(t, "quorum", quorumOnLocalVolumes)
		s.AwaitReady(t, "quorum", 3)

		for _, command := range []string{"remove node-03 --dry-run", "plan --node node-03 --reinstall node-03"} {
			plan := s.provision(strings.Fields(command)...).out
			namesBoth := strings.Contains(plan, "pvc-alone") && strings.Contains(plan, "quorum/data-member-1")
			if !namesBoth || strings.Contains(plan, "pvc-three") || strings.Contains(plan, "data-member-0") {
				t.Errorf("%s must name the two volumes that only node-03 has:\n%s", command, plan)
			}
		}
	})

	site.test("a rolling reinstallation takes all replicas of a detached volume", func(t *testing.T, s operatorSite) {
		s.StartLonghorn(t, threeWorkers(),
			standins.Volume{Name: "pvc-attached", Nodes: threeWorkers()},
			standins.Volume{Name: "pvc-detached", Nodes: threeWorkers(), Detached: true})
		s.awaitBudgets()

		const two = "node-[02-03]"
		all := strings.Fields("--node " + workers + " --reinstall " + workers)
		wantPlan(t, planned(t, s.Fleet, "prod", "--node", two, "--reinstall", two), api.ActionInstall, "")
		wantPlan(t, planned(t, s.Fleet, "prod", all...), api.ActionHold, api.CauseVolumes)
		wantPlan(t, planned(t, s.Fleet, "prod", append(all, "--wipe-volumes", "longhorn-clients/pvc-detached")...), api.ActionInstall, "")
	})

	site.test("a budget needs every pod of a Deployment", func(t *testing.T, s operatorSite) {
		budget := strings.Replace(budgetOfMembers, "maxUnavailable", "minAvailable", 1)
		s.Apply(t, "strict", deployment("member", 1, `{{template "prefers" "node-03"}}`)+budget)
		s.AwaitReady(t, "strict", 1)
		s.awaitBudgets()

		plan := s.planReboot(workers)
		plan.wantHeld("node-03")
		plan.wantNamed(finding.CodeBudget, "Deployment strict/member")

		scale := s.Kubernetes("prod").Client.CoreV1().RESTClient().Patch(types.MergePatchType)
		scale.AbsPath("/apis/apps/v1/namespaces/strict/deployments/member").Body([]byte(`{"spec": {"replicas": 2}}`))
		if err := scale.Do(t.Context()).Error(); err != nil {
			t.Fatal(err)
		}
		s.AwaitReady(t, "strict", 2)
		s.awaitBudgets()
		s.reboot("node-03").says(t, exitDone)
		s.wantRebooted("node-03")
	})

	site.test("two budgets cover one pod", func(t *testing.T, s operatorSite) {
		second := strings.Replace(budgetOfMembers, "{name: member}", "{name: second}", 1)
		s.Apply(t, "twice", deployment("member", 1, `{{template "prefers" "node-04"}}`)+budgetOfMembers+second)
		s.AwaitReady(t, "twice", 1)

		plan := s.planReboot(workers)
		plan.wantHeld("node-04")
		plan.wantNamed(finding.CodeBudget, "twice/member", "twice/second")
	})

	site.test("VMs migrate, are shut down or hold their node", func(t *testing.T, s operatorSite) {
		s.StartKubeVirt(t, 0,
			standins.VM{Name: "mobile", Node: "node-02", Strategy: standins.LiveMigrate, HasHotplugDisk: true},
			standins.VM{Name: "willing", Node: "node-02", Strategy: standins.LiveMigrateIfPossible},
			standins.VM{Name: "plain", Node: "node-02"},
			standins.VM{Name: "unable", Node: "node-03", Strategy: standins.LiveMigrateIfPossible, CannotMigrate: true},
			standins.VM{Name: "rooted", Node: "node-04", Strategy: standins.LiveMigrate, CannotMigrate: true},
			standins.VM{Name: "halted", Stopped: true})
		s.AwaitReady(t, standins.VMNamespace, 6)

		plan := s.planReboot(workers)
		plan.wantHeld("node-04")
		plan.wantNamed(finding.CodeBudget, "rooted", "evictionStrategy")
		plan.wantNamed(finding.CodeDowntime, "plain", "unable")
		plan.wantUnnamed(finding.CodeDowntime, "mobile", "willing", "halted", "hp-volume")
	})

	site.test("Rook's daemons do not crowd out an application", func(t *testing.T, s operatorSite) {
		s.StartRook(t, standins.RookOptions{Nodes: threeWorkers(), ManagePodBudgets: true})
		s.Apply(t, "wiki", deployment("wiki", 1, ""))
		s.AwaitReady(t, "wiki", 1)
		s.awaitBudgets()

		plan := s.planReboot(workers)
		plan.wantHeld()
		plan.wantNone(finding.CodeBudget)
		plan.wantNamed(finding.CodeDowntime, "wiki/wiki")
		plan.wantUnnamed(finding.CodeDowntime, "rook-ceph-osd", "rook-ceph-mon", "rook-ceph-crashcollector", "rook-ceph-exporter")
	})

	site.test("a custom check replaces ours", func(t *testing.T, s operatorSite) {
		rook := s.StartRook(t, standins.RookOptions{Nodes: threeWorkers()})
		rook.Lose("node-04")
		rook.AwaitCheck(t)
		s.planReboot(workers).wantNamed(finding.CodeStorageDegraded, "Rook")

		const object = `{apiVersion: ceph.rook.io/v1, kind: CephCluster, namespace: rook-ceph, expression: 'status.phase == "Ready"'}`
		s.configure("  poll: 100ms\n", "  poll: 100ms\n  checks: [{name: lenient, object: "+object+"}]\n")
		plan := s.planReboot(workers)
		plan.wantNone(finding.CodeStorageDegraded)
		plan.wantNamed(finding.CodeCheckPassed, "lenient")
		if plan.status != exitDone {
			t.Errorf("the plan has the status %d", plan.status)
		}
	})

	site.test("nothing checks an unknown CSI driver", func(t *testing.T, s operatorSite) {
		s.StartAttacher(t, standins.AttacherOptions{Clients: 1, Node: "node-02"})

		s.planReboot(workers).wantNamed(finding.CodeNotVerified, standins.AttacherDriver)
	})

	site.test("replicas share a node, and the others are full", func(t *testing.T, s operatorSite) {
		s.Apply(t, "filler", fillers)
		s.AwaitReady(t, "filler", 2)
		s.Apply(t, "full", deployment("crowded", 2, needsRoom)+deployment("spread", 3, spreadOverNodes))
		s.AwaitReady(t, "full", 5)

		plan := s.planReboot("node-02")
		plan.wantNamed(finding.CodeDowntime, "full/crowded")
		plan.wantUnnamed(finding.CodeDowntime, "full/spread")
	})
}

// fillers leave two CPUs on each of two workers.
const fillers = `{{range list "node-03" "node-04"}}
---
apiVersion: v1
kind: Pod
metadata: {name: {{.}}}
spec: {nodeName: {{.}}, containers: [{name: main, image: "example.test/main:1", resources: {requests: {cpu: 14}}}]}
{{end}}`

const needsRoom = `initContainers: [{name: room, image: "example.test/main:1", resources: {requests: {cpu: 4}}}]`

const spreadOverNodes = `topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule,
        nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: spread}}}]`
