package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/pace"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// How a state was left.
const (
	advanced = "advanced" // to a later state
	retried  = "retried"  // to an earlier state, to try again
	failed   = "failed"
	held     = "held"
)

// stepBuckets are in seconds, up to half an hour.
var stepBuckets = []float64{1, 2.5, 5, 10, 20, 40, 60, 120, 300, 600, 1200, 1800}

// steps measures how long nodes stay in each state.
type steps struct {
	durations *prometheus.HistogramVec
	failures  *prometheus.CounterVec
	powerOns  prometheus.Counter
	retries   prometheus.Counter
	rank      map[string]int

	stays pace.Stays
}

func newSteps() *steps {
	s := &steps{
		durations: histograms("step_duration_seconds", "How long nodes were in a state, by state and by how they left it: advanced, retried, failed, held. States that a node entered before the daemon started working on it do not count.", stepBuckets, "state", "outcome"),
		failures:  counters("node_failures_total", "Nodes that did not reach their goal in a job, by cause and outcome (failed, or held because touching them is not safe).", "outcome", "cause"),
		powerOns:  counter("power_ons_total", "Nodes that were power cycled to boot from the network."),
		retries:   counter("node_retries_total", "Retries of a node's boot or config apply after it made no progress."),
		rank:      map[string]int{},
	}
	for i, state := range lifecycle.Installation() {
		s.rank[string(state)] = i + 1
		if state != lifecycle.Ready {
			s.durations.WithLabelValues(string(state), advanced)
		}
	}
	return s
}

func (s *steps) collectors() []prometheus.Collector {
	return []prometheus.Collector{s.durations, s.failures, s.powerOns, s.retries}
}

// Events counts events, and passes them on to next, which may be nil.
func (s *Set) Events(next func(store.Event)) func(store.Event) {
	if s == nil {
		return next
	}
	return func(e store.Event) {
		s.steps.event(e)
		if next != nil {
			next(e)
		}
	}
}

// Forget ends the measurement for the nodes of a cluster, or for all nodes if the name is empty.
// Call it when a run or a leadership begins, because earlier states may have been interrupted, or
// belong to another controller.
func (s *Set) Forget(cluster string) {
	if s == nil {
		return
	}
	s.steps.stays.Forget(cluster)
}

func (s *steps) event(e store.Event) {
	took, known := s.stays.Event(e)
	if e.State == e.Previous {
		return
	}
	outcome := s.outcome(e)
	if known {
		s.durations.WithLabelValues(e.Previous, outcome).Observe(took.Seconds())
	}
	switch {
	case s.ends(e.State):
		s.failures.WithLabelValues(outcome, e.Cause).Inc()
	case outcome == retried:
		s.retries.Inc()
	case e.State == string(lifecycle.PowerCycled):
		s.powerOns.Inc()
	}
}

// ends reports whether a state ends a run without reaching its goal.
func (s *steps) ends(state string) bool { return lifecycle.State(state).GivenUp() }

func (s *steps) outcome(e store.Event) string {
	switch {
	case e.State == string(lifecycle.Failed):
		return failed
	case e.State == string(lifecycle.Held):
		return held
	case s.rank[e.State] < s.rank[e.Previous]:
		return retried
	}
	return advanced
}
