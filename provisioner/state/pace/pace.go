// Package pace knows how long machines usually stay in each state of an installation or an upgrade. It
// learns this from other machines of the same model.
package pace

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// minStays is the number of stays that are needed to say what is usual.
const minStays = 3

// A node is late if it takes more than lateFactor times as long as usual, and at least lateBy longer.
// Nobody would look at a machine because of a few seconds.
const (
	lateFactor = 2
	lateBy     = time.Minute
)

// Learner measures how long nodes stay in their states. The zero value is ready for use. It is safe for
// concurrent use.
type Learner struct {
	Stays

	mu      sync.Mutex
	unsaved []endedStay
}

type endedStay struct {
	cluster, node, state string
	took                 time.Duration
}

// Event takes note of an event. Only a stay that ended with a later state counts. The time until the
// program gives up a machine is a setting, and says nothing about the machine.
func (l *Learner) Event(e store.Event) {
	took, known := l.Stays.Event(e)
	from, to := lifecycle.State(e.Previous), lifecycle.State(e.State)
	if !known || from.Queues() || to.Rank() <= from.Rank() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved = append(l.unsaved, endedStay{e.Cluster, e.Node, e.Previous, took})
}

// Save writes the new stays to the state, by the model of the node.
func (l *Learner) Save(s *store.Store) error {
	l.mu.Lock()
	stays := l.unsaved
	l.unsaved = nil
	l.mu.Unlock()
	paces := map[string]store.Pace{}
	var failures error
	for _, stay := range stays {
		n, _, err := s.Node(stay.cluster, stay.node)
		failures = errors.Join(failures, err)
		model := modelOf(n)
		if err != nil || model == "" {
			continue
		}
		if _, found := paces[model]; !found {
			paces[model] = store.Pace{Model: model, Seconds: map[string][]int{}}
		}
		paces[model].Seconds[stay.state] = append(paces[model].Seconds[stay.state], int(stay.took/time.Second))
	}
	for _, p := range paces {
		failures = errors.Join(failures, s.AddPace(p))
	}
	return failures
}

// maxModel is the longest name of a model in bytes. It limits what a BMC can write into the state.
const maxModel = 200

// modelOf returns the vendor and the model of a node, or "" if the BMC reported no model.
func modelOf(n store.Node) string {
	if n.Model == "" {
		return ""
	}
	model := strings.ToValidUTF8(n.Vendor+" "+n.Model, "")
	return strings.ToValidUTF8(model[:min(len(model), maxModel)], "")
}

// Usual has the usual time in each state.
type Usual map[string]map[string]store.Usual // by model and state

// Load reads the usual times from the state.
func Load(s *store.Store) (Usual, error) {
	paces, err := s.Paces()
	usual := Usual{}
	for _, p := range paces {
		usual[p.Model] = map[string]store.Usual{}
		for state, stays := range p.Seconds {
			if len(stays) >= minStays {
				usual[p.Model][state] = store.Usual{Seconds: median(stays), Stays: len(stays)}
			}
		}
	}
	return usual, err
}

// Of returns what is usual for a node in its current state, or nil if there were too few stays.
func (u Usual) Of(n store.Node, now time.Time) *store.Usual {
	usual, known := u[modelOf(n)][n.State]
	if !known {
		return nil
	}
	length := time.Duration(usual.Seconds) * time.Second
	usual.Late = now.Sub(n.Since) > max(lateFactor*length, length+lateBy)
	return &usual
}

func median(values []int) int {
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 0 {
		return (sorted[middle-1] + sorted[middle]) / 2
	}
	return sorted[middle]
}
