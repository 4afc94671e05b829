package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
)

// stepsSite is a cluster that is off and has no CNI. Its steps are a chart, and a script on the host.
type stepsSite struct {
	*fleet.Fleet
	t            *testing.T
	helm, script string
	printed      strings.Builder
}

func newStepsSite(t *testing.T) *stepsSite {
	t.Helper()
	kubeapi.Need(t)
	helm := needs.Cached(t, "helm") + " template cni ../../charts/cni"
	f := startFleet(t, fleet.Config{Clusters: oneAndOne, MachineConfigs: true, Kubernetes: true, VIP: true, TalosVersion: "v1.14.1", TimeScale: 0.01})
	s := &stepsSite{Fleet: f, t: t, helm: helm, script: filepath.Join(folderOf(f), "flux.sh")}
	if err := os.CopyFS(filepath.Join(folderOf(f), "charts"), os.DirFS("testdata/charts")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(folderOf(f), "configs/none.yaml"), "apiVersion: v1alpha1\nkind: KubeFlannelCNIConfig\n$patch: delete\n")
	edit(t, f, "nodes/prod/node-01.yaml", "labels:", "configPatches: [../../configs/none.yaml]\nlabels:")
	edit(t, f, "nodes/prod/_defaults.yaml", "machineConfig:", `bootstrap:
- {name: cni, namespace: kube-system, manifests: "exec:`+helm+`"}
- {name: flux, program: [sh, `+s.script+`]}
machineConfig:`)
	return s
}

func (s *stepsSite) command(status int, args ...string) result {
	s.t.Helper()
	r := provision(s.t, append(args, "--config", s.ConfigFile())...)
	if s.printed.WriteString(r.out + r.err); r.status != status {
		s.t.Fatalf("%v: status %d, want %d\n%s%s", args, r.status, status, r.out, r.err)
	}
	return r
}

// scriptEndsWith writes the script. It counts the runs in which it has a kubeconfig.
func (s *stepsSite) scriptEndsWith(text string) {
	writeFile(s.t, s.script, "grep -q client-key-data $KUBECONFIG && echo >> $0.runs\n"+text)
}

func (s *stepsSite) runs() int {
	text, _ := os.ReadFile(s.script + ".runs") // it is missing before the first
	return len(text)
}

func (s *stepsSite) wantRuns(want int) {
	s.t.Helper()
	if got := s.runs(); got != want {
		s.t.Fatalf("the script has run %d times, want %d", got, want)
	}
}

func TestBootstrapStepsTakeAClusterWithoutACNIToReady(t *testing.T) {
	t.Parallel()
	s := newStepsSite(t)
	s.command(exitDone, "inventory", "validate")
	for _, format := range []string{"table", "markdown", "json"} {
		if r := s.command(exitDone, "plan", "prod", "-o", format); !strings.Contains(r.out, "applies 4 objects") || !strings.Contains(r.out, "flux") {
			t.Errorf("the plan as %s:\n%s", format, r.out)
		}
	}
	s.scriptEndsWith("cat $KUBECONFIG; exit 7")
	if r := s.command(exitFailed, "install", "prod", "--yes"); !strings.Contains(r.err, "status 7") {
		t.Errorf("the failure is not told:\n%s", r.err)
	}
	if _, err := s.Kubernetes("prod").Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), "cni", metav1.GetOptions{}); err != nil {
		t.Error(err)
	}
	s.command(exitDone, "cluster", "bootstrap", "prod", "--dry-run").
		isShown(t, "docs/bootstrap.md", "provision cluster bootstrap k8s-prod --dry-run", "helm", needs.Cached(t, "helm"), "runs flux", "runs sh")
	s.scriptEndsWith("")
	s.command(exitRefused, "install", "prod") // nobody confirms the step
	last := states(lastEvents(t, s.command(exitDone, "install", "prod", "--yes", "-o", "json").out))
	if last["node-01"] != "Ready" || last["node-02"] != "Ready" {
		t.Errorf("the nodes end in %v", last)
	}
	s.command(exitDone, "install", "prod")
	s.command(exitDone, "cluster", "bootstrap", "prod", "--step", "flux", "--dry-run")
	s.wantRuns(2)
	s.command(exitDone, "cluster", "bootstrap", "prod", "--step", "flux", "--yes")
	s.wantRuns(3)
	s.takeFieldBack()
	if diff := cmp.Diff([]int{1, 1}, powerOns(s.Fleet)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	s.command(exitDone, "install", "prod", "--reinstall", "node-[01-02]", "--accept-data-loss", "--yes")
	s.wantRuns(4)

	s.followGit()
	s.command(exitDone, "events", "prod", "-o", "json")
	if text := s.printed.String(); strings.Contains(text, "hunter2") || strings.Contains(text, "client-key-data") {
		t.Errorf("I9: a secret was printed:\n%s", text)
	}
}

// takeFieldBack reruns a step after somebody has edited one of its objects.
func (s *stepsSite) takeFieldBack() {
	err := s.Kubernetes("prod").Client.AppsV1().RESTClient().Patch(types.MergePatchType).Namespace("kube-system").Resource("daemonsets").Name("cni").
		Param("fieldManager", "kubectl-edit").Body([]byte(`{"spec": {"template": {"spec": {"volumes": [{"name": "config", "hostPath": {"path": "/etc/cni/net.d/"}}]}}}}`)).Do(s.t.Context()).Error()
	if err != nil {
		s.t.Fatal(err)
	}
	for i, flag := range []string{"--dry-run", "--yes"} { // a run names it in its plan, and in an event
		if r := s.command(exitDone, "cluster", "bootstrap", "prod", "--step", "cni", flag); strings.Count(r.out+r.err, ".hostPath.path") != i+1 {
			s.t.Errorf("%s does not name the field:\n%s%s", flag, r.out, r.err)
		}
	}
}

// followGit runs the steps again in the checkout of a daemon, which is killed during the second (I8).
func (s *stepsSite) followGit() {
	t, r, before := s.t, newSignedRepository(s.t), s.runs()
	for _, folder := range []string{"nodes", "configs", "charts"} {
		if err := os.Rename(filepath.Join(folderOf(s.Fleet), folder), filepath.Join(r.dir, folder)); err != nil {
			t.Fatal(err)
		}
	}
	r.commit("the cluster", false)
	allow := fmt.Sprintf("%s, bootstrap.manifests.exec: [%s], bootstrap.program: [sh %s]", allowBMCFiles(s.Fleet), s.helm, s.script)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("serve:\n  git: {url: 'file://%s', path: nodes, allow: {%s}}\ntalos:\n", r.dir, allow))
	d := startDaemon(t, s.Fleet)
	s.command(exitUsage, "cluster", "bootstrap", "prod", "--step", "argo")
	s.command(exitRefused, "cluster", "bootstrap", "prod", "--step", "flux")
	s.command(exitDone, "cluster", "bootstrap", "prod", "--step", "cni", "--yes")

	s.scriptEndsWith("exec sleep 600")
	request := api.RunRequest{Cluster: "prod", Bootstrap: true, Steps: "cni,flux"}
	answer, err := d.Plan(t.Context(), request)
	if request.Digest = answer.Digest; err == nil {
		_, err = d.Start(t.Context(), request)
	}
	if err != nil {
		t.Fatal(err)
	}
	d.until("the script", func() bool { return s.runs() > before })
	d.kill()
	s.printed.WriteString(d.log.String())
	s.scriptEndsWith("")
	d = startDaemon(t, s.Fleet)
	d.until("the end of the run", func() bool { return !d.runs()[0].Finished.IsZero() })
	s.wantRuns(before + 2)
	var plan api.Plan
	err = json.Unmarshal([]byte(s.command(exitDone, "cluster", "bootstrap", "prod", "-o", "json").out), &plan)
	if err != nil || len(plan.Bootstrap) != 2 || plan.Bootstrap[1].Action != api.StepDone {
		t.Errorf("the status is %+v, %v", plan.Bootstrap, err)
	}
	s.retireChart(r.dir)
	d.afterEdit(func() { r.commit("hand the CNI over to Flux", false) })
	err = json.Unmarshal([]byte(s.command(exitDone, "cluster", "bootstrap", "prod", "-o", "json").out), &plan)
	if err != nil || len(plan.Bootstrap) != 1 || plan.Bootstrap[0].Action != api.StepDone {
		t.Errorf("after a step was retired, the status is %+v, %v", plan.Bootstrap, err)
	}
	if _, err := s.Kubernetes("prod").Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), "cni", metav1.GetOptions{}); err != nil {
		t.Errorf("after its step was retired: %v", err)
	}
}

// retireChart deletes the step cni together with its chart, as docs/bootstrap.md says.
func (s *stepsSite) retireChart(repository string) {
	defaults := filepath.Join(repository, "nodes/prod/_defaults.yaml")
	writeFile(s.t, defaults, regexp.MustCompile(`- \{name: cni.*\n`).ReplaceAllString(textOf(s.t, defaults), ""))
	if err := os.RemoveAll(filepath.Join(repository, "charts")); err != nil {
		s.t.Fatal(err)
	}
	s.command(exitDone, "inventory", "validate", "--inventory", filepath.Join(repository, "nodes"))
}
