package fleet

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/cluster"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"google.golang.org/protobuf/types/known/durationpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const bondedNode = `machine:
  network:
    interfaces:
      - interface: bond0
        bond: {mode: 802.3ad, interfaces: [eno1, eno2]}
        addresses: [%s/16]
        routes: [{network: 0.0.0.0/0, gateway: %s}]
        vip: {ip: %s}
        vlans: [{vlanId: 100, addresses: [%s/24]}]
  systemDiskEncryption:
    state: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}
---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: data
provisioning: {diskSelector: {match: system_disk}, minSize: 1GiB, maxSize: 1GiB}
`

// supplyBonded makes the config of the first machine, a control plane with a bond, a VLAN, a
// virtual IP, encryption and a user volume.
func supplyBonded(f *Fleet) (map[string][]byte, error) {
	m := f.Machines()[0]
	input, err := f.configInput(m.Cluster)
	if err != nil {
		return nil, err
	}
	provider, err := input.Config(machinetype.TypeControlPlane)
	if err != nil {
		return nil, err
	}
	if provider, err = named(provider, m.Name); err != nil {
		return nil, err
	}
	text, err := provider.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if err != nil {
		return nil, err
	}
	patch, err := configpatcher.LoadPatch(fmt.Appendf(nil, bondedNode, m.IP, f.Gateway(0).Addr(), f.Endpoint(m.Cluster).Addr(), f.Gateway(100).Addr().Next()))
	if err != nil {
		return nil, err
	}
	patched, err := configpatcher.Apply(configpatcher.WithBytes(text), []configpatcher.Patch{patch})
	if err != nil {
		return nil, err
	}
	if text, err = patched.Bytes(); err != nil {
		return nil, err
	}
	return map[string][]byte{m.Name: text}, f.writeTalosconfig(m.Cluster, input)
}

func waitFor(t *testing.T, what string, yes func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !yes() {
		select {
		case <-ctx.Done():
			t.Fatalf("%s: not within a minute", what)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func accepts(ctx context.Context, host string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, "50000"))
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func TestSuppliedNodeMovesWithItsConfig(t *testing.T) {
	t.Parallel()
	f := kubernetesFleet(t, Config{
		Clusters: []Cluster{{Name: "a", ControlPlanes: 1, Workers: 1}}, Network: prefix("127.49.0.0/16"), Supply: supplyBonded,
		Adjust: func(m *Machine) {
			m.Spare = m.Role == RoleWorker
			m.SetCards(Card{Name: "eno1", LACP: true, Tagged: []uint16{100}}, Card{Name: "eno2", LACP: true, Tagged: []uint16{100}})
		},
	})
	m, ctx := f.Machines()[0], t.Context()
	c := f.admin(t, m)
	member, err := safe.StateGetByID[*cluster.Member](ctx, c.State(), m.Name)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(member.TypedSpec().Addresses); got != "[127.49.0.16 127.49.1.0 127.49.100.2]" || !accepts(ctx, "127.49.100.2") {
		t.Errorf("the member has the addresses %s, or does not answer in its VLAN", got)
	}
	moved := bytes.Replace(m.StoredConfig(), []byte("127.49.1.0/16"), []byte("127.49.9.9/16"), 1)
	if _, err := c.ApplyConfiguration(ctx, &machine.ApplyConfigurationRequest{Data: moved, Mode: machine.ApplyConfigurationRequest_NO_REBOOT}); err != nil {
		t.Fatal(err)
	}
	there := &Machine{Cluster: m.Cluster, IP: netip.MustParseAddr("127.49.9.9")}
	addresses, err := safe.StateListAll[*network.AddressStatus](ctx, f.admin(t, there).State())
	if err != nil {
		t.Fatal(err)
	}
	ids := make([]string, 0, addresses.Len())
	for address := range addresses.All() {
		ids = append(ids, address.Metadata().ID())
	}
	if !slices.Equal(ids, []string{"bond0.100/127.49.100.2/24", "bond0/127.49.0.16/32", "bond0/127.49.9.9/16"}) || accepts(ctx, m.IP.String()) {
		t.Errorf("the node has the addresses %s, or answers at its old one", ids)
	}
	nodes := f.talosKubernetes(t, there).CoreV1().Nodes()
	waitFor(t, "the new address in Kubernetes", func() bool {
		node, err := nodes.Get(ctx, m.Name, metav1.GetOptions{})
		return err == nil && node.Status.Addresses[1].Address == "127.49.9.9" && isReady(node)
	})
}

func TestConfigWithoutANetworkCutsTheNodeOff(t *testing.T) {
	t.Parallel()
	f := startFleet(t, Config{Clusters: []Cluster{{Name: "a", ControlPlanes: 1}}, MachineConfigs: true, Installed: true, Network: prefix("127.50.0.0/16")})
	m, ctx := f.Machines()[0], t.Context()
	if err := f.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	good := m.StoredConfig()
	bad := bytes.Replace(good, []byte("interface: eth0"), []byte("interface: eth7"), 1)
	bad = append(bad, "---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth8\n"...) // it ends the default DHCP
	send := func(mode machine.ApplyConfigurationRequest_Mode, timeout time.Duration) {
		t.Helper()
		if _, err := f.admin(t, m).ApplyConfiguration(ctx, &machine.ApplyConfigurationRequest{Data: bad, Mode: mode, TryModeTimeout: durationpb.New(timeout)}); err != nil {
			t.Fatal(err)
		}
	}
	send(machine.ApplyConfigurationRequest_TRY, time.Millisecond)
	waitFor(t, "the return", func() bool { return accepts(ctx, m.IP.String()) && f.Clusters()[0].Nodes[0].Ready })
	if !bytes.Equal(m.ActiveConfig(), good) || f.Outages("a") != 1 || !f.clusters.EtcdServes("a") {
		t.Errorf("after %d outages, the old config or etcd is not back", f.Outages("a"))
	}
	send(machine.ApplyConfigurationRequest_STAGED, 0)
	send(machine.ApplyConfigurationRequest_TRY, time.Hour)
	if accepts(ctx, m.IP.String()) || f.Clusters()[0].Nodes[0].Ready || !bytes.Equal(m.ActiveConfig(), bad) || !bytes.Equal(m.StoredConfig(), bad) {
		t.Error("the node is not cut off by the config that it was sent")
	}
	if sent := m.SentConfigs(); len(sent) != 3 || sent[1].Mode != machine.ApplyConfigurationRequest_STAGED || !bytes.Equal(sent[1].Data, bad) {
		t.Errorf("the machine recorded %d configs, or the wrong ones", len(sent))
	}
}
