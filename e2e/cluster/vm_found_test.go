package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/internal/clock"
)

func TestAVirtualMachineThatIsOffKeepsItsTalosWhenTheStateIsLost(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.PreviousTalos}, func(s *vmSite) {
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready", (*vmSite).install},
			vmStep{"an empty state and a newer inventory leave it as it is", (*vmSite).findWithoutState},
		)
	})
}

// findWithoutState keeps the control plane off until the VM boots. Otherwise the cluster would list the VM, and it would be held.
func (s *vmSite) findWithoutState() {
	boots := len(s.vm.Boots())
	controlPlane := s.vm.Rack.Machines()[0]

	s.lab.SetKeys("provision.yaml", "state: /run/lab/home/empty-state\n")
	s.lab.SetKeys("nodes/k8s-prod/_defaults.yaml", "talosVersion: "+taloslab.TalosVersion+"\n")

	if err := errors.Join(s.vm.PowerOff(s.Context()), controlPlane.PowerOff(s.Context())); err != nil {
		s.Fatal(err)
	}

	poweredOn := make(chan error, 1)
	go func() {
		for len(s.vm.Boots()) == boots && s.Context().Err() == nil {
			_ = clock.Sleep(s.Context(), time.Second) // the loop sees the end of the test
		}
		poweredOn <- controlPlane.PowerOn(s.Context(), redfishtest.Boot{})
	}()

	s.enter("sudo provision --cluster k8s-prod --node " + vmName + " --yes")
	s.expectBoots(boots, "Pxe", "")
	if s.Failed() {
		return
	}
	if err := <-poweredOn; err != nil {
		s.Fatal(err)
	}

	s.expect(s.ready(s.lab.Talos, s.lab.Talos))
	s.expectData(true)
}
