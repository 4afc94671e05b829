package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The lab's bridge speaks no LACP, so the bond carries its traffic on one member, as on a switch with LACP fallback.
func TestAVirtualMachineThatHasBootedWithAnAddressGetsABond(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion}, func(s *vmSite) {
		s.bootWithAddress()

		s.lab.SetKeys(vmFile, fmt.Sprintf("bond: {mode: 802.3ad, members: [%q, %q]}\n", taloslab.FirstMAC, taloslab.SecondMAC))
		s.enter("sudo provision install --cluster k8s-prod --yes")
		s.enter("provision cluster kubeconfig k8s-prod")
		s.expect(s.ready(s.lab.Talos, s.lab.Talos))
		s.expectBoots(0, "Pxe", "Pxe", "Pxe", "")
		s.expectBond("bond0", s.address+"/")
		if status := s.talosctl("read /proc/net/bonding/bond0"); !strings.Contains(status, "802.3ad") {
			s.Errorf("the bond does not use LACP:\n%s", status)
		}
		s.cutPower()
	})
}

// expectBond checks that the bond has both NICs, and that only one link has the address.
func (s *vmSite) expectBond(link, address string) {
	s.Helper()
	if got := strings.Count(s.talosctl("read /proc/net/bonding/bond0"), "Slave Interface:"); got != 2 {
		s.Errorf("the bond has %d members, want 2", got)
	}
	addresses := s.talosctl("get addresses")
	if !strings.Contains(addresses, link+"/"+address) || strings.Count(addresses, "/"+address) != 1 {
		s.Errorf("only %s may have the address %s, and the VM has:\n%s", link, address, addresses)
	}
}
