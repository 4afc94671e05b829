package machines_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

func withArguments(args ...string) *schematic.Schematic {
	var s schematic.Schematic
	s.Customization.ExtraKernelArgs = args

	return &s
}

func TestTheSourceOfABootFollowsFromItsCommandLine(t *testing.T) {
	t.Parallel()

	for cmdline, want := range map[string]record.BootSource{
		"talos.platform=metal " + commandline.Initrd:     record.FromNetwork,
		"talos.platform=metal talos.halt_if_installed=1": record.FromMedia,
		"BOOT_IMAGE=/A/vmlinuz talos.platform=metal":     record.FromDisk,
	} {
		if got := machines.DescribeBoot(talos.Running{Cmdline: cmdline, SystemDisk: "/dev/sda"}, nil).Source; got != want {
			t.Errorf("%q is from %q, want %q", cmdline, got, want)
		}
	}

	if got := machines.DescribeBoot(talos.Running{}, nil).Source; got != "" {
		t.Errorf("a node that reports nothing is from %q", got)
	}
}

func TestI9ABootKeepsNoArgumentWithASecret(t *testing.T) {
	t.Parallel()

	content := withArguments("net.ifnames=0 talos.config.oauth.client_secret=hunter2", "pci=realloc=off")

	if got := machines.DescribeBoot(talos.Running{}, content).Contents.KernelArgs; !slices.Equal(got, []string{"net.ifnames=0", "pci=realloc=off"}) {
		t.Errorf("the arguments are %q", got)
	}
}

func TestAnISOOnlyBootsOverAnInstallationIfItsSchematicRemovesTheHalt(t *testing.T) {
	t.Parallel()

	n := inventory.Node{BMC: inventory.BMC{Address: "bmc", Boot: "virtual-media"}}
	if machines.CheckBootOver(n) == nil {
		t.Error("a plain ISO is accepted")
	}

	n.Schematic = withArguments("-talos.halt_if_installed")
	if err := machines.CheckBootOver(n); err != nil {
		t.Error(err)
	}
}
