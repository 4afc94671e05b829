package talosnode

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/talos-provision/provision/internal/clock"
)

// Network is what a node's command line and machine config have made of its cards.
type Network struct {
	// Address is where the node answers. If it is not valid, nobody can reach the node.
	Address netip.Addr
	// Others are further addresses where it answers.
	Others []netip.Addr
	// Routed are the addresses of its links that are up, the lowest first. Without them, etcd and the kubelet prefer Address.
	Routed []netip.Addr
	// Client is the address of the API's clients, as the firewall rules of a machine config see it.
	// It is 127.0.0.1 by default.
	Client netip.Addr
	// Shared are the VIPs, which the control plane that has won their election reports. The emulated
	// API does not answer there.
	Shared []*network.AddressStatus
	// Links are the links that the node reports, without the loopback interface.
	Links []*network.LinkStatus
	// LinkSpecs are the merged settings of these links.
	LinkSpecs []*network.LinkSpec
	// CmdlineLinks are the settings of links that come from the kernel command line.
	CmdlineLinks []*network.LinkSpec
	// Addresses are the addresses that the node reports for these links.
	Addresses []*network.AddressStatus
	// Routes are the default routes. The node reports no others.
	Routes []*network.RouteStatus
	// PullError is the reason why the node cannot reach a registry, or nil.
	PullError error
}

// connect sets up the network between two systems, while the port is closed. It reports whether the
// node can be reached.
func (n *Node) connect(s *system, cfg config.Config) (reachable bool, err error) {
	if n.cfg.Connect == nil {
		return true, nil
	}
	if n.network, err = n.cfg.Connect(n.life, s.version, s.args.String(), cfg); err != nil {
		return false, fmt.Errorf("setting up the network of an emulated Talos node: %w", err)
	}
	if !n.network.Address.IsValid() {
		n.log.Warn("emulated Talos node cannot be reached: it lacks a link, an address or a route", "uuid", n.cfg.UUID)
		return false, nil
	}
	_, port, err := net.SplitHostPort(n.cfg.Address)
	n.cfg.Address = net.JoinHostPort(n.network.Address.String(), port)
	return true, err
}

// currentNetwork returns the network of the running system.
func (n *Node) currentNetwork() Network {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.network
}

// MTU returns that of a link in the kernel, or 0 if the node has no such link.
func (n *Node) MTU(link string) uint32 {
	for _, status := range n.currentNetwork().Links {
		if status.Metadata().ID() == link {
			return status.TypedSpec().MTU
		}
	}

	return 0
}

// hosts returns the addresses where the node answers, its main one first. Without Config.Connect,
// that is the host of Config.Address, which may be empty.
func (n *Node) hosts() []string {
	if n.cfg.Connect == nil {
		host, _, _ := net.SplitHostPort(n.cfg.Address) // listenAddress has added a port
		return []string{host}
	}
	var hosts []string
	now := n.currentNetwork()
	for _, address := range append([]netip.Addr{now.Address}, now.Others...) {
		if address.IsValid() {
			hosts = append(hosts, address.String())
		}
	}
	return hosts
}

// openHosts returns the addresses where the node accepts new connections.
func (n *Node) openHosts(cfg config.Provider) []string {
	if cfg != nil && !admits(cfg, cmp.Or(n.currentNetwork().Client, netip.MustParseAddr("127.0.0.1")), constants.ApidPort) {
		return nil
	}
	return n.hosts()
}

// admits reports whether the firewall rules of a config let a client connect to a port. They leave
// open connections alone (Talos: controllers/network/nftables_chain_config.go).
func admits(cfg config.Config, client netip.Addr, port uint16) bool {
	blocks := cfg.NetworkRules().DefaultAction() == nethelpers.DefaultActionBlock
	hasClient := func(subnet netip.Prefix) bool { return subnet.Contains(client) }
	hasPort := func(ports [2]uint16) bool { return ports[0] <= port && port <= ports[1] }
	for _, rule := range cfg.NetworkRules().Rules() {
		if rule.Protocol() != nethelpers.ProtocolTCP || !slices.ContainsFunc(rule.PortRanges(), hasPort) {
			continue
		}
		// If the default is to accept, a rule drops everybody whom it does not list.
		if listed := slices.ContainsFunc(rule.Subnets(), hasClient) && !slices.ContainsFunc(rule.ExceptSubnets(), hasClient); listed == blocks {
			return listed
		}
	}
	return !blocks
}

// followNetwork gives a running system the network of its new config. The caller holds changing.
func (s *system) followNetwork(cfg config.Provider) error {
	n := s.node
	if n.cfg.Connect != nil && !s.installs {
		next, err := n.cfg.Connect(s.life, s.version, s.args.String(), cfg)
		if err != nil {
			return fmt.Errorf("setting up the network of an emulated Talos node: %w", err)
		}
		if err := s.move(next); err != nil {
			return err
		}
	}
	return s.port.offer(s.life, n.openHosts(cfg))
}

// keepMTUs leaves a link its MTU unless the settings state one, or its bond decides (Talos: syncLink in
// controllers/network/link_spec.go).
func (n Network) keepMTUs(before Network) {
	for _, spec := range n.LinkSpecs {
		isLink := func(r *network.LinkStatus) bool { return r.Metadata().ID() == spec.TypedSpec().Name }
		old := slices.IndexFunc(before.Links, isLink)
		link := n.Links[slices.IndexFunc(n.Links, isLink)].TypedSpec()

		if old >= 0 && spec.TypedSpec().MTU == 0 && link.MasterIndex == 0 {
			link.MTU = before.Links[old].TypedSpec().MTU
		}
	}
}

// move replaces the network of a running system, and tells its cluster.
func (s *system) move(next Network) error {
	n := s.node
	before, had := n.currentNetwork(), n.hosts()
	next.keepMTUs(before)
	s.mu.Lock() // refreshShared must not bring back a virtual IP of the old network
	n.mu.Lock()
	n.network = next
	if old, ok := n.addr.(*net.TCPAddr); ok && next.Address.IsValid() {
		n.addr = &net.TCPAddr{IP: next.Address.AsSlice(), Port: old.Port}
	}
	n.mu.Unlock()
	s.publishNetwork(before, next)
	s.mu.Unlock()
	s.cluster.change(func() {
		s.self.cutOff, s.self.up = !next.Address.IsValid(), next.Address.IsValid()
		if next.Address.IsValid() {
			s.self.address, s.self.network = next.Address.String(), next
			s.self.chooseAddresses()
			s.advertise()
		}
	})
	hosts := n.hosts()
	if slices.Equal(had, hosts) {
		return nil
	}
	// Talos changes its network in the background, so the answer to the call still leaves the node.
	if lost := s.wires.deafen(hosts); len(lost) > 0 {
		s.work.Go(func() {
			_ = clock.Sleep(s.life, answerTime)
			for _, one := range lost {
				_ = one.Close()
			}
		})
	}
	return s.keys.setHosts(hosts)
}

// publishNetwork replaces the resources for links, addresses and routes.
func (s *system) publishNetwork(before, next Network) {
	for _, old := range before.Links {
		if !slices.ContainsFunc(next.Links, func(r *network.LinkStatus) bool { return r.Metadata().ID() == old.Metadata().ID() }) {
			s.note(s.resources.Destroy(s.life, old.Metadata()))
		}
	}
	for _, link := range next.Links {
		modify(s, network.NewLinkStatus(network.NamespaceName, link.Metadata().ID()), func(r *network.LinkStatus) { *r.TypedSpec() = *link.TypedSpec() })
	}
	for _, old := range before.LinkSpecs {
		if !slices.ContainsFunc(next.LinkSpecs, func(r *network.LinkSpec) bool { return r.Metadata().ID() == old.Metadata().ID() }) {
			s.note(s.resources.Destroy(s.life, old.Metadata()))
		}
	}
	for _, spec := range slices.Concat(next.CmdlineLinks, next.LinkSpecs) {
		modify(s, network.NewLinkSpec(spec.Metadata().Namespace(), spec.Metadata().ID()), func(r *network.LinkSpec) { *r.TypedSpec() = *spec.TypedSpec() })
	}
	for _, old := range slices.Concat(before.Addresses, before.Shared) {
		if !slices.ContainsFunc(next.Addresses, func(r *network.AddressStatus) bool { return r.Metadata().ID() == old.Metadata().ID() }) {
			s.publishAddress(old, false)
		}
	}
	for _, address := range next.Addresses {
		s.publishAddress(address, true)
	}
	for _, old := range before.Routes {
		if err := s.resources.Destroy(s.life, old.Metadata()); !state.IsNotFoundError(err) { // two links may have the same route
			s.note(err)
		}
	}
	for _, route := range next.Routes {
		modify(s, network.NewRouteStatus(network.NamespaceName, route.Metadata().ID()), func(r *network.RouteStatus) { *r.TypedSpec() = *route.TypedSpec() })
	}
}

// publishAddress creates or removes the resource of an address. It may be there already, because a
// lease may repeat a static address.
func (s *system) publishAddress(address *network.AddressStatus, present bool) {
	if present {
		modify(s, network.NewAddressStatus(network.NamespaceName, address.Metadata().ID()), func(r *network.AddressStatus) { *r.TypedSpec() = *address.TypedSpec() })
	} else if err := s.resources.Destroy(s.life, address.Metadata()); !state.IsNotFoundError(err) {
		s.note(err)
	}
}
