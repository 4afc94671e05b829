package cli_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// quorumOnLocalVolumes has a member on each of three workers.
const quorumOnLocalVolumes = `{{range $i, $node := list "node-02" "node-03" "node-04"}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local-{{$i}}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: quorum, name: data-member-{{$i}}}
  local: {path: /var/mnt/data}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [
    {key: kubernetes.io/hostname, operator: In, values: [{{$node}}]}]}]}}
{{end}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: member}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  selector: {matchLabels: {app: member}}
  template: {metadata: {labels: {app: member}}, spec: { {{- template "probed"}}}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
` + budgetOfMembers

const budgetOfMembers = `
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: member}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: member}}}
`

// rebootHastily has a timeout for the drain that the whole drain outlasts.
func (s operatorSite) rebootHastily(nodes string, flags ...string) result {
	s.t.Helper()

	return s.reboot(nodes, append(flags, "--drain-timeout", shortTimeout.String())...)
}

func TestI27TheOnlyWorkerIsNeverLeftCordoned(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 1, standins.Options{})

	site.test("the drain evicts the controller that would detach a volume", func(t *testing.T, s operatorSite) {
		s.StartAttacher(t, standins.AttacherOptions{Clients: 1, Node: "node-02"})

		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		if s.Apps.CountReady(t.Context(), standins.AttacherNamespace, "client") != 1 {
			t.Error("the client of the volume is down")
		}
	})

	// The second member stays because the first has nowhere to go.
	site.test("a drain that cannot end is undone", func(t *testing.T, s operatorSite) {
		s.Apply(t, "pair", deployment("member", 2, "")+deployment("web", 1, "")+budgetOfMembers)
		s.AwaitReady(t, "pair", 3)
		s.awaitBudgets()

		s.rebootHastily("node-02").failure().says(t, exitFailed, string(rollout.VerdictDrain), "pair/member")
		members, web := s.Apps.CountReady(t.Context(), "pair", "member"), s.Apps.CountReady(t.Context(), "pair", "web")
		if members != 2 || web != 1 {
			t.Errorf("the command has ended with %d Ready members and %d Ready web servers", members, web)
		}
		s.wantRebooted()

		budgets := s.Kubernetes("prod").Client.PolicyV1().PodDisruptionBudgets("pair")
		if err := budgets.Delete(t.Context(), "member", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		s.provision("resume", "--yes").says(t, exitDone)
		s.wantRebooted("node-02")
	})
}

func TestI27ADrainThatMakesProgressOutlastsItsTimeout(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{})

	site.test("twelve VMs migrate, two at a time", func(t *testing.T, s operatorSite) {
		vms := make([]standins.VM, 0, 12)
		for i := range 12 {
			vms = append(vms, standins.VM{Name: fmt.Sprint("guest", i), Node: "node-02", Strategy: standins.LiveMigrate, HasHotplugDisk: i == 0})
		}
		kubevirt := s.StartKubeVirt(t, shortTimeout/5, vms...)

		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		if stopped := kubevirt.ShutDown(); stopped != nil {
			t.Errorf("%v were shut down", stopped)
		}
	})

	site.test("our reboot of another node holds the budget", func(t *testing.T, s operatorSite) {
		s.Apply(t, "quorum", quorumOnLocalVolumes)
		s.AwaitReady(t, "quorum", 3)
		s.awaitBudgets()
		fewest := s.WatchReady(t, "quorum", nil)

		var firmware sync.WaitGroup
		defer firmware.Wait()
		resume := s.PausePOST()
		firmware.Go(func() {
			defer resume()
			s.eventually("a reboot", func() bool { return len(s.running()) < len(s.Machines()) })
			time.Sleep(2 * shortTimeout)
		})

		s.rebootHastily("node-[02-03]", "--max-unavailable", "2").says(t, exitDone)
		s.wantRebooted("node-02", "node-03")
		if fewest() < 2 {
			t.Errorf("the quorum was down to %d members", fewest())
		}
	})

	site.test("both replicas of a slow starter share the node", func(t *testing.T, s operatorSite) {
		s.Apply(t, "slow", deployment("slow", 2, `{{template "prefers" "node-02"}}`))
		s.AwaitReady(t, "slow", 2)
		fewest := s.WatchReady(t, "slow", nil)
		s.Apps.Set("slow", func(pod *corev1.Pod, _ int) kubeapps.State {
			if pod.Spec.NodeName != "node-02" && time.Since(pod.CreationTimestamp.Time) < shortTimeout*3/2 {
				return kubeapps.Starting
			}

			return kubeapps.Ready
		})

		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		if fewest() == 0 {
			t.Error("no replica was Ready")
		}
	})

	site.test("two replicas share a ReadWriteOnce volume", func(t *testing.T, s operatorSite) {
		s.StartAttacher(t, standins.AttacherOptions{Clients: 2, Node: "node-02"})
		// They must move together, as they have come.
		s.setUnschedulable("node-04", "true")

		s.rebootHastily("node-02").says(t, exitDone)
		s.setUnschedulable("node-04", "null")
		s.wantRebooted("node-02")
	})
}

func TestI27ADrainWaitsForWhatEndsByItself(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{})

	site.test("Ceph recovers for longer than the timeout", func(t *testing.T, s operatorSite) {
		rook := s.StartRook(t, standins.RookOptions{Nodes: threeWorkers(), ManagePodBudgets: true})
		rook.SetRecovery("node-02", longRecovery+shortTimeout)
		fewestMonitors := s.WatchReady(t, standins.RookNamespace, labels.Set{"app": "rook-ceph-mon"})

		s.rebootHastily("node-[02-03]").says(t, exitDone)
		s.wantRebooted("node-02", "node-03")
		wantCopies(t, "Rook", rook.Data, 2, 3)
		if fewestMonitors() < 2 {
			t.Errorf("Ceph was down to %d monitors", fewestMonitors())
		}
	})

	site.test("one VM migrates for longer than the timeout", func(t *testing.T, s operatorSite) {
		kubevirt := s.StartKubeVirt(t, shortTimeout*3/2, standins.VM{Name: "large", Node: "node-02", Strategy: standins.LiveMigrate})

		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		if stopped := kubevirt.ShutDown(); stopped != nil {
			t.Errorf("%v were shut down", stopped)
		}
	})

	site.test("Longhorn moves a replica for longer than the timeout", func(t *testing.T, s operatorSite) {
		volume := standins.Volume{Name: "pvc-large", Nodes: []string{"node-02", "node-03"}, PodNode: "node-03", CopyTime: shortTimeout * 3 / 2}
		longhorn := s.StartLonghorn(t, threeWorkers(), volume)
		longhorn.SetPolicy(t, standins.BlockForEviction)

		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		wantCopies(t, "Longhorn", longhorn.Data("pvc-large"), 2, 2)
	})

	site.test("but not for a replica that has nowhere to go", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-wide", Nodes: threeWorkers(), PodNode: "node-03"})
		longhorn.SetPolicy(t, standins.BlockForEviction)

		s.rebootHastily("node-02").failure().says(t, exitFailed, string(rollout.VerdictDrain), "pvc-wide", "node-drain-policy")
		s.wantRebooted()
	})

	site.test("the jobs of GitLab and GitHub finish", func(t *testing.T, s operatorSite) {
		runners := s.StartRunners(t, 3*time.Second, threeWorkers()...)

		s.planReboot("node-[02-04]").wantHeld()
		s.reboot("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
		if finished, killed := runners.Count(); finished != 2 || killed != 0 {
			t.Errorf("%d jobs have finished, and %d were killed", finished, killed)
		}
	})

	site.test("but not for the attachment of a deleted volume", func(t *testing.T, s operatorSite) {
		s.StartAttacher(t, standins.AttacherOptions{Node: "node-02", HasLeftover: true})

		s.planReboot("node-02").wantNamed(finding.CodeDowntime, standins.LeftoverAttachment)
		s.rebootHastily("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
	})
}
