package machines

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// heldBy returns the hold that applies to the machine. This is its own hold, or one of a machine
// that it may be.
func (f Found) heldBy(holds []store.Hold) *store.Hold {
	i := slices.IndexFunc(holds, f.owns)
	if i < 0 {
		i = slices.IndexFunc(holds, func(h store.Hold) bool { return f.mayBe(h.MachineID()) })
	}
	if i < 0 {
		return nil
	}
	return &holds[i]
}

// owns reports whether a hold belongs to this machine or to its BMC. A hold without these values
// belongs to the name.
func (f Found) owns(h store.Hold) bool {
	ofBMC := h.BMC != "" && h.BMC == f.node.BMC.Key()
	ofName := h.Machine == "" && h.Cluster == f.node.Cluster && h.Node == f.node.Name
	return h.MachineID() == f.ID || ofBMC || ofName
}

// Held reads the holds again, because there may be a new one.
func (f Found) Held(s *store.Store) (*store.Hold, error) {
	holds, err := s.Holds()
	if err != nil {
		return nil, err
	}
	return f.heldBy(holds), nil
}

// Hold puts the machine behind a node and its BMC on hold.
func Hold(s *store.Store, n inventory.Node, h store.Hold) error {
	f, err := remember(s, n)
	if err != nil {
		return err
	}
	return f.setHold(s, h)
}

// remember is At, and stores the values of the machine. Without them, its protection would stay behind at a rename.
func remember(s *store.Store, n inventory.Node) (Found, error) {
	f, err := At(s, n)
	if err == nil && (f.New || f.Facts.Empty() || f.BMC == "" && f.IP != n.IP) {
		f.IP, f.Facts = n.IP, shown(n, f.Facts)
		err = s.SaveMachines(f.Machine)
	}
	return f, err
}

// setHold sets a hold with the current name of the machine.
func (f Found) setHold(s *store.Store, h store.Hold) error {
	h.Cluster, h.Node, h.Machine, h.BMC = f.node.Cluster, f.node.Name, f.ID, f.node.BMC.Key()
	if err := s.SetHold(h); err != nil {
		return err
	}
	if f.Hold == nil || f.Hold.Machine == h.Machine || !f.owns(*f.Hold) {
		return nil
	}
	_, err := s.RemoveHold(*f.Hold) // the new hold replaces it
	return err
}

// RenameHold updates the name in the machine's hold, if there is one.
func (f Found) RenameHold(s *store.Store) error {
	if f.Hold == nil || f.New || f.Hold.MachineID() != f.ID || f.Hold.Cluster == f.node.Cluster && f.Hold.Node == f.node.Name {
		return nil
	}
	return f.setHold(s, *f.Hold)
}

// Release ends the hold of the machine behind a node, whatever its name was. Only if it has none, a
// hold of a machine that it may be is ended. If the inventory does not have the node any more, the
// name of the hold counts. It returns false if there was no hold.
func Release(s *store.Store, n inventory.Node) (released bool, err error) {
	for {
		f, err := At(s, n)
		if err != nil {
			return released, err
		}
		hold := f.Hold
		if hold == nil && n.File == "" {
			hold, err = holdNamed(s, n)
		}
		if hold == nil || err != nil || released && !f.owns(*hold) {
			return released, err
		}
		if _, err := s.RemoveHold(*hold); err != nil {
			return released, err
		}
		released = true
	}
}

func holdNamed(s *store.Store, n inventory.Node) (*store.Hold, error) {
	holds, err := s.Holds()
	i := slices.IndexFunc(holds, func(h store.Hold) bool { return h.Cluster == n.Cluster && h.Node == n.Name })
	if i < 0 {
		return nil, err
	}
	return &holds[i], err
}
