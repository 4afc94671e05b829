package machines

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// WithOutlets returns the machines together with the outlets that another process has reported.
func (k *Known) WithOutlets(outlets []store.Outlet) *Known {
	with := *k
	with.outlets = outlets
	return &with
}

// OutletAmong returns the outlet that has been shown to feed the machine, or nil. A proof permits something, so unlike
// a hold it does not extend to a machine in doubt (I14).
func (f Found) OutletAmong(outlets []store.Outlet) *store.Outlet {
	i := slices.IndexFunc(outlets, func(o store.Outlet) bool { return o.Machine == f.ID })
	if i < 0 || len(f.Maybe) > 0 {
		return nil
	}
	return &outlets[i]
}

// findOutletOwner protects a machine from an edit that gives its outlet to another node (I11).
func (k *Known) findOutletOwner(f Found) *Found {
	if f.node.Power.Driver == "" {
		return nil
	}
	name := f.node.Power.Key()
	for _, o := range k.outlets {
		id := cmp.Or(o.Machine, o.AlsoBooted)
		if o.Name != name || id == f.ID {
			continue
		}
		if i := slices.IndexFunc(k.all, func(m store.Machine) bool { return m.ID == id }); i >= 0 {
			owner := Found{Machine: k.all[i]}
			owner.Hold = owner.heldBy(k.holds)
			owner.Stale = owner.staleAmong(k.stale)
			return &owner
		}
	}
	return nil
}

// ForgetOutlet deletes the proof that an outlet feeds the machine, if there is one.
func (f Found) ForgetOutlet(s *store.Store) error {
	outlets, err := s.Outlets()
	for _, o := range outlets {
		if err == nil && o.Machine == f.ID {
			err = s.SetOutlet(store.Outlet{Name: o.Name})
		}
	}
	return err
}
