package maintenance

import (
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/input"
)

// Window is a recurring time in which upgrades may begin with a node.
type Window struct {
	// Cron is when a maintenance window opens: minute, hour, day of the month, month and day of the week. Without
	// windows, a cluster may be upgraded at any time.
	Cron Cron `yaml:"cron" json:"cron"`
	// Duration is how long the window is open, from `1m` to `168h`.
	Duration Duration `yaml:"duration" json:"duration"`
	// TimeZone is the time zone of `cron`, such as `Europe/Berlin`. The default is UTC.
	TimeZone Zone `yaml:"timeZone" json:"timeZone,omitzero"`
}

// Windows are several windows. Without any, upgrades may begin at all times.
type Windows []Window

// At reports whether any window is open. If none is, it returns when the next one opens.
func (all Windows) At(now time.Time) (open bool, opens time.Time) {
	if len(all) == 0 {
		return true, time.Time{}
	}
	for _, w := range all {
		next := w.next(now)
		switch {
		case !next.After(now):
			return true, time.Time{}
		case opens.IsZero() || next.Before(opens):
			opens = next
		}
	}
	return false, opens
}

// next returns when the window opens, or when it opened if it is open.
func (w Window) next(now time.Time) time.Time {
	from := now.In(w.TimeZone.location()).Add(-w.Duration.length)
	next := w.Cron.schedule.Next(from)
	// The library skips a time that does not exist when summer time begins (robfig/cron#541). As in
	// cron(8), such a window opens when the clocks have been put forward.
	for _, change := from.ZoneBounds(); !change.IsZero() && change.Before(next); _, change = change.ZoneBounds() {
		_, before := change.Add(-time.Second).Zone()
		_, after := change.Zone()
		skipped := w.Cron.schedule.Next(change.Add(-time.Second).In(time.FixedZone("", before)))
		if skipped.Before(change.Add(time.Duration(after-before) * time.Second)) {
			return change
		}
	}
	return next
}

// Check returns an error if a window lacks a value. The values themselves were checked when they
// were read.
func (all Windows) Check() error {
	for i, w := range all {
		key := fmt.Sprintf("windows[%d]", i)
		switch {
		case w.Cron.schedule == nil:
			return input.KeyErrorf(key, " has no cron: write when it opens, such as cron: \"0 22 * * 1-5\"")
		case w.Duration.length == 0:
			return input.KeyErrorf(key, " has no duration: write how long it stays open, such as duration: 4h")
		}
	}
	return nil
}
