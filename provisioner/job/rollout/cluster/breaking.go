package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// consent has the breaking changes that a person has accepted: by the flag, or for the run that continues.
type consent struct {
	flag    []string
	earlier approval.Plan
}

func (u *Upgrade) readConsent(ctx context.Context) (c consent, err error) {
	if u.automatic {
		return c, nil
	}
	if c.flag, err = compare.ParseBreaks(u.Request.AllowBreaking); err != nil {
		return c, api.Invalid(fmt.Errorf("--allow-breaking: %w", err), "")
	}
	if u.Request.Continue {
		c.earlier, err = u.storedApproval(ctx)
	}
	return c, err
}

// storedApproval returns the approval of the unfinished run. It is empty if there is none.
func (u *Upgrade) storedApproval(ctx context.Context) (approval.Plan, error) {
	run, found, err := RunStore{u}.Run(ctx, u.Request.Cluster)
	if err != nil || !found || !run.Finished.IsZero() || run.Approved == nil {
		return approval.Plan{}, err
	}
	return *run.Approved, nil
}

// of returns those breaking changes of a node's config that are accepted.
func (c consent) of(node, config string, breaks []string) []string {
	entry, _ := c.earlier.Find(node, "")
	accepted := slices.Concat(c.flag, entry.Breaks(config))
	return slices.DeleteFunc(slices.Clone(breaks), func(name string) bool { return !slices.Contains(accepted, name) })
}

// mayBreak returns an error unless the stored approval names all that a node's config breaks (I18). The flag is not
// enough, because the node may have been changed since a person saw the plan.
func (u *Upgrade) mayBreak(ctx context.Context, r rollout.Record, found compare.Node) error {
	breaks := found.Breaks()
	if len(breaks) == 0 {
		return nil
	}
	approved, err := u.storedApproval(ctx)
	if err != nil {
		return err
	}
	entry, _ := approved.Find(r.Node, r.UUID)
	accepted := entry.Breaks(r.Config)
	if slices.ContainsFunc(breaks, func(name string) bool { return !slices.Contains(accepted, name) }) {
		return fmt.Errorf("it needs --allow-breaking %s, which the approved plan does not include", strings.Join(breaks, ","))
	}
	return u.checkEndpoint(ctx, found)
}
