package cli_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestAKubeconfigComesFromAControlPlaneThatIsNotAtItsIP(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	ip := s.machine("node-01").IP
	edit(t, s.Fleet, "nodes/prod/node-01.yaml", "ip: "+ip.String(), "ip: "+ip.Next().Next().String())

	fetched := provision(t, "cluster", "kubeconfig", "prod", "--config", s.ConfigFile(), "--out", "-")
	fetched.says(t, exitDone, "server: https://"+ip.String())
}
