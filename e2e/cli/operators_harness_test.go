package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

const (
	// longRecovery outlasts a turn that does not wait for it, of which a pod without a readiness probe takes 10 seconds.
	// A slow host can only hide a fault, and never fails a rollout that waits.
	longRecovery = 18 * time.Second
	// shortTimeout is a timeout that some step of a test outlasts.
	shortTimeout = 10 * time.Second
)

// operatorSite has one control plane, and workers from node-02 on. Its tests run one after the other.
type operatorSite struct {
	upgradeSite
	*standins.Cluster
	// earlier has the boots before the test.
	earlier map[string]int
}

func newOperatorSite(t *testing.T, workers int, o standins.Options) operatorSite {
	t.Helper()
	config := fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: workers}}, Kubernetes: true, TimeScale: 0.01,
		KernelTime: time.Second, // so that operators see a node go down
		PerChassis: 1,           // so that two can be down at once
	}
	s := newUpgradeSite(t, config)
	o.CountReboots = func(node string) int { return len(s.machine(node).Boots()) - 1 }

	return operatorSite{upgradeSite: s, Cluster: standins.Start(t, s.Kubernetes("prod"), o)}
}

// test runs a subtest, and leaves neither its rollout nor its cordons to the next.
func (s operatorSite) test(name string, run func(*testing.T, operatorSite)) {
	s.t.Run(name, func(t *testing.T) {
		own := operatorSite{upgradeSite: upgradeSite{t, s.Fleet}, Cluster: s.Cluster, earlier: s.boots()}
		t.Cleanup(own.abandon)
		run(t, own)
	})
}

func (s operatorSite) abandon() {
	s.provision("reboot", "--abandon", "--yes")

	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.t.Context()), patience)
	defer cancel()

	nodes, uncordon := s.Kubernetes("prod").Client.CoreV1().Nodes(), []byte(`{"spec": {"unschedulable": null}}`)
	for _, m := range s.Machines() {
		if _, err := nodes.Patch(ctx, m.Name, types.MergePatchType, uncordon, metav1.PatchOptions{}); err != nil {
			s.t.Error(err)
		}
	}
}

// configure changes provision.yaml until the test ends.
func (s operatorSite) configure(old, replacement string) {
	s.t.Helper()
	edit(s.t, s.Fleet, "provision.yaml", old, replacement)
	s.t.Cleanup(func() { edit(s.t, s.Fleet, "provision.yaml", replacement, old) })
}

func (s operatorSite) reboot(nodes string, flags ...string) result {
	s.t.Helper()

	return s.provision(append([]string{"reboot", "--node", nodes, "--yes"}, flags...)...)
}

// failure leaves out the plan and the progress, which name workloads too.
func (r result) failure() result {
	_, r.out, _ = strings.Cut(r.out, " Failed ")

	return r
}

// countReboots counts those of the test.
func (s operatorSite) countReboots(node string) int {
	return len(s.machine(node).Boots()) - s.earlier[node]
}

// wantRebooted checks that these nodes have rebooted once and no other has, and that none is cordoned.
func (s operatorSite) wantRebooted(want ...string) {
	s.t.Helper()
	got := make([]string, 0, len(want))
	for _, m := range s.Machines() {
		got = append(got, slices.Repeat([]string{m.Name}, s.countReboots(m.Name))...)
	}

	if !slices.Equal(got, want) {
		s.t.Errorf("%v have rebooted, want %v", got, want)
	}
	if cordoned := s.cordoned(); cordoned != nil {
		s.t.Errorf("%v are cordoned", cordoned)
	}
}

// wantCopies checks how few current copies some data has had, and how many it has now.
func wantCopies(t *testing.T, name string, data *standins.Data, fewest, now int) {
	t.Helper()
	if data.Fewest() < fewest || data.Current() != now {
		t.Errorf("%s was down to %d current copies and has %d now, want at least %d and %d", name, data.Fewest(), data.Current(), fewest, now)
	}
}

// rebootPlan is the result of a dry run.
type rebootPlan struct {
	rollout.Plan
	t      *testing.T
	status int
}

func (s operatorSite) planReboot(nodes string) rebootPlan {
	s.t.Helper()
	r := s.provision("reboot", "--node", nodes, "--dry-run", "-o", "json")

	plan := rebootPlan{t: s.t, status: r.status}
	if err := json.Unmarshal([]byte(r.out), &plan.Plan); err != nil {
		s.t.Fatalf("%v:\n%s%s", err, r.out, r.err)
	}

	return plan
}

// describe returns the findings with a code as one text.
func (p rebootPlan) describe(code finding.Code) string {
	var text strings.Builder
	for _, f := range p.All() {
		if f.Code == code {
			fmt.Fprintln(&text, f)
		}
	}

	return text.String()
}

func (p rebootPlan) wantNamed(code finding.Code, names ...string) {
	p.t.Helper()
	for _, name := range names {
		if !strings.Contains(p.describe(code), name) {
			p.t.Errorf("no finding %s names %s: %v", code, name, p.All())
		}
	}
}

func (p rebootPlan) wantUnnamed(code finding.Code, names ...string) {
	p.t.Helper()
	for _, name := range names {
		if strings.Contains(p.describe(code), name) {
			p.t.Errorf("the plan names %s: %s", name, p.describe(code))
		}
	}
}

func (p rebootPlan) wantNone(code finding.Code) {
	p.t.Helper()
	if found := p.describe(code); found != "" {
		p.t.Errorf("the plan has %s", found)
	}
}

func (p rebootPlan) wantHeld(want ...string) {
	p.t.Helper()
	var held []string
	for _, n := range p.Nodes {
		if n.Action == rollout.ActionHold {
			held = append(held, n.Node)
		}
	}

	slices.Sort(held)
	if !slices.Equal(held, want) {
		p.t.Errorf("%v are held, want %v: %v", held, want, p.All())
	}
}

// deployment returns the manifest of a Deployment with a readiness probe. podFields is a line of YAML.
func deployment(name string, replicas int, podFields string) string {
	return fmt.Sprintf(`
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      {{template "probed"}}
      %[3]s
`, name, replicas, podFields)
}

// threeWorkers are the workers of most sites.
func threeWorkers() []string { return []string{"node-02", "node-03", "node-04"} }

func (s operatorSite) getObject(path string, into any) {
	s.t.Helper()
	body, err := s.Kubernetes("prod").Client.CoreV1().RESTClient().Get().AbsPath(path).DoRaw(s.t.Context())
	if err == nil {
		err = json.Unmarshal(body, into)
	}

	if err != nil {
		s.t.Fatal(err)
	}
}

// awaitBudgets waits until the disruption controller has counted the pods of all budgets.
func (s operatorSite) awaitBudgets() {
	s.t.Helper()
	s.AwaitRound(s.t)

	isBehind := func(b policyv1.PodDisruptionBudget) bool {
		return b.Status.ObservedGeneration != b.Generation || b.Status.CurrentHealthy == 0 || b.Status.CurrentHealthy < b.Status.ExpectedPods
	}
	s.eventually("the status of the budgets", func() bool {
		var budgets policyv1.PodDisruptionBudgetList
		s.getObject("/apis/policy/v1/poddisruptionbudgets", &budgets)

		return !slices.ContainsFunc(budgets.Items, isBehind)
	})
}
