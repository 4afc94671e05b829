package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner"
)

// fleetWithSteps returns a cluster that is off and has no CNI. Its steps are a chart, and the script flux.sh.
func fleetWithSteps(t *testing.T) *fleet.Fleet {
	t.Helper()
	kubeapi.Need(t)
	helm := needs.Cached(t, "helm")
	f := startFleet(t, fleet.Config{Clusters: oneAndOne, MachineConfigs: true, Kubernetes: true, VIP: true, TalosVersion: "v1.14.1", TimeScale: 0.01})
	if err := os.CopyFS(filepath.Join(folderOf(f), "charts"), os.DirFS("testdata/charts")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(folderOf(f), "none.yaml"), "apiVersion: v1alpha1\nkind: KubeFlannelCNIConfig\n$patch: delete\n")
	edit(t, f, "nodes/prod/node-01.yaml", "labels:", "configPatches: [../../none.yaml]\nlabels:")
	edit(t, f, "nodes/prod/_defaults.yaml", "machineConfig:", `bootstrap:
- {name: cni, namespace: kube-system, manifests: "exec:`+helm+` template cni ../../charts/cni"}
- {name: flux, program: [sh, ../../flux.sh]}
machineConfig:`)
	return f
}

func TestBootstrapStepsTakeAClusterWithoutACNIToReady(t *testing.T) {
	t.Parallel()
	f := fleetWithSteps(t)
	var printed strings.Builder
	command := func(status int, args ...string) result {
		t.Helper()
		r := provision(t, append(args, "--config", f.ConfigFile())...)
		if printed.WriteString(r.out + r.err); r.status != status {
			t.Fatalf("%v: status %d, want %d\n%s%s", args, r.status, status, r.out, r.err)
		}
		return r
	}
	script, runs := filepath.Join(folderOf(f), "flux.sh"), filepath.Join(folderOf(f), "runs")
	const counted = "grep -q client-key-data $KUBECONFIG && echo run >> ../../runs"
	command(exitDone, "inventory", "validate")
	for _, format := range []string{"table", "markdown", "json"} {
		if r := command(exitDone, "plan", "prod", "-o", format); !strings.Contains(r.out, "applies 4 objects") || !strings.Contains(r.out, "flux") {
			t.Errorf("the plan as %s:\n%s", format, r.out)
		}
	}

	writeFile(t, script, "cat $KUBECONFIG; exit 7")
	if r := command(exitFailed, "install", "prod", "--yes"); !strings.Contains(r.err, "status 7") {
		t.Errorf("the failure is not told:\n%s", r.err)
	}
	if _, err := f.Kubernetes("prod").Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), "cni", metav1.GetOptions{}); err != nil {
		t.Error(err)
	}
	writeFile(t, script, counted)
	command(exitRefused, "install", "prod") // nobody confirms the step
	last := states(lastEvents(t, command(exitDone, "install", "prod", "--yes", "-o", "json").out))
	if last["node-01"] != "Ready" || last["node-02"] != "Ready" {
		t.Errorf("the nodes end in %v", last)
	}
	command(exitDone, "install", "prod")
	command(exitDone, "cluster", "bootstrap", "prod", "--step", "flux", "--dry-run")
	command(exitDone, "cluster", "bootstrap", "prod", "--step", "flux", "--yes")

	startDaemon(t, f)
	command(exitUsage, "cluster", "bootstrap", "prod", "--step", "argo")
	command(exitRefused, "cluster", "bootstrap", "prod", "--step", "flux")
	command(exitDone, "cluster", "bootstrap", "prod", "--step", "cni,flux", "--yes")
	var plan provisioner.Plan
	if err := json.Unmarshal([]byte(command(exitDone, "cluster", "bootstrap", "prod", "-o", "json").out), &plan); err != nil || len(plan.Bootstrap) != 2 || plan.Bootstrap[1].Action != provisioner.StepDone {
		t.Errorf("the status is %+v, %v", plan.Bootstrap, err)
	}
	if text, _ := os.ReadFile(runs); string(text) != "run\nrun\nrun\n" {
		t.Errorf("the program has run %q, want three times", text)
	}
	if diff := cmp.Diff([]int{1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	command(exitDone, "events", "prod", "-o", "json")
	if text := printed.String(); strings.Contains(text, "hunter2") || strings.Contains(text, "client-key-data") {
		t.Errorf("I9: a secret was printed:\n%s", text)
	}
}
