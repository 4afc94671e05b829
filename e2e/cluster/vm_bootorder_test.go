package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/qemu/disk"
)

func TestAVirtualMachineThatPrefersAnotherDiskIsNotInstalled(t *testing.T) {
	old := taloslab.VMDisk{Serial: "OLD-SYSTEM", Size: 16 * mib, BootsFirst: true}
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion, Disks: []taloslab.VMDisk{old}}, func(s *vmSite) {
		if err := disk.WriteUEFI(s.Context(), old.File()); err != nil {
			s.Fatal(err)
		}
		const install = "sudo provision install --cluster k8s-prod --yes"
		s.bootWithAddress()
		wantOutput(s.T, s.lab, "provision plan --cluster k8s-prod", 0, old.Serial)
		s.enter(install + " --until configured")
		s.lab.Await(10*time.Minute, func(context.Context) error {
			if !s.vm.LogContains(disk.Marker) {
				return errors.New("the VM has not booted the old system")
			}
			return nil
		})

		s.lab.SetKeys("provision.yaml", "budgets: {minRebootInterval: 1s, installTimeout: 20s}\n")
		wantOutput(s.T, s.lab, install+" --node "+vmName, 1, old.Serial, "boot order")
		s.expectBoots(0, "Pxe", "Pxe", "")

		// As if the old disk were pulled.
		s.writeAt(old, make([]byte, old.Size), 0)
		s.lab.SetKeys("provision.yaml", "budgets: {minRebootInterval: 1s, installTimeout: 30m}\n")
		s.enter("provision bmc power cycle --cluster k8s-prod --node " + vmName)
		s.enter(install)
		s.enter("provision cluster kubeconfig k8s-prod")
		s.expect(s.ready(s.lab.Talos, s.lab.Talos))
		s.cutPower()
	})
}

func (s *vmSite) cutPower() {
	if got := s.talosctl("read /proc/sys/kernel/kexec_load_disabled"); got != "0" {
		s.Errorf("the installed system has kexec_load_disabled=%s", got)
	}
	oldBoot := s.talosctl("read /proc/sys/kernel/random/boot_id")
	if err := s.vm.PowerOff(s.Context()); err != nil {
		s.Fatal(err)
	}
	if err := s.vm.PowerOn(s.Context(), redfishtest.Boot{}); err != nil {
		s.Fatal(err)
	}
	s.lab.Await(10*time.Minute, func(ctx context.Context) error {
		var node corev1.Node
		if err := s.kubernetes().Get().Resource("nodes").Name(vmName).Do(ctx).Into(&node); err != nil {
			return err
		}
		if node.Status.NodeInfo.BootID == oldBoot || !taloslab.NodeReady(node) {
			return errors.New("the VM is not Ready in a new boot")
		}
		return nil
	})
}
