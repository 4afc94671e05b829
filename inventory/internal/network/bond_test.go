package network

import (
	"slices"
	"testing"
)

// A bond that was read is the same bond after it was written and read again.
func FuzzParseBond(f *testing.F) {
	for _, seed := range []string{"bond0", "bond0:a,b:mode=802.3ad,miimon=100:9000", "b::mode:", ":::x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		bond, mtu, err := ParseBond(value)
		if err != nil {
			return
		}
		first := Network{Bond: bond, MTU: mtu}
		again, sameMTU, err := ParseBond(first.bondArg()[len("bond="):])
		if err != nil || sameMTU != mtu || again.Mode != bond.Mode || !slices.Equal(again.Options, bond.Options) || !slices.Equal(Network{Bond: again}.Cards(), first.Cards()) {
			t.Errorf("%+v became %+v, %v", bond, again, err)
		}
	})
}
