package fleet

import (
	"context"
	"net/netip"
)

// OS runs a booted system in place of the emulated Talos, for a machine of a Rack. It connects the
// system to the bridge itself, and returns when the system has stopped or ctx, the power, has ended.
type OS func(ctx context.Context, booted Booted) (reboot bool)

// Schematic returns the ID of the image that was booted from the network or a medium.
func (b Booted) Schematic() string { return b.schematic }

// runOS reports whether the system asked for a warm reset. Otherwise it has powered the machine off.
func (m *Machine) runOS(ctx context.Context, booted Booted) (reset bool) {
	m.moveTo(netip.Addr{}) // the firmware's lease passes to the system
	if m.OS(ctx, booted) {
		return ctx.Err() == nil
	}
	if ctx.Err() == nil {
		go m.unplug() // it waits for this boot to end
		<-ctx.Done()
	}
	return false
}
