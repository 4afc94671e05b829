package dhcp

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// SetReservations replaces the reservations and the taken addresses. Their form is that of Options.
// It may be called at any time. All of them are checked first, and after an error nothing has
// changed.
//
// Leases are kept. If another client holds a reserved address, the address goes to its new owner
// when that lease ends, when the holder asks to renew it, or by Options.Replaces. A machine that lost
// its reservation keeps the address until the lease ends, and then gets one from the range. In
// ModeProxy there are no reservations, and the call has no effect.
func (s *Server) SetReservations(reservations map[string]netip.Addr, taken ...netip.Addr) error {
	o := s.engine.options // not written after New
	if o.Mode == ModeProxy {
		return nil
	}
	o.Reservations = reservations
	fixed, err := o.reservations()
	if err != nil {
		return fmt.Errorf("replace the DHCP reservations: %w", err)
	}
	owners := ownersOf(o.Subnets, fixed, taken)
	s.work.Lock()
	defer s.work.Unlock()
	s.engine.table.reserve(fixed, owners, o.Now())
	return nil
}

// unknownOwner owns the taken addresses, because their MACs are not known.
var unknownOwner = key{subnet: -1}

func ownersOf(subnets []Subnet, fixed map[key]netip.Addr, taken []netip.Addr) map[netip.Addr]key {
	owners := make(map[netip.Addr]key, len(fixed)+len(taken))
	for _, ip := range taken {
		if subnetIndex(subnets, ip) >= 0 {
			owners[ip] = unknownOwner
		}
	}
	for k, ip := range fixed {
		owners[ip] = k
	}
	return owners
}

// reserve replaces the reservations. Addresses that are no longer reserved go back to their pools.
// Offers that are not valid any more are withdrawn, because nobody uses an address that was only
// offered.
func (t *table) reserve(fixed map[key]netip.Addr, owners map[netip.Addr]key, now time.Time) {
	var loose []netip.Addr
	for ip := range t.owners {
		if _, reserved := owners[ip]; !reserved {
			loose = append(loose, ip)
		}
	}
	slices.SortFunc(loose, netip.Addr.Compare) // sorted, so that equal tables give equal decisions
	t.fixed, t.owners = fixed, owners
	for _, ip := range loose {
		// If the address is still in use, the pool skips it until sweep frees it.
		t.pools[subnetIndex(t.subnets, ip)].free(ip)
	}
	var void []*binding
	for _, b := range t.byIP {
		if !b.acked && !t.available(b.key, b.ip, now) {
			void = append(void, b)
		}
	}
	slices.SortFunc(void, func(a, b *binding) int { return a.ip.Compare(b.ip) })
	for _, b := range void {
		t.remove(b)
	}
}

// leaving returns the remaining time of a lease that may not be renewed: the lease of an address
// outside the range whose reservation was removed. It returns 0 for any other address, and if less
// than a second is left, because a reply cannot express that.
func (t *table) leaving(k key, ip netip.Addr, now time.Time) time.Duration {
	b := t.byKey[k]
	if b == nil || b.ip != ip || !b.acked {
		return 0
	}
	_, reserved := t.fixed[k]
	if reserved || t.pools[k.subnet].contains(ip) || t.pools[k.subnet].excludes(ip) {
		return 0
	}
	if left := b.until.Sub(now); left >= time.Second {
		return left
	}
	return 0
}

// endReplacedLease frees the client's reserved address from the NIC that the client replaces. A lease
// from a range stays, because any machine may have got it.
func (e *engine) endReplacedLease(x exchange) {
	ip, reserved := e.table.fixed[x.key]
	holder := e.table.byIP[ip]
	if !reserved || holder == nil || e.options.Replaces == nil {
		return
	}
	hasLostReservation := e.table.leaving(holder.key, ip, x.now) > 0
	if hasLostReservation && e.options.Replaces(x.MAC().String(), net.HardwareAddr(holder.key.mac).String()) {
		e.table.remove(holder)
	}
}

// bounded limits the lease time to the remaining time of a lease that may not be renewed.
func (e *engine) bounded(x exchange, ip netip.Addr) exchange {
	if left := e.table.leaving(x.key, ip, x.now); left > 0 {
		x.subnet.Lease = min(x.subnet.Lease, left)
	}
	return x
}
