package derive_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

// Each cluster has values of its inventory in patches. kept is what only looks like one of them.
var clustersWithInventoryValues = map[string]struct {
	madeByOthers
	kept []string
}{
	"a bond in v1alpha1": {madeByOthers{contract: "v1.13", inventory: bonded, all: []string{`machine:
  time: {servers: [ntp.old.example]}
  certSANs: [10.0.0.NUMBER]
  network:
    nameservers: [10.0.0.53]
    interfaces:
    - interface: bond0
      mtu: 9000
      bond: {mode: 802.3ad, interfaces: [eno1, eno2]}
      vlans: [{vlanId: 40, mtu: 9000, addresses: [10.0.0.NUMBER/24], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.254}], vip: {ip: 10.0.0.10}}]
    - {interface: storage0, mtu: 9000}`}}, []string{"mtu: 9000"}},
	"a bond in documents": {madeByOthers{contract: "v1.14", inventory: bonded, all: []string{
		configtest.InKind("BondConfig", "name: bond0\nlinks: [eno1, eno2]\nbondMode: 802.3ad\nmtu: 9000"), configtest.InKind("LinkConfig", "name: storage0\nmtu: 9000"),
		configtest.InKind("VLANConfig", "name: bond0.40\nvlanID: 40\nparent: bond0\naddresses: [{address: 10.0.0.NUMBER/24}]\nroutes: [{gateway: 10.0.0.254}]"),
		configtest.InKind("Layer2VIPConfig", "name: 10.0.0.10\nlink: bond0.40"), configtest.InKind("ResolverConfig", "nameservers: [{address: 10.0.0.53}]"),
		configtest.InKind("TimeSyncConfig", "ntp: {servers: [ntp.old.example]}"), configtest.InKind("UnattendedInstallConfig", `provisioning: {wipe: true, diskSelector: {match: disk.dev_path == "/dev/sda"}}`),
	}}, []string{"mtu: 9000"}},
	"a plain NIC": {madeByOthers: madeByOthers{contract: "v1.13", inventory: func(n *inventory.Node) { n.Interface = "eno1" }, all: []string{
		"machine: {network: {interfaces: [{interface: eno1, addresses: [10.0.0.NUMBER/24], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.254}]}]}}",
	}}},
	"v1alpha1 beside documents": {madeByOthers: madeByOthers{contract: "v1.14", all: []string{
		configtest.InKind("KubeClusterConfig", "$patch: delete"), "cluster: {clusterName: prod, controlPlane: {endpoint: 'https://10.0.0.10:6443'}}",
		configtest.InKind("UnattendedInstallConfig", "$patch: delete"), "machine: {install: {disk: /dev/sda}}", configtest.InKind("LinkConfig", "name: eth7\naddresses: [{address: 10.0.0.NUMBER/24}]"),
	}}},
}

func bonded(n *inventory.Node) {
	n.MTU, n.VLAN, n.VIP, n.DNS0, n.NTP, n.Bond = "9000", "40", "10.0.0.10", "10.0.0.53", "ntp.old.example", inventory.Bond{Members: []string{"eno1", "eno2"}, Mode: "802.3ad"}
}

func TestAnEditOfTheInventoryReachesAnAdoptedNode(t *testing.T) {
	edit := strings.NewReplacer("10.0.0.", "10.7.7.", "9000", "1400", "40", "77", "old", "new", "eno", "enp", "802.3ad", "active-backup", "sda", "sdz")
	for name, c := range clustersWithInventoryValues {
		t.Run(name, func(t *testing.T) {
			d := c.derived(t, derive.Given{})
			for _, r := range d.Nodes {
				n := r.Node
				n.Bond.Members = strings.Fields(edit.Replace(strings.Join(n.Bond.Members, " ")))
				for _, field := range []*string{&n.IP, &n.Gateway, &n.VIP, &n.DNS0, &n.NTP, &n.MTU, &n.VLAN, &n.Interface, &n.Bond.Mode, &n.ClusterEndpoint, &n.InstallDisk} {
					*field = edit.Replace(*field)
				}
				config := string(regenerated(t, d, n).Data())
				for _, old := range []string{"10.0.0.", "mtu: 9000", ": 40\n", "bond0.40", "old.example", ": eno1", "- eno1", "802.3ad", "/dev/sda"} {
					if got, want := strings.Count(config, old), strings.Count(strings.Join(c.kept, " "), old); got != want {
						t.Errorf("%s has %q %d times, want %d", n.Name, old, got, want)
					}
				}
			}
		})
	}
}

func TestI20AnAdoptedNodeKeepsItsLinksWithoutTheirFields(t *testing.T) {
	d := clustersWithInventoryValues["a bond in documents"].derived(t, derive.Given{})
	r := d.Nodes[0]
	r.Node.MTU, r.Node.VLAN, r.Node.VIP, r.Node.DNS0, r.Node.NTP, r.Node.Bond = "", "", "", "", "", inventory.Bond{}
	if err := r.Matches(regenerated(t, d, r.Node)); err != nil {
		t.Error(err)
	}
}
