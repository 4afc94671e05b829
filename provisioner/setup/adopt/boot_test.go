package adopt

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

func memberWith(t *testing.T, text string) *member {
	t.Helper()
	config, err := machineconfig.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return &member{config: config}
}

func TestI16AdoptionKeepsTheClustersOwnImageFactory(t *testing.T) {
	for _, c := range []struct {
		running, configured, want string
		noted                     bool
	}{
		{"factory.talos.dev", "", "", false},
		{"factory.talos.dev", "mirror.example", "", true},
		{"kiln.example", "", "kiln.example", false},
		{"kiln.example:5000/talos", "mirror.example", "kiln.example:5000/talos", false},
	} {
		p := &Plan{options: Options{Registry: c.configured}}
		n := p.withRegistry(inventory.Node{}, memberWith(t, "machine: {install: {image: '"+c.running+"/installer/"+strings.Repeat("a", 64)+":v1.13.8'}}"))
		if n.InstallerRegistry != c.want || len(p.Notes) > 0 != c.noted {
			t.Errorf("%+v: the registry is %q, with the notes %q", c, n.InstallerRegistry, p.Notes)
		}
	}
}

func TestI9KernelArgsAreThoseOfTheNodeWithoutSecretsAndWithoutThoseOfOneBoot(t *testing.T) {
	const required = "talos.platform=metal slab_nomerge pti=on"
	m := memberWith(t, "machine: {install: {extraKernelArgs: [iommu=pt, -selinux]}}")
	m.Running = talos.Running{Version: "v1.13.9", Cmdline: "BOOT_IMAGE=/A/vmlinuz talos.platform=nocloud talos.config=[hidden] console=ttyS1 slab_nomerge= pti=on " +
		"ip=10.0.0.1::::n1 bond=bond0:a,b talos.experimental.wipe=system x.token=hunter2 talos.logging.kernel=tcp://me:hunter3@10.0.0.5"}
	if got := kernelArgs(required, m); got != required+" console=ttyS1" {
		t.Errorf("the arguments are %q", got)
	}
	m.Cmdline = ""
	for _, want := range strings.Fields(required + " iommu=pt") {
		if got := kernelArgs("", m); !strings.Contains(" "+got+" ", " "+want+" ") || strings.Contains(got, " -") {
			t.Errorf("without a command line, the arguments are %q, want %s", got, want)
		}
	}
}

func TestOnlyWhatFitsANewNodeGoesIntoTheDefaults(t *testing.T) {
	bond := func(members ...string) inventory.Node {
		return inventory.Node{Bond: inventory.Bond{Members: members, Mode: "802.3ad"}, InstallDisk: "/dev/disk/by-id/x", VLAN: "40"}
	}
	for want, nodes := range map[string][]inventory.Node{
		"vlan=40 bond.members=eno1 eno2 bond.mode=802.3ad": {{}, bond("eno1", "eno2"), bond("eno1", "eno2")},
		"vlan=40": {bond("0c:c4:7a:00:00:01", "0c:c4:7a:00:00:02")},
	} {
		var got []string
		for _, k := range keys {
			if value, shared := k.usual(nodes, false); shared && value != "" && k.name != "secureBoot" {
				got = append(got, k.name+"="+value)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the defaults have %q, want %s", got, want)
		}
	}
}
