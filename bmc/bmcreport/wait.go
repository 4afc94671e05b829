package bmcreport

import "time"

// These are how many of its usual timeouts a wait may last in all.
const (
	POSTTimeouts = 3
	// UpdateTimeouts has room for a BIOS update of 4,000 s (Cray-HPE/docs-csm#934). It is a limit, because tasks can stick.
	UpdateTimeouts = 6
)

// Wait is the time limit of a boot. It starts again whenever the BMC shows that the firmware is still at work.
type Wait struct {
	Began   time.Time
	Timeout time.Duration

	busy       time.Time
	timeouts   int
	isUpdating bool
}

// Note takes a reading that was made just now. An update goes on until the BMC says otherwise, because it may restart in one (I14).
func (w *Wait) Note(r Reading) {
	w.isUpdating = r.Update != "" || w.isUpdating && !r.Knows(TopicUpdate)

	switch {
	case w.isUpdating:
		w.timeouts = UpdateTimeouts
	case r.Stage == InPOST:
		w.timeouts = max(w.timeouts, POSTTimeouts)
	default:
		return
	}

	w.busy = time.Now()
}

// Deadline returns when the wait ends, unless another reading extends it.
func (w *Wait) Deadline() time.Time {
	if w.busy.Before(w.Began) {
		return w.Began.Add(w.Timeout)
	}

	extended := w.busy.Add(w.Timeout)
	if limit := w.Limit(); limit.Before(extended) {
		return limit
	}

	return extended
}

// Limit returns when the wait ends at the latest, if the firmware stays as busy as it has been.
func (w *Wait) Limit() time.Time {
	return w.Began.Add(time.Duration(max(w.timeouts, 1)) * w.Timeout)
}

// IsOver reports whether the deadline has passed.
func (w *Wait) IsOver() bool { return !time.Now().Before(w.Deadline()) }

// ChooseInterval returns the time between two readings of a wait. Each is a login in the BMC's audit log.
func ChooseInterval(timeout time.Duration) time.Duration { return min(3*time.Minute, timeout/4) }
