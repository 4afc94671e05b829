package rollout

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// quietPolls is the least distance between two events of a wait.
const quietPolls = 6

// generatedName matches what differs with each attempt of a probe: the sandbox, the pod and the source port.
var generatedName = regexp.MustCompile(`[0-9a-f]{12,}|provision-probe-[\w-]+|:\d{5}->`)

// announceWait stores what the node is waited for, if that is news.
func (n *node) announceWait(ctx context.Context, problem string, deadline time.Time) error {
	n.problem = problem
	if problem == "" && n.told != "" {
		n.told = ""
		return n.enterStep(ctx, step(n.record.Step), "checking that it stays healthy"+until(deadline), nil)
	}
	gist := generatedName.ReplaceAllString(problem, "")
	if gist == "" || gist == n.told || time.Since(n.toldAt) < quietPolls*n.r.o.Timeouts.Poll {
		return nil
	}
	n.told, n.toldAt = gist, time.Now()
	return n.enterStep(ctx, step(n.record.Step), "waiting: "+problem+until(deadline), nil)
}

// bide announces a wait, and sleeps until the next look.
func (n *node) bide(ctx context.Context, problem string, deadline time.Time) error {
	if err := n.announceWait(ctx, problem, deadline); err != nil {
		return err
	}
	return clock.Sleep(ctx, n.r.o.Timeouts.Poll)
}

// isReverted reports whether the newest inventory takes back the change of a turn.
func (r *Runner) isReverted(ctx context.Context, record Record) bool {
	return r.o.Wanted != nil && errors.Is(r.o.Wanted(ctx, record), ErrReverted)
}

// awaitUnlessReverted fails a wait for a changed node as soon as the inventory takes the change back, so that the repair can
// begin (I24). A sound node gets a tenth of the verify timeout to finish its turn.
func (n *node) awaitUnlessReverted(ctx context.Context, wait func(context.Context) error) error {
	record := n.record
	n.problem = ""
	reverted, err := lifecycle.AwaitUnless(ctx, wait, n.r.o.Timeouts.Verify/10, n.r.o.Timeouts.Poll, func(ctx context.Context) bool {
		return n.r.isReverted(ctx, record)
	})
	if !reverted {
		return err
	}
	err = ErrReverted
	if n.problem != "" {
		err = fmt.Errorf("%w: %s", err, n.problem)
	}
	return &failure{verdict: VerdictNotReady, err: err, hint: advice.Format("%s ends the rollout, unless the daemon has done so", finding.ResumeHint)}
}
