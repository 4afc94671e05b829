package store

import (
	"fmt"
	"time"
)

// Outlet is what is known about the machine that an outlet of a power driver feeds.
type Outlet struct {
	// Name is the driver with its parameters, as inventory.Power.Key returns it.
	Name string `json:"name"`
	// Machine is the ID of the machine that the outlet has been shown to feed, or "". Digest stands for the
	// driver's commands at that time.
	Machine string    `json:"machine,omitempty"`
	Digest  string    `json:"digest,omitempty"`
	Proven  time.Time `json:"proven,omitzero"`
	// AlsoBooted is the ID of a second machine that booted when the outlet was last switched on. There is no proof then.
	AlsoBooted string `json:"alsoBooted,omitempty"`
	// Awaited is set while an unknown machine may be booting, because a run has switched the outlet on. It is when
	// that run gives up.
	Awaited time.Time `json:"awaited,omitzero"`
}

// Outlets returns the known outlets by name.
func (s *Store) Outlets() ([]Outlet, error) {
	outlets, err := listJSON[Outlet](s.db, bucketOutlets, nil)
	if err != nil {
		return nil, fmt.Errorf("read the outlets of the state %s: %w", s.path, err)
	}
	return outlets, nil
}

// SetOutlet replaces the record of an outlet. One that has only a name is deleted.
func (s *Store) SetOutlet(o Outlet) error {
	err := s.db.update(func(tx writer) error {
		if o.Machine == "" && o.AlsoBooted == "" && o.Awaited.IsZero() {
			return tx.del(bucketOutlets, []byte(o.Name))
		}
		return putJSON(tx, bucketOutlets, []byte(o.Name), o)
	})
	if err != nil {
		return fmt.Errorf("write the outlet %s to the state %s: %w", o.Name, s.path, err)
	}
	return nil
}
