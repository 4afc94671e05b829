package dhcp

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

// discover offers an address and reserves it, so that two clients that ask at the same time never
// get the same offer (ironic-image#195).
func (e *engine) discover(x exchange) decision {
	e.endReplacedLease(x)
	ip, ok := e.table.choose(x.key, x.wanted(), x.now)
	if !ok {
		return e.noAddress(x, ip)
	}
	x = e.bounded(x, ip)
	until := x.now.Add(min(e.options.OfferHold, x.subnet.Lease))
	e.table.offer(x.key, ip, until)
	return decision{
		Reply:    e.reply(x, dhcpv4.MessageTypeOffer, ip),
		Lease:    x.lease(TypeOffer, ip, until),
		Reason:   "offered",
		unproven: e.table.unproven(x.key),
	}
}

func (e *engine) noAddress(x exchange, reserved netip.Addr) decision {
	if reserved.IsValid() {
		message := fmt.Sprintf("%s gets no address: its reserved address %s is used by another machine: find that machine and free the address", x.MAC(), reserved)
		if holder := e.table.byIP[reserved]; holder != nil && holder.key != x.key && holder.live(x.now) {
			message = fmt.Sprintf("%s gets no address: its reserved address %s is leased to %s until %s: if that NIC was replaced, retry then; otherwise reboot that machine",
				x.MAC(), reserved, net.HardwareAddr(holder.key.mac), holder.until.UTC().Format(time.RFC3339))
		}
		return decision{
			Reason:  "the reserved address is in use",
			Ignored: NoAddress,
			Problem: &Problem{Kind: ReservationBlocked, MAC: x.MAC().String(), IP: reserved, Message: message},
		}
	}
	message := fmt.Sprintf("%s gets no address: all addresses of the range %s-%s are in use: widen the range or shorten the lease time", x.MAC(), x.subnet.First, x.subnet.Last)
	if !x.subnet.First.IsValid() {
		message = fmt.Sprintf("%s gets no address: subnet %s has no range, and no node with this mac has an ip there: fix the node, or give the subnet a range", x.MAC(), x.subnet.CIDR)
	}
	return decision{
		Reason:  "the pool is exhausted",
		Ignored: NoAddress,
		Problem: &Problem{Kind: PoolExhausted, MAC: x.MAC().String(), IP: x.subnet.CIDR.Addr(), Message: message},
	}
}

// request distinguishes the four states of RFC 2131 4.3.2.
func (e *engine) request(x exchange) decision {
	switch {
	case x.selected().IsValid():
		return e.selecting(x)
	case x.current().IsValid():
		return e.renewing(x)
	case x.wanted().IsValid():
		return e.rebooting(x)
	}
	// Some PXE firmware leaves option 50 out after a fresh offer.
	if b := e.table.byKey[x.key]; b != nil && b.live(x.now) && e.table.available(x.key, b.ip, x.now) {
		return e.confirm(x, b.ip)
	}
	return silent(Incomplete, "the request names no address and no offer is pending")
}

// selecting answers a client that accepted an offer. It never answers a client of another server,
// because a NAK would make iPXE start over (ipxe#798).
func (e *engine) selecting(x exchange) decision {
	if chosen := x.selected(); chosen != x.id && chosen != x.server && chosen != e.options.ServerAddress {
		e.table.withdraw(x.key)
		return decision{
			Reason:  "the client chose another server",
			Ignored: OtherServer,
			Problem: &Problem{Kind: RivalServer, MAC: x.MAC().String(), IP: chosen, Message: fmt.Sprintf(
				"%s chose the DHCP server %s instead of this one: stop that server on the provisioning network, or set dhcp.assertive: true", x.MAC(), chosen)},
		}
	}
	ip := x.wanted()
	if !ip.IsValid() {
		ip = x.current()
	}
	if !ip.IsValid() {
		if b := e.table.byKey[x.key]; b != nil {
			ip = b.ip
		}
	}
	switch {
	case !ip.IsValid():
		return silent(Incomplete, "the request names no address and no offer is pending")
	case e.table.available(x.key, ip, x.now):
		return e.confirm(x, ip)
	}
	return e.refuse(x, ip, "the address is not free for this client")
}

// rebooting answers a client that remembers an address (INIT-REBOOT).
func (e *engine) rebooting(x exchange) decision {
	ip := x.wanted()
	known := e.knows(x, ip)
	switch {
	case known && e.table.available(x.key, ip, x.now) && e.owns(x, ip):
		return e.confirm(x, ip)
	case known:
		return e.refuse(x, ip, "another address belongs to this client")
	case e.isElsewhere(x, ip):
		return e.refuse(x, ip, "the address belongs to another network of this server")
	case !e.options.Authoritative:
		return silent(UnknownClient, "the client is not known and this server is not authoritative")
	case e.table.available(x.key, ip, x.now):
		return e.confirm(x, ip)
	}
	return e.refuse(x, ip, "the address is not free for this client")
}

// isElsewhere reports whether this server serves the address in another network than the client's.
// Then the client was moved, and the address is wrong.
func (e *engine) isElsewhere(x exchange, ip netip.Addr) bool {
	onLink := slices.ContainsFunc(x.Link.Addresses, func(p netip.Prefix) bool { return p.Contains(ip) })
	i := subnetIndex(e.options.Subnets, ip)
	return i >= 0 && i != x.key.subnet && !onLink
}

// renewing answers a client that extends its lease. A REBINDING request (broadcast or relayed) may
// concern a lease of another server. That is the case for an unknown client, and for an address
// that this server does not lease. Such a request is never answered, because a NAK would end that
// lease.
func (e *engine) renewing(x exchange) decision {
	ip := x.current()
	known := e.knows(x, ip)
	rebinding := x.relay().IsValid() || x.Destination == broadcastAddress
	switch {
	case known && e.owns(x, ip) && e.table.available(x.key, ip, x.now):
		return e.confirm(x, ip)
	case known && (!rebinding || e.table.isOurs(ip)):
		return e.refuse(x, ip, "another address belongs to this client")
	case rebinding:
		return silent(OtherServer, "the lease is another server's")
	case !e.options.Authoritative:
		return silent(UnknownClient, "the client is not known and this server is not authoritative")
	case e.table.available(x.key, ip, x.now):
		return e.confirm(x, ip)
	}
	return e.refuse(x, ip, "the address is not free for this client")
}

// knows reports whether the client belongs to this server: by a reservation, by a current lease, or
// by an expired lease of this very address. A client whose lease expired long ago may belong to
// another server by now.
func (e *engine) knows(x exchange, ip netip.Addr) bool {
	_, reserved := e.table.fixed[x.key]
	b := e.table.byKey[x.key]
	return reserved || b != nil && (b.live(x.now) || b.ip == ip)
}

// owns reports whether this server gave the address to the client.
func (e *engine) owns(x exchange, ip netip.Addr) bool {
	if reserved, ok := e.table.fixed[x.key]; ok {
		return reserved == ip
	}
	b := e.table.byKey[x.key]
	return b != nil && b.ip == ip
}

// confirm leases the address for the full time. If the lease may not be renewed, only its remaining
// time is confirmed.
func (e *engine) confirm(x exchange, ip netip.Addr) decision {
	x = e.bounded(x, ip)
	until := x.now.Add(x.subnet.Lease)
	e.table.lease(x.key, ip, until)
	return decision{
		Reply:  e.reply(x, dhcpv4.MessageTypeAck, ip),
		Lease:  x.lease(TypeACK, ip, until),
		Reason: "confirmed",
	}
}

// refuse sends the client back to DISCOVER and ends its lease of this address.
func (e *engine) refuse(x exchange, ip netip.Addr, why string) decision {
	if b := e.table.byKey[x.key]; b != nil && b.ip == ip {
		e.table.remove(b)
	}
	return decision{Reply: e.nak(x, why), Reason: why}
}

// decline blocks an address that the client found in use. Only its holder may decline it. Otherwise
// anybody could empty the pool.
func (e *engine) decline(x exchange) decision {
	ip := x.wanted()
	b := e.table.byKey[x.key]
	if b == nil || b.ip != ip {
		return silent(UnknownClient, "the declined address is not this client's")
	}
	until := x.now.Add(e.options.DeclineHold)
	e.table.decline(x.key, ip, until)
	return decision{
		Reason: "declined",
		Problem: &Problem{Kind: AddressInUse, MAC: x.MAC().String(), IP: ip, Message: fmt.Sprintf(
			"%s declined %s because another machine is using it; the address is not used for %s: find the other machine", x.MAC(), ip, e.options.DeclineHold)},
	}
}

func (e *engine) release(x exchange) decision {
	b := e.table.byKey[x.key]
	if b == nil || b.ip != x.current() {
		return silent(UnknownClient, "the released address is not this client's")
	}
	e.table.release(x.key, x.now)
	return silent("", "released") // a RELEASE has no answer
}

// inform answers a client that has an address from elsewhere and wants options only.
func (e *engine) inform(x exchange) decision {
	if !x.current().IsValid() {
		return silent(Incomplete, "the client names no address to reply to")
	}
	return decision{Reply: e.reply(x, dhcpv4.MessageTypeAck, netip.Addr{}), Reason: "informed"}
}

func (x exchange) lease(kind string, ip netip.Addr, until time.Time) *Lease {
	return &Lease{
		MAC: x.MAC().String(), IP: ip, Expires: until, Class: x.clientClass(), Type: kind, BootFile: x.boot.file,
		Arch: x.Arch(), XID: x.xid(), Relay: x.relay(), Time: x.now,
	}
}
