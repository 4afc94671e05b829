package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestI9TheCommandForANodeHidesConfidentialMarks(t *testing.T) {
	t.Parallel()
	wanted := withPatches(t, "v1.13", map[string]string{
		"p/a.yaml":       "machine: {kubelet: {extraArgs: {node-labels: 'example.com/tier=gold'}}}\n",
		"p/private.yaml": "machine: {kubelet: {extraConfig: {registerWithTaints: [{key: hunter1, value: hunter2, effect: NoSchedule}]}}}\n",
	}).read(t)
	active, err := machineconfig.Parse(wanted.Data())
	if err != nil {
		t.Fatal(err)
	}
	const want = "kubectl label node n1 --overwrite example.com/tier=gold && kubectl taint node n1 --overwrite '…=…:NoSchedule'"
	for _, running := range []machineconfig.Config{active, withPatches(t, "v1.13", map[string]string{"p/a.yaml": sysctl("a", "1")}).read(t)} {
		if got := compare(t, running, wanted).MarkCommand("n1", active.Registration("").Missing(machineconfig.NodeObject{}), nil); got != want {
			t.Errorf("the command is %s", got)
		}
	}
	if got := compare(t, active, wanted).MarkCommand("n1", []machineconfig.Mark{{Key: "old", Value: "hunter3"}}, nil); strings.Contains(got, "hunter") {
		t.Errorf("a value of unknown origin is shown: %s", got)
	}
}
