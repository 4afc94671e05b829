package rotation

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
)

// Differing names the secrets for which another bundle has another value that issues.
func (b *Bundle) Differing(other *Bundle) (names []string) {
	for _, s := range Secrets {
		if ID(s.Name, b.Value(s.Name)) != ID(s.Name, other.Value(s.Name)) {
			names = append(names, s.Name)
		}
	}
	return names
}

// With returns the secrets that issue, with some of them taken from another bundle.
func (b *Bundle) With(names []string, from *Bundle) *secrets.Bundle {
	mixed := &b.clone().Bundle
	for _, s := range Secrets {
		if slices.Contains(names, s.Name) {
			s.set(mixed, from.Value(s.Name))
		}
	}
	return mixed
}
