package session

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// SettingsAddresses returns the addresses that provision.yaml names, and those of this host.
func SettingsAddresses(c *settings.File, own ...netip.Addr) (uses []inventory.AddressUse) {
	add := func(what string, addresses ...netip.Addr) {
		for _, address := range addresses {
			uses = append(uses, inventory.AddressUse{Address: address, Kind: inventory.AddressShared, What: what})
		}
	}
	add("this host", slices.Concat(own, []netip.Addr{c.Network.Address})...)
	for _, s := range c.DHCP.Subnets {
		add("a gateway", s.Gateway)
		add("a DNS server", s.DNS...)
	}
	return uses
}

// LayoutSite returns the addresses that no new node of a cluster may get, beside those of the inventory. It warns of a
// source that it cannot read (I14), and goes on, because a clone without state or keys may add nodes too.
func (s *Session) LayoutSite(ctx context.Context, cluster string) (layout.Site, error) {
	var own []netip.Addr
	for _, prefixes := range Ports() {
		for _, p := range prefixes {
			own = append(own, p.Addr())
		}
	}
	site := layout.Site{Subnets: s.Config.Subnets(), Used: SettingsAddresses(&s.Config, own...)}
	err := s.WithDaemon(ctx, OptionalState, func(ctx context.Context, d Daemon) error {
		known, err := d.Machines(ctx)
		if err == nil {
			site.Used = append(site.Used, known.AddressUses(s.Tree.Nodes)...)
		}
		return err
	})
	if errors.Is(err, context.Canceled) {
		return site, err
	} else if err != nil {
		Say(s.ErrOut, "warning: a new node may get the address of an installed machine without a file, because the state was not read: %v\n", err)
	}
	var unread []string
	for _, foreign := range []bool{false, true} { // no command asks for the secrets of another cluster
		nodes := slices.DeleteFunc(slices.Clone(s.Tree.Nodes), func(n inventory.Node) bool { return (n.Cluster != cluster) != foreign })
		reviewer := &machineconfig.Reviewer{Log: s.Log, WithoutSecrets: true, NoExec: foreign}
		if _, err := Heard(s.App, func() inventory.Findings {
			return reviewer.Check(machineconfig.Source{Inventory: s.Config.Inventory}, nodes)
		}); err != nil {
			return site, err
		}
		uses, incomplete := reviewer.AddressUses(nodes)
		if site.Used = append(site.Used, uses...); !foreign {
			unread = incomplete
		}
	}
	if len(unread) > 0 {
		Say(s.ErrOut, "warning: a new node may get an address from the machine config of %s, which was not read completely: see `provision inventory validate`\n", FoldNames(unread))
	}
	return site, nil
}

// Ports returns the IPv4 addresses of each interface that has any.
func Ports() map[string][]netip.Prefix {
	found := map[string][]netip.Prefix{}
	interfaces, _ := net.Interfaces() // after an error, there is no port to propose
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		if prefixes := dhcp.IPv4(addresses); len(prefixes) > 0 {
			found[i.Name] = prefixes
		}
	}
	return found
}
