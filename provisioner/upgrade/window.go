package upgrade

import (
	"errors"
	"fmt"
	"time"
)

// ErrClosed means that no maintenance window is open. The nodes that had begun are finished. The next node begins when a
// window opens.
var ErrClosed = errors.New("no maintenance window is open")

// Opens returns when the next maintenance window opens. It is zero if a node may begin now.
func (r *Runner) Opens() time.Time {
	if r.o.OutsideWindow {
		return time.Time{}
	}
	_, opens := r.policy().Windows.At(time.Now())
	return opens
}

// requireWindow returns an error if no window is open. The next window may be days away, so the run does not wait for
// it. Whoever asked for the upgrade continues it then.
func (r *Runner) requireWindow() error {
	opens := r.Opens()
	if opens.IsZero() {
		return nil
	}
	return fmt.Errorf("cluster %s: %w: the next one opens at %s", r.o.Cluster, ErrClosed, opens.Format(time.RFC3339))
}
