package guard

import (
	"cmp"
	"time"
)

// Timeouts limit each phase. The comments name the defaults.
type Timeouts struct {
	Gate    time.Duration // until the cluster is ready for the next batch: 10 min
	Pull    time.Duration // for the image of one installer: 15 min
	Drain   time.Duration // for one node: 5 min
	Install time.Duration // until the installer ends: 15 min
	Reboot  time.Duration // from the order to a new boot ID: 20 min, because the firmware of servers is slow
	Verify  time.Duration // from the new boot ID until the node is as it should be: 10 min
	Call    time.Duration // for one call to a node: 15 s
	Poll    time.Duration // between two calls: 5 s
	// Grace is how long to wait for the effect of a reboot that may have been ordered, before it is ordered
	// again: 90 s.
	Grace time.Duration
	// Try is how long a node tries a machine config before it undoes it: 4 min.
	Try time.Duration
	// Stable is how many looks in a row must have the same result: 3.
	Stable int
}

// OrDefaults returns the timeouts with a default in place of each zero.
func (t Timeouts) OrDefaults() Timeouts {
	t.Gate = cmp.Or(t.Gate, 10*time.Minute)
	t.Pull = cmp.Or(t.Pull, 15*time.Minute)
	t.Drain = cmp.Or(t.Drain, 5*time.Minute)
	t.Install = cmp.Or(t.Install, 15*time.Minute)
	t.Reboot = cmp.Or(t.Reboot, 20*time.Minute)
	t.Verify = cmp.Or(t.Verify, 10*time.Minute)
	t.Call = cmp.Or(t.Call, 15*time.Second)
	t.Poll = cmp.Or(t.Poll, 5*time.Second)
	t.Grace = cmp.Or(t.Grace, 90*time.Second)
	t.Try = cmp.Or(t.Try, 4*time.Minute)
	t.Stable = cmp.Or(t.Stable, 3)
	return t
}
