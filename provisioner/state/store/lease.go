package store

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Lease is the address of a machine, for a standby that takes over a network. It has the content of
// a line in the DHCP lease file.
type Lease struct {
	// Site is the site of the network. Each address appears once in a site.
	Site string     `json:"site"`
	IP   netip.Addr `json:"ip"`
	// MAC is in lower case with colons. It is empty if Bad is set.
	MAC string `json:"mac,omitempty"`
	// Expires is the end of the lease. Zero means that there is no lease any more.
	Expires time.Time `json:"expires"`
	// Bad means that a client found the address in use. Nobody gets it until Expires.
	Bad bool `json:"bad,omitempty"`
}

// key uses the address and not the MAC, because a machine may have addresses in several networks of
// a site, and a bad address has no MAC.
func (l Lease) key() []byte { return []byte(l.Site + "\x00" + l.IP.String()) }

// SaveLeases writes leases in their order. Each replaces the previous lease of its address. A lease
// that expires at the zero time is removed. Many leases need several transactions, so after an
// error, the first ones may have been written.
func (s *Store) SaveLeases(leases []Lease) error {
	for some := range slices.Chunk(leases, s.db.capacity()) {
		err := s.db.batch(func(tx writer) error {
			for _, l := range some {
				if l.Expires.IsZero() {
					if err := tx.del(bucketLeases, l.key()); err != nil {
						return err
					}
				} else if err := putJSON(tx, bucketLeases, l.key(), l); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("write %d leases to the state %s: %w", len(leases), s.path, err)
		}
	}
	return nil
}

// Leases returns all leases of all sites. Expired ones are included, because a machine that comes
// back gets its old address.
func (s *Store) Leases() ([]Lease, error) {
	leases, err := listJSON[Lease](s.db, bucketLeases, nil)
	if err != nil {
		return nil, fmt.Errorf("read the leases of the state %s: %w", s.path, err)
	}
	return leases, nil
}
