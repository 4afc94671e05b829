package host

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// sharedLeases copies the DHCP leases of this host to a state that other controllers share, so that
// the one that takes over the site knows them.
type sharedLeases struct {
	state *store.Store
	site  string
	log   *slog.Logger

	mu sync.Mutex
	// unsaved are leases that are not in the state yet, the newest for each address.
	unsaved map[netip.Addr]store.Lease
}

// shareLeases copies the leases of a shared state to this host's own file, and new ones to the state.
// It returns nil if nobody shares the state, or if another server gives the addresses.
func (h *Host) shareLeases(o *dhcp.Options) (*sharedLeases, error) {
	if !h.opts.Shared || !h.opts.GivesAddresses {
		return nil, nil //nolint:nilnil // there is nobody to share with
	}
	leases, err := h.opts.Store.Leases()
	if err != nil {
		return nil, err
	}
	var records []dhcp.LeaseRecord
	for _, l := range leases {
		if l.Site == h.opts.Site && !l.Bad {
			records = append(records, dhcp.LeaseRecord{MAC: l.MAC, IP: l.IP, Expires: l.Expires})
		}
	}
	if err := dhcp.SeedLeaseFile(o.LeaseFile, records); err != nil {
		return nil, err
	}
	shared := &sharedLeases{state: h.opts.Store, site: h.opts.Site, log: h.opts.Log, unsaved: map[netip.Addr]store.Lease{}}
	o.OnCommit = shared.committed
	return shared, nil
}

// committed gets leases that this host has stored. The DHCP server makes one call at a time, and does
// not wait for it.
func (l *sharedLeases) committed(leases []dhcp.LeaseRecord) {
	l.save(func() []dhcp.LeaseRecord { return leases })
}

// save writes leases to the state. It asks for them only when it is this call's turn, so that an older
// lease never replaces a newer one. Leases that cannot be written are kept for the next call.
func (l *sharedLeases) save(leases func() []dhcp.LeaseRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range leases() {
		l.unsaved[r.IP] = store.Lease{Site: l.site, IP: r.IP, MAC: r.MAC, Expires: r.Expires}
	}
	batch := make([]store.Lease, 0, len(l.unsaved))
	for _, lease := range l.unsaved {
		batch = append(batch, lease)
	}
	if len(batch) == 0 {
		return
	}
	slices.SortFunc(batch, func(a, b store.Lease) int { return a.IP.Compare(b.IP) })
	err := l.state.MayServe(l.site) // otherwise another controller leads the site, and its leases are right
	if err == nil {
		err = l.state.SaveLeases(batch)
	}
	if err != nil {
		l.log.Warn("DHCP leases are not in the shared state yet: a controller that takes over now would not know them", "leases", len(batch), "error", err)
		return
	}
	clear(l.unsaved)
}
