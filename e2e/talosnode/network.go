package talosnode

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Network is what a node's command line and machine config have made of its cards.
type Network struct {
	// Address is where the node answers. If it is not valid, nobody can reach the node.
	Address netip.Addr
	// Links are the links that the node reports, without the loopback interface.
	Links []*network.LinkStatus
	// Addresses are the addresses that the node reports for these links.
	Addresses []*network.AddressStatus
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
