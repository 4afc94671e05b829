package rollout

import (
	"errors"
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
