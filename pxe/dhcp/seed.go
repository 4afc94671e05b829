package dhcp

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"
)

// SeedLeaseFile adds leases of another server to a lease file, so that a server knows them before
// it takes over. It creates the file if needed. It skips expired records, and leases that the file
// has already with a later end. No lease is lost or becomes shorter, with one exception: if two
// clients claim one address, or one client has two addresses in a subnet, the lease that ends later
// counts, because it is the newer one.
//
// The file is replaced as a whole. After an error it is unchanged, for example if a record is
// malformed or if a server has the file open. Leases of networks that the next server does not
// serve are ignored when it reads the file.
func SeedLeaseFile(path string, records []LeaseRecord) error {
	return seedLeaseFile(path, records, time.Now())
}

func seedLeaseFile(path string, leases []LeaseRecord, now time.Time) (err error) {
	seeds, err := liveRecords(leases, now)
	if err != nil {
		return fmt.Errorf("seed lease file %s: %w; nothing was added", path, err)
	}
	j, present, err := openJournal(path, slog.New(slog.DiscardHandler))
	if err != nil {
		return fmt.Errorf("seed the lease file: %w", err)
	}
	defer func() {
		if closing := j.close(); closing != nil {
			err = errors.Join(err, fmt.Errorf("close lease file %s: %w; check its disk", path, closing))
		}
	}()
	merged, changed := merge(present, seeds)
	if !changed {
		return nil
	}
	if err := j.rewrite(merged); err != nil {
		return fmt.Errorf("seed the lease file: %w", err)
	}
	return nil
}

// liveRecords converts the leases that have not expired.
func liveRecords(leases []LeaseRecord, now time.Time) ([]record, error) {
	records := make([]record, 0, len(leases))
	for _, l := range leases {
		mac, err := decodeMAC(l.MAC)
		if err != nil {
			return nil, fmt.Errorf("the lease of %s: %w: use the form 52:54:00:12:34:56", l.IP, err)
		}
		if !l.IP.Is4() {
			return nil, fmt.Errorf("the lease of %s for %s: the address is not IPv4: fix it", l.IP, l.MAC)
		}
		if l.Expires.After(now) {
			records = append(records, record{MAC: mac, IP: l.IP, Until: unixSeconds(l.Expires)})
		}
	}
	return records, nil
}

// merge combines the records of a lease file with new ones, and reports whether that adds anything.
// Leases that end later come later, because the last record counts when the file is read.
func merge(present, seeds []record) ([]record, bool) {
	held, avoided := map[netip.Addr]record{}, map[netip.Addr]record{}
	for _, r := range present { // in the same way as table.restore
		switch {
		case r.Bad:
			avoided[r.IP] = r
		case r.Until != 0:
			held[r.IP] = r
		case held[r.IP].MAC == r.MAC:
			delete(held, r.IP)
		}
	}
	changed := false
	for _, r := range seeds {
		if h, taken := held[r.IP]; !taken || h.Until < r.Until {
			held[r.IP], changed = r, true
		}
	}
	merged := make([]record, 0, len(held)+len(avoided))
	for _, r := range held {
		merged = append(merged, r)
	}
	for _, r := range avoided {
		merged = append(merged, r)
	}
	slices.SortFunc(merged, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.Until, b.Until), a.IP.Compare(b.IP))
	})
	return merged, changed
}
