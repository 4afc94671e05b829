package fleet

import (
	"context"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/internal/clock"
)

// BootByHand is a person who switches the machine on, or off and on, and chooses the network in its boot menu.
func (m *Machine) BootByHand() {
	m.unplug()
	m.power(redfishtest.SelfTest, func(life context.Context) { m.live(life, redfishtest.Boot{Target: "Pxe"}) })
}

// BootOverByHand is a person who boots a version of Talos from a boot server of their own, over whatever is on the disk.
func (m *Machine) BootOverByHand(version string) {
	booted := Booted{Source: "network", Version: version, Cmdline: "initrd=initramfs.xz talos.platform=metal", schematic: VanillaSchematic}

	m.unplug()
	m.power(redfishtest.KernelRuns, func(life context.Context) {
		m.endBoot(booted)
		if m.runKernel(life, booted) {
			m.live(life, redfishtest.Boot{})
		}
	})
}

// BootPreviousEntry is a person who power cycles the machine, and selects the other entry in the boot menu of its disk.
func (m *Machine) BootPreviousEntry() {
	m.unplug()
	m.choosesPrevious.Store(true)
	m.power(redfishtest.SelfTest, func(life context.Context) { m.live(life, redfishtest.Boot{}) })
}

// Attend is an impatient person, who does not wait to be asked. The person switches the machine on, and boots
// it from the network again whenever it has found nothing to start.
func (m *Machine) Attend() {
	m.power(redfishtest.SelfTest, func(life context.Context) {
		pauses := m.fleet.config.random(drawSelf, m.index, 1)
		for life.Err() == nil {
			m.live(life, redfishtest.Boot{})
			_ = clock.Sleep(life, Uniform(time.Second, 3*time.Second).Draw(pauses))
		}
	})
}

// Feed is the outlet of a machine whose firmware starts when the power comes.
func (m *Machine) Feed(on bool) {
	if on {
		_ = m.PowerOn(context.Background(), redfishtest.Boot{}) // neither can fail
	} else {
		_ = m.PowerOff(context.Background())
	}
}
