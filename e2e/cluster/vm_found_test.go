package cluster_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestAVirtualMachineThatIsOffKeepsItsTalosWhenTheStateIsLost(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.PreviousTalos}, func(s *vmSite) {
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready", (*vmSite).install},
			vmStep{"an empty state and a newer inventory leave it as it is", (*vmSite).findWithoutState},
		)
	})
}

func (s *vmSite) findWithoutState() {
	const defaults = "nodes/k8s-prod/_defaults.yaml"

	boots := len(s.vm.Boots())
	s.lab.SetKeys("provision.yaml", "state: /run/lab/home/empty-state\n")
	s.lab.SetKeys(defaults, "talosVersion: "+taloslab.TalosVersion+"\n")

	if err := s.vm.PowerOff(s.Context()); err != nil {
		s.Fatal(err)
	}

	s.enter("sudo provision --cluster k8s-prod --yes")
	s.expectBoots(boots, "Pxe", "")
	s.expect(s.ready(s.lab.Talos, s.lab.Talos))
	s.expectData(true)
}
