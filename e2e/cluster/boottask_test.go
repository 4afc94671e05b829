package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestTheHealthOfRealTalosNamesTheTaskThatHasStoppedItsBoot(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1}, bootWithAnAbsentFile)
}

func bootWithAnAbsentFile(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	talosctl := fmt.Sprintf("talosctl --talosconfig %s -n %s ", c.Talosconfig, c.Nodes[0].Address)
	l.WriteFile("file.yaml", "machine: {files: [{path: /etc/absent, op: overwrite, permissions: 0o644, content: text}]}\n")
	enter(l, talosctl+"patch machineconfig --mode staged -p @file.yaml && "+talosctl+"reboot --wait=false")
	enter(l, "until "+talosctl+"logs machined | grep -A 5 'failed, rebooting'; do sleep 2; done")

	// provision does not look for a failed task on a node that has this service.
	if services := shell(l, talosctl+"services"); strings.Contains(services, "trustd") {
		t.Errorf("Talos has started trustd, although its boot has stopped:\n%s", services)
	}
	wantOutput(t, l, "provision cluster health prod", 1, "writeUserFiles", "file must exist")
}
