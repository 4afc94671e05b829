package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// Cut is how much of the network between the controller and a machine is cut. Its BMC always
// answers, and its node stays in its cluster. The Kubernetes API of a cluster is not cut.
type Cut int

// The cuts.
const (
	// CutNothing restores the network.
	CutNothing Cut = iota
	// CutTalos refuses connections to the Talos API. The machine can boot from the network.
	CutTalos
	// CutAll keeps the firmware from the boot services too, so it goes on to the disk.
	CutAll
)

var errCutOff = errors.New("the network to the controller is cut")

// Cut cuts or restores the network between the controller and the machine.
func (m *Machine) Cut(ctx context.Context, cut Cut) error {
	m.unplugged.Store(cut == CutAll)
	if cut != CutNothing {
		m.firewall.Block()
		return nil
	}
	if err := m.firewall.Open(ctx); err != nil {
		return fmt.Errorf("restore the network of %s: %w", m.Name, err)
	}
	return nil
}

// Cut does the same for all machines.
func (f *Fleet) Cut(ctx context.Context, cut Cut) (err error) {
	for _, m := range f.machines {
		err = errors.Join(err, m.Cut(ctx, cut))
	}
	return err
}

// SwitchOnSilently switches on a machine that has no Talos, as somebody did long ago. It runs the
// system of AddOtherSystem, or has found nothing to boot. It sends nothing until its power is
// cycled, and its BMC has not switched it.
func (m *Machine) SwitchOnSilently() {
	progress := redfishtest.InFirmware
	if m.bootsDisk() {
		m.runsOther.Store(true)
		progress = redfishtest.KernelRuns
	}
	m.power(progress, func(context.Context) {})
}
