package compare_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

func TestI9TheCommandForANodeHidesConfidentialMarks(t *testing.T) {
	t.Parallel()
	wanted := configtest.WithPatches(t, "v1.13", map[string]string{
		"p/a.yaml":       "machine: {kubelet: {extraArgs: {node-labels: 'example.com/tier=gold'}}}\n",
		"p/private.yaml": "machine: {kubelet: {extraConfig: {registerWithTaints: [{key: hunter1, value: hunter2, effect: NoSchedule}]}}}\n",
	}).Read(t)
	active, err := machineconfig.Parse(wanted.Data())
	if err != nil {
		t.Fatal(err)
	}
	const want = "kubectl label node n1 --overwrite example.com/tier=gold && kubectl taint node n1 --overwrite '…=…:NoSchedule'"
	for _, running := range []machineconfig.Config{active, configtest.WithPatches(t, "v1.13", map[string]string{"p/a.yaml": configtest.Sysctl("a", "1")}).Read(t)} {
		if got := configtest.Compare(t, running, wanted).MarkCommand("n1", compare.RegistrationOf(active, "").Missing(compare.NodeObject{}), nil); got != want {
			t.Errorf("the command is %s", got)
		}
	}
	if got := configtest.Compare(t, active, wanted).MarkCommand("n1", []compare.Mark{{Key: "old", Value: "hunter3"}}, nil); strings.Contains(got, "hunter") {
		t.Errorf("a value of unknown origin is shown: %s", got)
	}
}
