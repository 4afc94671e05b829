package cluster_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// A container ignores the three defaults of the version contract that this test checks.
func TestAVirtualMachineIsInstalledWithTheDefaults(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion}, func(s *vmSite) {
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready", (*vmSite).install},
			vmStep{"it runs the defaults of the version contract", (*vmSite).expectDefaults},
			vmStep{"it comes back from a power cut", (*vmSite).cutPower},
			vmStep{"a reinstallation keeps the user volume", (*vmSite).reinstall},
		)
	})
}

// Talos then installs the version that it runs, and does not reboot.
func TestAVirtualMachineWithoutAnInstallerImageBootsItsDisk(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion}, func(s *vmSite) {
		s.editConfig = s.deleteInstallerImage
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready, through its firmware", (*vmSite).install},
			vmStep{"it comes back from a power cut", (*vmSite).cutPower},
		)
	})
}

func (s *vmSite) deleteInstallerImage(config string) string {
	image := regexp.MustCompile(`(?m)^installer:\n +image: .*\n`)
	if !image.MatchString(config) {
		s.Fatal("the generated config has no installer image")
	}

	return image.ReplaceAllString(config, "")
}

func (s *vmSite) expectDefaults() {
	config := s.talosctl("get machineconfig v1alpha1 -o jsonpath='{.spec}' | grep -E '^(kind:|    install:)'")
	if !strings.Contains(config, "kind: UnattendedInstallConfig") || strings.Contains(config, "install:") {
		s.Errorf("only an UnattendedInstallConfig may have installed the VM, and its config has:\n%s", config)
	}

	// A process has a PID in each namespace from the node's down to its own.
	kubelet := s.talosctl(`processes | awk '/\/usr\/local\/bin\/kubelet / {print $2}'`)
	if pids := strings.Fields(s.talosctl("read /proc/" + kubelet + "/status | grep NSpid | cut -f 2-")); len(pids) != 2 {
		s.Errorf("the kubelet has the PIDs %q, and workload isolation gives it a PID namespace below the node's", pids)
	}

	if options := s.talosctl(`read /proc/mounts | awk '$2 == "/var" {print $4}'`); !strings.Contains(options, "nosuid,nodev") {
		s.Errorf("EPHEMERAL is mounted with %q, want nosuid and nodev", options)
	}
}

func (s *vmSite) reinstall() {
	pod := awaitServing(s.lab, s.kubernetes(), 1)
	s.enter("sudo provision install --cluster k8s-prod --node " + vmName + " --reinstall " + vmName)
	s.expect(s.ready(taloslab.TalosVersion, taloslab.TalosVersion))
	s.expectData(false)
	s.expectEvicted(pod)
}
