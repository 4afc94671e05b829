package cluster_test

import "github.com/talos-provision/provision/e2e/internal/taloslab"

// findWithoutState lets an empty state and a newer inventory meet the VM while it is off. Afterwards the site is as before.
func (s *vmSite) findWithoutState() {
	const defaults = "nodes/k8s-prod/_defaults.yaml"

	boots := len(s.vm.Boots())
	s.enter("cp provision.yaml provision.kept")
	s.lab.SetKeys("provision.yaml", "state: /run/lab/home/empty-state\n")
	s.lab.SetKeys(defaults, "talosVersion: "+taloslab.TalosVersion+"\n")

	if err := s.vm.PowerOff(s.Context()); err != nil {
		s.Fatal(err)
	}

	s.enter("sudo provision --cluster k8s-prod --yes")
	s.expectBoots(boots, "Pxe", "")
	s.expect(s.ready(s.lab.Talos, s.lab.Talos))
	s.expectData(true)

	s.enter("mv provision.kept provision.yaml")
	s.lab.SetKeys(defaults, "talosVersion: "+s.lab.Talos+"\n")
}
