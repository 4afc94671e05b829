package machines

import (
	"cmp"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Remove keeps everybody off the machine of a node that is about to be taken out of its
// cluster. Whoever asks again goes on where the work was cut short (I8).
func Remove(s *store.Store, n inventory.Node, by string, at time.Time) error {
	return Hold(s, n, store.Hold{
		By: by, Since: at.UTC(), Removed: true,
		Reason: "removal from " + n.Cluster + "; set install: false in the inventory to release this hold",
	})
}

// Reset is Remove for a node that stays in maintenance mode.
func Reset(s *store.Store, n inventory.Node, by string, at time.Time) error {
	return Hold(s, n, store.Hold{
		By: by, Since: at.UTC(), Removed: true, ToMaintenance: true,
		Reason: "removal from " + n.Cluster + " to maintenance mode; release it to install it again",
	})
}

// Removed notes that the machine of a node has left its cluster. Nothing protects an installation on
// it any more if it was wiped. If it was not, only --reinstall may install it anew (I2): else the
// system that is still on its disk would start, and go on as a node of its former cluster. While
// the inventory wants the node installed, the machine stays held.
func Removed(s *store.Store, n inventory.Node, e store.Event, wiped bool) error {
	f, err := At(s, n)
	if err != nil {
		return err
	}
	m := asRemoved(f.Machine, e, wiped)
	if wiped {
		if err := f.EndStale(s); err != nil {
			return err
		}
	}
	if err := s.Forget(m.Cluster, m.Node, e, m); err != nil {
		return err
	}
	return EndRemovals(s, []inventory.Node{n})
}

func asRemoved(m store.Machine, e store.Event, wiped bool) store.Machine {
	m.ConfiguredBy, m.Left, m.Removed = cmp.Or(m.ConfiguredBy, e.Run), nil, e.Time
	if wiped {
		m.ConfiguredBy, m.Address, m.Role, m.WasInstalled = "", "", "", true
		m.Layout, m.Wiped = record.Layout{}, e.Time
	}
	return m
}

// EndRemovals releases the machines that were removed and that an inventory does not want
// installed: from here on, install: true means to install them anew.
func EndRemovals(s *store.Store, nodes []inventory.Node) error {
	known, err := Load(s)
	if err != nil || len(known.holds) == 0 {
		return err
	}
	for _, n := range nodes {
		if n.Install || n.Damaged() { // install: true may be in the part that was not read (I20)
			continue
		}
		if f := known.Find(n, n.Facts()); f.Hold != nil && f.Hold.Removed && f.owns(*f.Hold) && !f.Removed.IsZero() {
			if _, err := s.RemoveHold(*f.Hold); err != nil {
				return err
			}
		}
	}
	return nil
}
