package fleet

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// The places of the parts that fail, as the BMC names them.
const (
	FailedDIMM  = "DIMM A1"
	FailedDrive = "Bay 3"
)

// troubles are the faults of a machine that last until a hardware event ends them.
type troubles struct {
	// mu orders the changes of what the BMC shows.
	mu sync.Mutex
	// update is closed from the staging of a firmware update until its end.
	update       gate
	isStaged     bool
	cutUpdates   atomic.Int32
	hasDeadDisks atomic.Bool
	lacksMirror  atomic.Bool
	// hasOtherLease lasts, as a lease does.
	hasOtherLease atomic.Bool
}

// CutUpdates returns how often the BMC was told to cut the power during a firmware update.
func (m *Machine) CutUpdates() int { return int(m.troubles.cutUpdates.Load()) }

func (m *Machine) changeTrouble(change func(*redfishtest.Trouble)) {
	m.troubles.mu.Lock()
	defer m.troubles.mu.Unlock()

	t := m.bmc.Trouble()
	change(&t)
	m.bmc.SetTrouble(t)
}

// runStagedUpdate is the part of a self-test in which the firmware updates itself.
func (m *Machine) runStagedUpdate(ctx context.Context) error {
	m.changeTrouble(func(t *redfishtest.Trouble) {
		if m.troubles.isStaged {
			t.Update = "Firmware Update: BIOS"
		}
	})

	return m.troubles.update.pass(ctx, 0)
}

func stageUpdate(_ context.Context, m *Machine) error {
	m.changeTrouble(func(*redfishtest.Trouble) {
		m.troubles.isStaged = true
		m.troubles.update.pause()
	})

	return nil
}

func endUpdate(_ context.Context, m *Machine) error {
	m.changeTrouble(func(t *redfishtest.Trouble) {
		t.Update = ""
		m.troubles.isStaged = false
		m.troubles.update.resume()
	})

	return nil
}

func resetServer(ctx context.Context, m *Machine) error {
	if !m.unplug() {
		return nil
	}

	return regainPower(ctx, m)
}

func failDIMM(_ context.Context, m *Machine) error {
	m.broken.pause()
	m.changeTrouble(func(t *redfishtest.Trouble) {
		t.DIMM = FailedDIMM
		t.Halts = true
	})

	return nil
}

func swapDIMM(_ context.Context, m *Machine) error {
	m.unplug()
	m.broken.resume()
	m.changeTrouble(func(t *redfishtest.Trouble) {
		t.DIMM = ""
		t.Halts = false
	})

	return nil
}

func failDataDisks(_ context.Context, m *Machine) error {
	m.troubles.hasDeadDisks.Store(true)
	m.changeTrouble(func(t *redfishtest.Trouble) { t.Drive = FailedDrive })

	return nil
}

func repairDataDisks(_ context.Context, m *Machine) error {
	m.troubles.hasDeadDisks.Store(false)
	m.changeTrouble(func(t *redfishtest.Trouble) { t.Drive = "" })

	return nil
}

func loseMirror(_ context.Context, m *Machine) error {
	m.troubles.lacksMirror.Store(true)

	return nil
}

func regainMirror(_ context.Context, m *Machine) error {
	m.troubles.lacksMirror.Store(false)

	return nil
}

func (m *Machine) findDiskError(device string) error {
	if m.troubles.hasDeadDisks.Load() {
		return errors.New("error probing " + device + ": input/output error")
	}

	return nil
}

func (m *Machine) findMirrorError() error {
	if m.troubles.lacksMirror.Load() {
		return errors.New("dial tcp 192.0.2.80:443: connect: no route to host")
	}

	return nil
}
