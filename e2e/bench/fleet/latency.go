package main

import (
	"math"
	"slices"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// latency is the time that the controller added to one step of the nodes' lives, in milliseconds.
type latency struct {
	Step  string  `json:"step"`
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	Nodes int     `json:"nodes"`
}

// steps are the steps of a node's life. Each begins at a time that the machine itself recorded. It
// ends when a reader of the run's output sees the first event about this step or a later one. The
// last step ends at a time of the machine.
var steps = []struct {
	name  string
	begin func(fleet.Times) time.Time
	told  []string // the beginnings of messages about this step and later ones; if there are none, end is used
	state lifecycle.State
	end   func(fleet.Times) time.Time
}{
	{name: "machine is on -> PowerCycled", begin: func(t fleet.Times) time.Time { return t.PoweredOn }, state: lifecycle.PowerCycled},
	{name: "firmware has its lease -> Booting", begin: func(t fleet.Times) time.Time { return t.Lease }, state: lifecycle.Booting},
	{
		name: "script at work -> told", begin: func(t fleet.Times) time.Time { return t.Script },
		told: []string{"its install script", "the kernel was", "kernel and initramfs"},
	},
	{
		name: "kernel is whole -> told", begin: func(t fleet.Times) time.Time { return t.Kernel },
		told: []string{"the kernel was", "kernel and initramfs"},
	},
	{name: "Talos API is up -> Maintenance", begin: func(t fleet.Times) time.Time { return t.Up }, state: lifecycle.Maintenance},
	{
		name: "iPXE has its lease -> script at work", begin: func(t fleet.Times) time.Time { return t.LastLease },
		end: func(t fleet.Times) time.Time { return t.Script },
	},
}

// latencies compares the times of the machines with the controller's events.
func latencies(o fleet.Oracle, told map[string][]telling) []latency {
	all := make([]latency, 0, len(steps))
	for _, s := range steps {
		var added []float64
		for _, m := range o.Machines {
			begin := s.begin(m.Reached)
			end, found := heard(told[m.Name], s.state, s.told)
			if s.end != nil {
				end, found = s.end(m.Reached), true
			}
			if found && !begin.IsZero() {
				added = append(added, milliseconds(max(0, end.Sub(begin))))
			}
		}
		slices.Sort(added)
		all = append(all, latency{Step: s.name, P50: quantile(added, 0.5), P99: quantile(added, 0.99), Nodes: len(added)})
	}
	return all
}

// heard returns when the first event with the state or one of the messages was read.
func heard(all []telling, state lifecycle.State, messages []string) (time.Time, bool) {
	for _, t := range all {
		if state != "" && t.State == string(state) {
			return t.heard, true
		}
		for _, m := range messages {
			if len(t.Message) >= len(m) && t.Message[:len(m)] == m {
				return t.heard, true
			}
		}
	}
	return time.Time{}, false
}

// quantile returns the value that the given share of a sorted list does not exceed, or 0 for an
// empty list.
func quantile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[max(0, int(math.Ceil(share*float64(len(sorted))))-1)]
}
