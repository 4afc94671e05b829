package rollout

import (
	"context"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// splitReinstalled separates the records that describe an installation which is gone. A reboot that is done still counts.
func (r *Runner) splitReinstalled(ctx context.Context, run Run, records []Record) (current, outdated []Record, err error) {
	for _, n := range records {
		isGone := false
		if isRebooted := run.Software == SoftwareReboot && n.State == lifecycle.Upgraded; !isRebooted {
			if isGone, err = r.o.Store.IsReinstalled(ctx, n); err != nil {
				return nil, nil, err
			}
		}
		if isGone {
			outdated = append(outdated, n)
		} else {
			current = append(current, n)
		}
	}
	return current, outdated, nil
}

// endOutdatedTurns takes the reinstalled nodes out of the run, so that each is planned like any other. A Node object outlives
// the installation, and so does its cordon.
func (r *Runner) endOutdatedTurns(ctx context.Context) error {
	for _, record := range r.outdated {
		if record.Cordoned && (r.o.NoDrain || r.requireNotHeld(ctx, record.Node) != nil) {
			continue
		}
		if err := (&node{r: r, record: record}).uncordon(ctx); err != nil {
			return err
		}
		if _, err := r.runAfterHooks(ctx, record.Node); err != nil {
			return err
		}
		ended := Record{Cluster: record.Cluster, Node: record.Node, Host: record.Host, State: lifecycle.Pending, Since: record.Since}
		if err := r.o.Store.ReplaceRecords(ctx, []Record{ended}); err != nil {
			return &lifecycle.StoreError{Err: err}
		}
	}
	r.outdated = nil
	return nil
}
