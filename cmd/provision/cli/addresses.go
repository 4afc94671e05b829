package cli

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// settingsAddresses returns the addresses that provision.yaml names, and those of this host.
func settingsAddresses(c *settings.File, own ...netip.Addr) (uses []inventory.AddressUse) {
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

// layoutSite returns the addresses that no new node of a cluster may get, beside those of the inventory. It warns of a
// source that it cannot read (I14), and goes on, because a clone without state or keys may add nodes too.
func (s *session) layoutSite(ctx context.Context, cluster string) (layout.Site, error) {
	var own []netip.Addr
	for _, prefixes := range ports() {
		for _, p := range prefixes {
			own = append(own, p.Addr())
		}
	}
	site := layout.Site{Subnets: s.config.Subnets(), Used: settingsAddresses(&s.config, own...)}
	err := s.withDaemon(ctx, optionalState, func(ctx context.Context, d daemonClient) error {
		known, err := d.Machines(ctx)
		if err == nil {
			site.Used = append(site.Used, known.AddressUses(s.tree.Nodes)...)
		}
		return err
	})
	if errors.Is(err, context.Canceled) {
		return site, err
	} else if err != nil {
		say(s.errOut, "warning: a new node may get the address of an installed machine without a file, because the state was not read: %v\n", err)
	}
	var unread []string
	for _, foreign := range []bool{false, true} { // no command asks for the secrets of another cluster
		nodes := slices.DeleteFunc(slices.Clone(s.tree.Nodes), func(n inventory.Node) bool { return (n.Cluster != cluster) != foreign })
		reviewer := &machineconfig.Reviewer{Log: s.log, WithoutSecrets: true, NoExec: foreign}
		if _, err := heard(s.app, func() inventory.Findings {
			return reviewer.Check(machineconfig.Source{Inventory: s.config.Inventory}, nodes)
		}); err != nil {
			return site, err
		}
		uses, incomplete := reviewer.AddressUses(nodes)
		if site.Used = append(site.Used, uses...); !foreign {
			unread = incomplete
		}
	}
	if len(unread) > 0 {
		say(s.errOut, "warning: a new node may get an address from the machine config of %s, which was not read completely: see `provision inventory validate`\n", foldNames(unread))
	}
	return site, nil
}
