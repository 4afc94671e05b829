package upgrade

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/jobs/rolloutapi"
	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/lifecycle"
)

// quietPolls is the least distance between two events of a wait.
const quietPolls = 6

// generatedName matches what differs with each attempt of a probe: the sandbox, the pod and the source port.
var generatedName = regexp.MustCompile(`[0-9a-f]{12,}|provision-probe-[\w-]+|:\d{5}->`)

// announceWait says what the node is waited for, if that is news.
func (n *node) announceWait(ctx context.Context, problem string, deadline time.Time) error {
	n.problem = problem
	gist := generatedName.ReplaceAllString(problem, "")
	if gist == "" || gist == n.told || time.Since(n.toldAt) < quietPolls*n.r.o.Timeouts.Poll {
		return nil
	}
	n.told, n.toldAt = gist, time.Now()
	return n.r.announce(ctx, []Record{n.record}, "waiting: "+problem+until(deadline))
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
	return r.o.Wanted != nil && errors.Is(r.o.Wanted(ctx, record), rolloutapi.ErrReverted)
}

// awaitUnlessReverted fails a wait for a changed node as soon as the inventory takes the change back, so that the repair can
// begin (I24). A sound node gets a tenth of the verify timeout to finish its turn.
func (n *node) awaitUnlessReverted(ctx context.Context, wait func(context.Context) error) error {
	waiting, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	limits, record := n.r.o.Timeouts, n.record
	watcher.Go(func() {
		for pause := limits.Verify / 10; clock.Sleep(waiting, pause) == nil; pause = limits.Poll {
			if n.r.isReverted(waiting, record) {
				cancel(rolloutapi.ErrReverted)
			}
		}
	})
	n.problem = ""
	err := wait(waiting)
	if err == nil || ctx.Err() != nil || waiting.Err() == nil || lifecycle.IsStoreError(err) {
		return err
	}
	text := strings.TrimSuffix(rolloutapi.ErrReverted.Error()+": "+n.problem, ": ")
	return &failure{verdict: VerdictNotReady, err: errors.New(text), hint: resumeHint + " ends the rollout, unless the daemon has done so"}
}
