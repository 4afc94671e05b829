package power

import (
	"context"

	"github.com/talos-provision/provision/bmc"
)

// BootChecker is a Client that can tell beforehand why a boot would fail.
type BootChecker interface {
	CheckBoot(ctx context.Context, kind bmc.BootKind, signed bool) []bmc.Finding
}

var _ BootChecker = (*bmc.Client)(nil)

// BootChecker returns nil if the client is none.
func (s *Session) BootChecker() BootChecker {
	checker, _ := s.client.(BootChecker)
	return checker
}
