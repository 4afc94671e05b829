package client

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
)

// Wait waits for the end of a run, even if the daemon is restarted meanwhile. It returns an error if
// ctx ends, or if the daemon has not answered for a minute.
func (c *Client) Wait(ctx context.Context, id string) (info api.RunInfo, err error) {
	err = c.poll(ctx, func() (over bool, err error) {
		info, err = c.Run(ctx, id)
		return !info.Finished.IsZero(), err
	})
	return info, err
}

// WaitUpgrade waits until the daemon no longer works on an upgrade, like Wait. A daemon that was
// restarted does not remember how the upgrade ended. Then Outcome is empty.
func (c *Client) WaitUpgrade(ctx context.Context, cluster, id string) (api.UpgradeInfo, error) {
	match := func(u api.UpgradeInfo) (bool, bool) {
		return u.Cluster == cluster && u.ID == id, !u.Active && !continuesSoon(u)
	}
	return waitListed(ctx, c, c.Upgrades, match, api.NotFound("the rollout %q of %s no longer exists: another one was started", id, cluster))
}

// continuesSoon returns whether a daemon that has just started will soon continue the upgrade by
// itself.
func continuesSoon(u api.UpgradeInfo) bool {
	return u.Waits != "" && u.Outcome == "" && time.Until(u.Until) < time.Minute
}

// WaitRemoval waits for the end of a removal. A daemon that was restarted does not know the removal
// any more.
func (c *Client) WaitRemoval(ctx context.Context, id string) (api.RemovalInfo, error) {
	return waitListed(ctx, c, c.Removals, func(r api.RemovalInfo) (bool, bool) { return r.ID == id, !r.Active }, errRestarted("removal", id))
}

func errRestarted(kind, id string) error {
	return api.NotFound("the daemon does not know the %s %q: it was restarted; run the same command again to continue", kind, id)
}

// waitListed polls a list until the job that matches has ended. It returns missing if the list has none.
func waitListed[T any](ctx context.Context, c *Client, list func(context.Context) ([]T, error), match func(T) (found, ended bool), missing error) (info T, err error) {
	err = c.poll(ctx, func() (bool, error) {
		all, err := list(ctx)
		if err != nil {
			return false, err
		}
		for _, one := range all {
			if found, ended := match(one); found {
				info = one
				return ended, nil
			}
		}
		info = *new(T)
		return false, missing
	})
	return info, err
}

// restartTime is how long a daemon may be unreachable. A restart takes less.
const restartTime = time.Minute

// poll calls look until it returns that the work is over. It gives up if the daemon has been
// unreachable for restartTime.
func (c *Client) poll(ctx context.Context, look func() (over bool, err error)) error {
	retry := c.Pace.newRetry()
	answered := time.Now()
	for {
		over, err := look()
		switch {
		case err == nil && over:
			return nil
		case err == nil:
			answered, retry = time.Now(), c.Pace.newRetry()
			if err := clock.Sleep(ctx, c.Pace.Poll); err != nil {
				return err
			}
			continue
		case !retryable(err) || time.Since(answered) > restartTime:
			return err
		}
		if err := retry.wait(ctx); err != nil {
			return err
		}
	}
}
