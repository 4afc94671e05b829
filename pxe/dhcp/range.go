package dhcp

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Range is a range of addresses, written FIRST-LAST.
type Range struct{ First, Last netip.Addr }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Range) UnmarshalText(text []byte) error {
	first, last, found := strings.Cut(string(text), "-")
	if !found {
		return fmt.Errorf("range %q is not FIRST-LAST, such as 192.168.42.100-192.168.42.200", text)
	}
	var err, errLast error
	r.First, err = netip.ParseAddr(strings.TrimSpace(first))
	r.Last, errLast = netip.ParseAddr(strings.TrimSpace(last))
	if err := errors.Join(err, errLast); err != nil {
		return fmt.Errorf("range %q: %w", text, err)
	}
	return nil
}

// String returns the range as it is configured.
func (r Range) String() string { return r.First.String() + "-" + r.Last.String() }

// Size returns the number of addresses.
func (r Range) Size() int {
	first, last := r.First.As4(), r.Last.As4()
	size := 1
	for i := range first {
		size += (int(last[i]) - int(first[i])) << (8 * (3 - i))
	}
	return size
}
