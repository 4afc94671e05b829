package rollout

import (
	"cmp"
	"context"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A node that responds after its reboot is usually ready within a minute, so the looks are closer for that many polls.
const (
	bootPolls         = 12
	looksWhileBooting = 5
)

// watch looks at the node every few seconds, and follows it to another address, until one of these is true:
//
//   - until returns true; it may be nil
//   - the node has reported the same conclusive result a few times in a row
//   - the timeout is over
//
// It returns the last verdict and what it saw then.
func (n *node) watch(ctx context.Context, timeout time.Duration, until func(Record, talos.Running) bool) (Verdict, talos.Running, error) {
	began := time.Now()
	deadline := began.Add(timeout)
	// A conclusive result that appears at the end of the timeout gets more time to prove stable.
	limits := n.r.o.Timeouts
	last := deadline.Add(2 * time.Duration(limits.Stable) * (limits.Poll + limits.Call))
	var (
		verdict Verdict
		boot    string
		same    int
	)
	for away := (absence{since: began}); ; {
		seen, err := n.look(ctx, &away)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return "", seen, err
		}
		j := judge(n.record, seen)
		if j.verdict != verdict || seen.BootID != boot {
			same = 0
		}
		same++
		verdict, boot = j.verdict, seen.BootID
		now := time.Now()
		switch {
		case j.conclusive && same >= limits.Stable, until != nil && until(n.record, seen), !j.conclusive && now.After(deadline):
			return verdict, seen, nil
		case now.After(last):
			return VerdictNotReady, seen, nil // it keeps changing
		}

		pause := limits.Poll
		if isBooting := verdict == VerdictNotReady && now.Sub(began) < bootPolls*limits.Poll; isBooting {
			pause /= looksWhileBooting
		}
		if err := clock.Sleep(ctx, time.Until(now.Add(pause))); err != nil { // until may have used some of that time
			return "", seen, err
		}
	}
}
