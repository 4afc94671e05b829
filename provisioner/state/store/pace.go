package store

import (
	"fmt"
	"slices"
)

// Pace records how long machines of one model stayed in each state before they reached a later one.
type Pace struct {
	Model string `json:"model"`
	// Seconds are the durations by state, the newest last.
	Seconds map[string][]int `json:"seconds"`
}

// Usual is the usual duration of a node's current state, according to a Pace.
type Usual struct {
	// Seconds is the median of the recorded durations, and Stays is their number.
	Seconds int `json:"seconds"`
	Stays   int `json:"stays"`
	// Late means that the node takes clearly longer.
	Late bool `json:"late,omitempty"`
}

// paceLength is the number of durations that are kept for a model and state. It is enough for a
// median that follows changes in the machine room.
const paceLength = 20

// AddPace adds durations to those of a model, and keeps the newest twenty of each state.
func (s *Store) AddPace(more Pace) error {
	key := []byte(more.Model)
	err := s.db.update(func(tx writer) error {
		known := Pace{Model: more.Model}
		if _, err := getJSON(tx, bucketPaces, key, &known); err != nil {
			return err
		}
		if known.Seconds == nil {
			known.Seconds = map[string][]int{}
		}
		for state, stays := range more.Seconds {
			all := slices.Concat(known.Seconds[state], stays)
			known.Seconds[state] = all[max(0, len(all)-paceLength):]
		}
		return putJSON(tx, bucketPaces, key, known)
	})
	if err != nil {
		return fmt.Errorf("write the pace of %s to the state %s: %w", more.Model, s.path, err)
	}
	return nil
}

// Paces returns the durations of every model.
func (s *Store) Paces() ([]Pace, error) {
	paces, err := listJSON[Pace](s.db, bucketPaces, nil)
	if err != nil {
		return nil, fmt.Errorf("read the paces of the state %s: %w", s.path, err)
	}
	return paces, nil
}
