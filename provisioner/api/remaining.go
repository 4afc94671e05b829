package api

import "time"

// Remaining is what a rollout had left to do when its latest nodes began. It is stored with the rollout, is only
// displayed, and authorizes nothing.
type Remaining struct {
	// Nodes are in the order of their turns. They include those that have begun.
	Nodes []RemainingNode `json:"nodes"`
	Time  time.Time       `json:"time"`
	// Work is the size of what is left, and Begun the part of it that began at Time. Pace is how long one unit takes, or 0
	// if that is unknown.
	Work  int           `json:"work,omitempty"`
	Begun int           `json:"begun,omitempty"`
	Pace  time.Duration `json:"pace,omitempty"`
}

// RemainingNode is a node that the rollout has not finished.
type RemainingNode struct {
	Name    string `json:"name"`
	Role    string `json:"role,omitempty"`
	Version string `json:"version,omitempty"`
}

// MinutesLeft returns 0 if there is no estimate. A node that takes longer than expected does not shorten the time of those
// that wait for it.
func (r Remaining) MinutesLeft(now time.Time) int {
	if r.Work == 0 || r.Pace == 0 {
		return 0
	}
	elapsed := min(max(now.Sub(r.Time), 0), time.Duration(r.Begun)*r.Pace)
	left := time.Duration(r.Work)*r.Pace - elapsed
	return max(int(left.Round(time.Minute)/time.Minute), 1)
}

// Meter measures the pace of a rollout in one process, so that the time between two processes does not count.
type Meter struct {
	first Remaining
}

// Measure returns the pace since the first call. It returns 0 until some work has been done.
func (m *Meter) Measure(now Remaining) time.Duration {
	if now.Work > m.first.Work {
		m.first = now
	}
	if now.Work == m.first.Work {
		return 0
	}
	return now.Time.Sub(m.first.Time) / time.Duration(m.first.Work-now.Work)
}
