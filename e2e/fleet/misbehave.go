package fleet

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/internal/clock"
)

const otherPassword = "nobody-knows-this" //nolint:gosec // for emulated BMCs that must refuse the fleet's password

// stallAfter is how many bytes of an image a machine with StuckDownload downloads. It is more than
// any script has, and less than any image.
const stallAfter = 16 << 10

// Has reports whether the machine has this fault.
func (m *Machine) Has(f Fault) bool { return slices.Contains(m.Wrong, f) }

// listed reports whether the inventory contains the machine.
func (m *Machine) listed() bool { return !m.Has(Stranger) }

// inPlan reports whether a run over the whole cluster must install the machine.
func (m *Machine) inPlan() bool { return m.listed() && m.Install }

// misbehave applies the faults that must be there before the machine's BMC is created.
func (m *Machine) misbehave() {
	if m.Has(Stranger) { // a board that is in no chassis of this fleet
		m.Name = fmt.Sprintf("stranger-%02d", m.index+1)
		m.Hardware.Serial, m.Hardware.ChassisSerial = fmt.Sprintf("STRNGR%06d", m.index+1), fmt.Sprintf("CSTRNGR%05d", m.index+1)
	}
	if m.Has(BMCAuth) {
		m.Password = otherPassword
	}
	if m.Has(NotInPlan) {
		m.Install = false
	}
}

// misbehaveBMC applies the faults of the BMC.
func (m *Machine) misbehaveBMC() {
	rates, seed := m.fleet.config.Faults, m.fleet.config.random(drawBMC, m.index, 0).Uint64()
	if m.Has(LyingOverride) {
		m.bmc.Inject(redfishtest.Fault{Method: http.MethodPatch, Action: redfishtest.IgnoreWrite()})
	}
	if m.Has(BMCBusy) {
		busy := redfishtest.Answer{
			Status: http.StatusServiceUnavailable, Header: map[string]string{"Retry-After": "1"},
			Body: redfishtest.ErrorBody("Base.1.8.GeneralError", "Base.1.8.ServiceTemporarilyUnavailable", "The service is temporarily unavailable. Retry in 1 seconds.", "1"),
		}
		m.bmc.Inject(redfishtest.Fault{Share: rates.strength(BMCBusy), Seed: seed, Action: redfishtest.RespondWith(busy)})
	}
	if m.Has(BMCReset) {
		// The log-in is excluded. A session whose token never arrived stays open, whoever the
		// client is.
		for _, f := range []redfishtest.Fault{
			{Method: http.MethodGet}, {Method: http.MethodPatch}, {Method: http.MethodDelete},
			{Method: http.MethodPost, Path: "/redfish/v1/Systems/**"}, {Method: http.MethodPost, Path: "/redfish/v1/Managers/**"},
		} {
			seed++
			f.Share, f.Seed, f.Action = rates.strength(BMCReset), seed, redfishtest.CutAnswer()
			m.bmc.Inject(f)
		}
	}
}

// firmwareFaults returns the firmware's faults for the nth boot, from 0.
func (m *Machine) firmwareFaults(boot int) firmware.Faults {
	faults := firmware.Faults{HTTPRate: m.HTTPRate, StopAfterLease: m.Has(IPXENever)}
	rates := m.fleet.config.Faults
	if m.Has(PacketLoss) {
		faults.Loss, faults.Seed = rates.strength(PacketLoss), m.fleet.config.random(drawLoss, m.index, boot).Uint64()
	}
	if m.Has(SlowDownload) {
		faults.HTTPRate = int64(1000 * rates.strength(SlowDownload))
	}
	if m.Has(StuckDownload) {
		faults.StallAfter = stallAfter
	}
	return faults
}

// silent reports whether the machine sends nothing in its nth boot, from 0.
func (m *Machine) silent(boot int) bool {
	return m.Mute || m.Has(SilentPower) || m.Has(SlowPOST) && boot == 0
}

// startByItself starts everything that runs without a controller: machines that boot from the
// network by themselves, machines that were installed long ago, and foreign machines at the address
// of another.
func (m *Machine) startByItself(ctx context.Context) error {
	switch {
	case m.Has(Configured):
		return m.startConfigured(ctx)
	case m.Has(WrongMachine):
		var err error
		m.foreigner, err = talosnode.Start(ctx, talosnode.Config{
			Address: m.IP.String(), Version: m.fleet.config.TalosVersion,
			UUID: fmt.Sprintf("7a1e0000-0000-4000-8000-f0e1%08x", m.index+1), Serial: fmt.Sprintf("F0REIGN%05d", m.index+1),
			Links: []talosnode.Link{{Name: "eth0", MAC: fmt.Sprintf("0e:f0:e1:%02x:%02x:%02x", m.index>>16&0xff, m.index>>8&0xff, m.index&0xff)}},
		})
		if err != nil {
			return fmt.Errorf("start another machine at the address of %s: %w", m.Name, err)
		}
	case m.Has(Stranger), m.Has(NotInPlan) && m.fleet.config.random(drawSelf, m.index, 0).IntN(2) == 0:
		m.NetworkFirst = true
		m.power(redfishtest.SelfTest, m.keepBooting)
	}
	return nil
}

// startConfigured switches on a machine that runs an unknown Talos.
func (m *Machine) startConfigured(ctx context.Context) error {
	config := m.talosConfig(Booted{Version: m.fleet.config.TalosVersion})
	config.Disk = nil
	node, err := talosnode.StartConfigured(ctx, config)
	if err != nil {
		return fmt.Errorf("start the installed system of %s: %w", m.Name, err)
	}
	m.ledger.runs(node)
	m.ledger.installed()
	m.power(redfishtest.KernelRuns, func(life context.Context) {
		<-life.Done()
		m.ledger.runs(nil)
		node.Stop()
	})
	return nil
}

// keepBooting is the life of a machine that finds nothing to boot and starts again some seconds
// later.
func (m *Machine) keepBooting(ctx context.Context) {
	pauses := m.fleet.config.random(drawSelf, m.index, 1)
	for ctx.Err() == nil {
		m.live(ctx, redfishtest.Boot{})
		_ = clock.Sleep(ctx, Uniform(5*time.Second, 15*time.Second).Draw(pauses))
	}
}
