package e2e_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/talosnet"
)

func readmeCommands(t *testing.T, bond bool) []string {
	t.Helper()
	return lab.ReadmeCommands(t, "../README.md", bond)
}

func TestTheReadmeNeedsSixCommandsAndNoEdit(t *testing.T) {
	t.Parallel()
	onlyProvision := regexp.MustCompile("^(sudo )?provision [^;&|<>$`#]*(#.*)?$")
	for _, bond := range []bool{false, true} {
		commands := readmeCommands(t, bond)
		if len(commands) > 6 || slices.ContainsFunc(commands, func(c string) bool { return !onlyProvision.MatchString(c) }) {
			t.Errorf("want at most six calls of provision and nothing else, got:\n%s", strings.Join(commands, "\n"))
		}
	}
}

func newUser(question string) string { return lab.NewUser(bmcPassword)(question) }

// commandTime limits a command that waits for no machine in QEMU.
const commandTime = 3 * time.Minute

// rack is the cabling of a rack, and what the README's commands must make of it.
type rack struct {
	cards []fleet.Card
	bond  bool
	// subnet has the first three bytes of the nodes' addresses, and uplink describes their link.
	subnet, uplink string
}

func TestTheReadmeTakesARackToReady(t *testing.T) {
	t.Parallel()
	member := func(name string) fleet.Card {
		return fleet.Card{Name: name, Tagged: []uint16{120}, LACP: true, Fallback: true}
	}
	unplugged := fleet.Card{Name: "eno1", NoCable: true}
	for name, r := range map[string]rack{
		"the second card has the cable": {
			cards: []fleet.Card{unplugged, {Name: "eno2"}}, subnet: "10.40.0", uplink: "eno2, VLAN 0, MTU 1500",
		},
		"a bond and a tagged VLAN": {
			cards: []fleet.Card{unplugged, member("enp1s0f0np0"), member("enp1s0f1np1")}, bond: true,
			subnet: "10.40.120", uplink: "enp1s0f0np0 (802.3ad), enp1s0f1np1 (802.3ad), VLAN 120, MTU 9000",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			commands := readmeCommands(t, r.bond)
			lab.Run(t, nil, func(l *lab.Lab) {
				f := l.StartEmulatedRack(fleet.Config{Rack: &fleet.Rack{}}, bmcPassword, r.cards...)
				if shown := l.Type(commands[0], commandTime, newUser); strings.Count(shown, "sudo") != 1 || strings.Contains(shown, "not ready") {
					t.Error("init must say once that a run needs sudo, and find the host ready")
				}
				for _, command := range commands[1:] {
					l.Type(command, commandTime, newUser)
				}
				r.checkMachines(t, f)
				checkKubeconfig(t, r.subnet+".10")
				checkCommandsWithoutSudo(t, l)
				checkGitTakesNoSecret(t, l)
			})
		})
	}
}

// checkMachines asks the machines, not the program, how they ended.
func (r rack) checkMachines(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	type result struct {
		Name, Address, Disk, Uplink string
		PowerOns                    int
		ControlPlane, Ready         bool
	}
	clusters := f.Clusters()
	if len(clusters) != 1 || len(clusters[0].Nodes) != len(f.Machines()) {
		t.Fatalf("want one cluster of all machines, got %+v", clusters)
	}
	for i, m := range f.Machines() {
		node, truth := clusters[0].Nodes[i], f.Oracle().Machines[i]
		got := result{node.Name, truth.Address, m.Disk.State().Device, r.installedUplink(t, m), truth.PowerOns, node.ControlPlane, node.Ready}
		want := result{m.Name, fmt.Sprintf("%s.%d:50000", r.subnet, 11+i), "/dev/nvme0n1", r.uplink, 1, i < 3, true}
		if want.ControlPlane {
			want.Uplink += ", shares " + r.subnet + ".10"
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", m.Name, diff)
		}
	}
}

// installedUplink describes the links that have an address in the installed system. A node also
// answers with half of its bond, or without its virtual IP.
func (r rack) installedUplink(t *testing.T, m *fleet.Machine) string {
	t.Helper()
	disk := m.Disk.State()
	config, err := configloader.NewFromBytes(disk.MachineConfig)
	if err != nil {
		t.Fatal(err)
	}
	cards := make([]talosnet.Card, len(r.cards))
	for i, card := range r.cards {
		cards[i].Name = card.Name
		if cards[i].MAC, err = net.ParseMAC(m.Hardware.MACs[i]); err != nil {
			t.Fatal(err)
		}
	}
	settings, err := talosnet.Configure(disk.Version, cards, disk.Cmdline, config)
	if err != nil {
		t.Fatal(err)
	}
	var parts []string
	for _, link := range settings.Links {
		if len(link.Addresses) == 0 {
			continue
		}
		for _, card := range settings.Cards(link) {
			name := card.Name
			if card.Master != nil {
				name += " (" + card.Master.Mode.String() + ")"
			}
			parts = append(parts, name)
		}
		parts = append(parts, fmt.Sprintf("VLAN %d, MTU %d", link.VLAN, link.EffectiveMTU()))
		if link.VIP.IsValid() {
			parts = append(parts, "shares "+link.VIP.String())
		}
	}
	return strings.Join(parts, ", ")
}

func checkKubeconfig(t *testing.T, vip string) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(lab.Folder, "k8s-prod.kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "https://" + vip + ":6443"; config.Host != want || len(config.KeyData) == 0 {
		t.Errorf("the kubeconfig names %s and has a key of %d bytes, want %s and a key", config.Host, len(config.KeyData), want)
	}
}

func checkCommandsWithoutSudo(t *testing.T, l *lab.Lab) {
	t.Helper()
	for command, want := range map[string]string{
		"provision status":                          `node-04 +worker .* Healthy `,
		"provision plan --cluster k8s-prod":         `node-04 .*Ready`,
		"provision describe node-01":                `(?s)nvme0n1.*eno1|eno1.*nvme0n1`,
		"provision cluster health k8s-prod -o wide": `node-04`,
	} {
		if shown := l.Type(command, commandTime, newUser); !regexp.MustCompile(want).MatchString(shown) {
			t.Errorf("%s does not show %q", command, want)
		}
	}
}

func checkGitTakesNoSecret(t *testing.T, l *lab.Lab) {
	t.Helper()
	files := strings.Fields(l.Type("git init -q -b main && git add -A && git ls-files", commandTime, newUser))
	if !slices.Contains(files, "provision.yaml") || !slices.Contains(files, "nodes/k8s-prod/node-01.yaml") {
		t.Errorf("git takes %q, want the configuration and the inventory among them", files)
	}
	secret := regexp.MustCompile(bmcPassword + "|-----BEGIN|LS0tLS1CRUdJTi") // PEM, also in base64
	for _, file := range files {
		if text, err := os.ReadFile(filepath.Join(lab.Folder, file)); err != nil || secret.Match(text) {
			t.Errorf("git takes %s, which has a secret or cannot be read (%v)", file, err)
		}
	}
}
