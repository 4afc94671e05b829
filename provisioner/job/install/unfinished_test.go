package install

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// byRole has no config for a node that is to generate one, as if that had no role.
type byRole struct{ configs }

func (c byRole) Render(n inventory.Node) (machineconfig.Config, bool, error) {
	if n.GeneratesConfig() {
		return machineconfig.Config{}, false, machineconfig.ErrNoRole
	}
	return c.configs.Render(n)
}

// I13, I14: a node without a role may be a control plane that has lost it.
func TestI14ANodeWithoutARoleAllowsABootstrapOnlyIfItIsNew(t *testing.T) {
	t.Parallel()
	const host = "10.0.0.3"
	board := identity.Facts{Serial: "S3", UUID: "33333333-3333-4333-8333-333333333334"}
	for name, tt := range map[string]struct {
		ip         string
		answer     talos.Observation
		runs       talos.Running
		bootstraps int
	}{
		"discovered and off":    {bootstraps: 1},
		"in maintenance":        {ip: host, answer: talos.Observation{State: talos.Maintenance, Facts: board}, bootstraps: 1},
		"silent at its address": {ip: host},
		"a running member":      {ip: host, answer: talos.Observation{State: talos.Configured}, runs: etcdOf(board, false)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{
				running: map[string]talos.Running{"10.0.0.1": etcdOf(board1, true), "10.0.0.2": etcdOf(board2, true), host: tt.runs},
				answers: map[string]talos.Observation{host: tt.answer},
			}
			c, first, _ := inLife(t, s, lifecycle.Installed, stepNone)
			c.env.inventory.Configs = byRole{configs{first.config}}
			c.env.inventory.Nodes = append(c.env.inventory.Nodes, inventory.Node{
				Name: "node-3", Cluster: "a", Install: true, IP: tt.ip, Serial: board.Serial, UUID: board.UUID, SecretsBundle: "secrets.yaml",
			})
			c.env.fleet.Replace(c.env.inventory.Nodes)
			if err := first.join.etcd.bootstrap(t.Context()); err != nil || len(s.bootstraps) != tt.bootstraps {
				t.Errorf("bootstraps %v, %v; it waits because %q", s.bootstraps, err, first.join.etcd.obstacle)
			}
		})
	}
}
