package cluster

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

func (s RunStore) findMachine(name string) (machines.Found, error) {
	n, err := s.u.Live.Node(name)
	if err != nil {
		return machines.Found{New: true}, nil //nolint:nilerr // its file is gone, so no later job asks for its boot
	}

	known, err := machines.Load(s.u.State)
	if err != nil {
		return machines.Found{}, err
	}

	return known.Find(n, s.u.Live.Fleet.Reported(n.ID())), nil
}

// FindBoot returns the zero value for a machine that the state does not know.
func (s RunStore) FindBoot(_ context.Context, name string) (record.LastBoot, error) {
	machine, err := s.findMachine(name)

	return machine.Boot, err
}

// NoteBoot stores no new machine, because only an observation has its identity.
func (s RunStore) NoteBoot(_ context.Context, name string, boot record.LastBoot) error {
	machine, err := s.findMachine(name)
	if err != nil || machine.New {
		return err
	}

	machine.Boot = boot

	return s.u.State.SaveMachines(machine.Machine)
}

// restoreArguments gives a node that boots its previous schematic the arguments of that, because the kernel and the initramfs
// of the Image Factory contain none.
func restoreArguments(n inventory.Node, last record.LastBoot) inventory.Node {
	if n.Schematic != nil || n.SchematicID != last.Schematic || len(last.Contents.KernelArgs) == 0 {
		return n
	}

	n.Schematic = &schematic.Schematic{}
	n.Schematic.Customization.ExtraKernelArgs = last.Contents.KernelArgs

	return n
}
