package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestOnRealTalosOnlyAFailureThatHasSurvivedABootIsAWarning(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 30*time.Minute, func(l *taloslab.Lab) {
		const unknownSysctl = "apiVersion: v1alpha1\nkind: SysctlConfig\nparams: {net.ipv4.%s: '1'}\n"
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, Patch: fmt.Sprintf(unknownSysctl, "since_boot")})
		worker := c.Nodes[1]
		adopt(l, c)
		l.WriteFile("provision.yaml", "state: /run/lab/home/state\nipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nbudgets: {minRebootInterval: 1s}\n")
		reboot := "provision reboot --cluster prod --no-snapshot --single-node --node " + worker.Name
		enter(l, "set -o pipefail; until provision cluster health prod | grep KernelParamSpecController; do sleep 3; done; "+reboot)

		l.WriteFile("prod/later.yaml", fmt.Sprintf(unknownSysctl, "added_later"))
		c.Type("talosctl -n "+worker.Address.String()+" patch mc -p @later.yaml", time.Minute)
		enter(l, "until provision cluster health prod | grep acceptFailingControllers; do sleep 3; done; "+reboot+"; test $? = 3")
		if worker.Boots() != 2 {
			t.Errorf("the worker has booted %d times, want 2", worker.Boots())
		}
		l.SetKeys("nodes/prod/_defaults.yaml", "upgrade: {acceptFailingControllers: [runtime.KernelParamSpecController]}\n")
		enter(l, reboot+" --dry-run")
	})
}
