package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

// Talos 1.14 installs itself while the cluster runs, if its config has the documents for this. The
// test uses the documents that `provision cluster init` writes.
func TestAClusterOfTalos114GoesFromPoweredOffToReady(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, MachineConfigs: true, TalosVersion: "v1.14.1",
		TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
	})
	dir := filepath.Dir(f.ConfigFile())
	out := filepath.Join(dir, "made")
	made := provision(t, "cluster", "init", "prod", "--config", f.ConfigFile(), "--endpoint", "https://k8s.example.com:6443", "--install-disk", "/dev/vda", "--out", out)
	if made.status != exitDone {
		t.Fatalf("status %d: %s", made.status, made.err)
	}
	defaults, err := os.ReadFile(filepath.Join(dir, "nodes/prod/_defaults.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	kept := slices.DeleteFunc(strings.Split(string(defaults), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "machineConfig:") || strings.HasPrefix(line, "talosconfig:")
	})
	writeFile(t, filepath.Join(dir, "nodes/prod/_defaults.yaml"), strings.Join(kept, "\n")+
		"machineConfig: ../../made/{{ .labels.role }}.yaml\nconfigPatches: [../../made/node.yaml.tmpl]\ntalosconfig: ../../made/talosconfig\n")
	r, last := provisionCluster(t, f, "prod")
	if diff := cmp.Diff(map[string]string{"node-01": "Ready", "node-02": "Ready"}, states(last)); diff != "" || r.status != exitDone {
		t.Errorf("status %d, last states (-want +got):\n%s\n%s", r.status, diff, r.err)
	}
	if diff := cmp.Diff([]int{1, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}
