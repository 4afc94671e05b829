package dhcp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// LacksServerAddress returns an error if this host does not have the configured ServerAddress. If
// every client is behind a relay, the address may be translated to one of this host, and there is
// no error.
func (o Options) LacksServerAddress() error {
	own := OwnAddresses()
	if !o.ServerAddress.IsValid() || o.ServerAddress.IsLoopback() || slices.Contains(own, o.ServerAddress) {
		return nil
	}
	if o.Mode == ModeServer && !slices.ContainsFunc(own, func(ip netip.Addr) bool { return subnetIndex(o.Subnets, ip) >= 0 }) {
		return nil
	}
	return fmt.Errorf("machines are told to boot from %s, which is not an address of this host: %s; fix it, or give the interface that address", o.ServerAddress, o.here(own))
}

// here lists the addresses of the configured interfaces, or of the whole host if none is
// configured.
func (o Options) here(own []netip.Addr) string {
	names := o.Interfaces
	if o.Interface != "" {
		names = []string{o.Interface}
	}
	if len(names) == 0 {
		return "it has " + listed(own)
	}
	var has []string
	for _, name := range names {
		var addresses []netip.Addr
		for _, p := range readAddresses(interfaceIndex(name)) {
			addresses = append(addresses, p.Addr())
		}
		has = append(has, name+" has "+listed(addresses))
	}
	return strings.Join(has, ", ")
}

func listed(addresses []netip.Addr) string {
	if len(addresses) == 0 {
		return "none"
	}
	words := make([]string, 0, len(addresses))
	for _, a := range addresses {
		words = append(words, a.String())
	}
	return strings.Join(words, " and ")
}

// watchServerAddress reports when this host loses the server address.
func (s *Server) watchServerAddress(ctx context.Context) {
	o := s.engine.options
	if !o.ServerAddress.IsValid() || o.ServerAddress.IsLoopback() {
		return
	}
	everySecond(ctx, func() {
		if err := o.LacksServerAddress(); err != nil {
			s.report(Problem{Kind: ServerAddressGone, IP: o.ServerAddress, Message: err.Error()}, o.Now())
		}
	})
}

// OwnAddresses returns the IPv4 addresses of this host on all interfaces.
func OwnAddresses() []netip.Addr {
	list, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var own []netip.Addr
	for _, p := range IPv4(list) {
		own = append(own, p.Addr())
	}
	return own
}
