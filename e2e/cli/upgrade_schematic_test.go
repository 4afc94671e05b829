package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory/schematic"
)

// After the first upgrade, the node reports the content of its schematic.
func TestAPlanNamesTheExtensionsThatASchematicFileChanges(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{RegisterSchematics: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "bmc:", "schematic: ../../schematic.yaml\nextraConfigPatches: [../../image.yaml.tmpl]\nbmc:")
	put(t, s.Fleet, "image.yaml.tmpl", "machine: {install: {image: 'factory.talos.dev/metal-installer/{{ .schematicID }}:{{ .talosVersion }}'}}\n")
	set := func(extension, arg string) {
		put(t, s.Fleet, "schematic.yaml", "customization: {extraKernelArgs: ["+arg+"], systemExtensions: {officialExtensions: ["+extension+"]}}\n")
	}
	set("siderolabs/iscsi-tools", "talos.environment=https_proxy=hunter2")
	s.command(append([]string{"--yes"}, withoutKubernetes...)...).says(t, exitDone, "adds extensions siderolabs/iscsi-tools")

	set("siderolabs/zfs", "quiet")
	r := s.provision("plan", "--cluster", "prod", "-o", "json")
	var plan printedPlan
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil || len(plan.Rollouts) == 0 || len(plan.Rollouts[0].Nodes) != 1 || strings.Contains(r.out, "hunter2") {
		t.Fatalf("%+v: %v", r, err)
	}
	want := &schematic.Diff{
		AddedExtensions: []string{"siderolabs/zfs"}, RemovedExtensions: []string{"siderolabs/iscsi-tools"},
		AddedKernelArgs: []string{"quiet"}, RemovedKernelArgs: []string{"talos.environment=[hidden]"},
	}
	got := plan.Rollouts[0].Nodes[0]
	if diff := cmp.Diff(want, got.Schematic); diff != "" || !strings.HasSuffix(got.Change, want.String()) {
		t.Errorf("%s (-want +got):\n%s", got.Change, diff)
	}
}
