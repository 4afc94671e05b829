package guard

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// Custom contains the checks and hooks that the user has added.
type Custom interface {
	// Look runs the checks for nodes that are about to be upgraded, or have just been upgraded.
	Look(ctx context.Context, nodes []string) []Checked
	// ListChecks returns the checks, because one may replace ours for a storage operator.
	ListChecks() maintenance.Checks
	// Around names the hooks around a node, in their order. With an empty name, it returns those around the
	// upgrade.
	Around(node string) []string
	// Before and After run one step of a hook. A step may run more than once.
	Before(ctx context.Context, hook, node string) error
	After(ctx context.Context, hook, node string) error
}

// Checked is the result of a check.
type Checked struct {
	Check string
	// Err says why the check fails. It is nil if the check passes.
	Err error
	// Patience is how long a run waits until the check passes.
	Patience time.Duration
}

// Finding describes the result for a plan.
func (c Checked) Finding() finding.Finding {
	if c.Err == nil {
		return finding.Find(finding.CodeCheckPassed, "", "the check %s passes", c.Check)
	}
	return finding.Find(finding.CodeCheckFailed, "", "the check %s does not pass: %v", c.Check, c.Err)
}
