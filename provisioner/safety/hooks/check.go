package hooks

import (
	"context"
	"errors"
	"sync"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// checkFunc runs a check for some nodes. It returns an error if the check fails.
type checkFunc func(ctx context.Context, s *Set, nodes []string) error

// checkFuncOf returns the function for the kind of a check. Each kind has its own file, and a line here.
func checkFuncOf(c maintenance.Check) checkFunc {
	for _, kind := range []struct {
		given bool
		run   checkFunc
	}{
		{c.Object != maintenance.Object{}, objectCheck(c.Object).run},
		{c.Prometheus != maintenance.Prometheus{}, prometheusCheck(c.Prometheus).run},
		{len(c.Program) > 0, hostProgram(c.Program).check},
	} {
		if kind.given {
			return kind.run
		}
	}
	return func(context.Context, *Set, []string) error {
		return errors.New("the check has no object, prometheus or program")
	}
}

// Look runs all checks at the same time. The nodes are about to be upgraded, or have just been upgraded.
func (s *Set) Look(ctx context.Context, nodes []string) []guard.Checked {
	ctx, cancel := context.WithTimeout(ctx, s.LookTimeout)
	defer cancel()
	results := make([]guard.Checked, len(s.Checks))
	var running sync.WaitGroup
	for i, c := range s.Checks {
		running.Go(func() {
			results[i] = guard.Checked{Check: c.Name, Err: checkFuncOf(c)(ctx, s, nodes), Patience: c.Timeout.Or(s.Patience)}
		})
	}
	running.Wait()
	return results
}
