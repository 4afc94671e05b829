package talos

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// RebootMode is how a node reboots.
type RebootMode int

// The modes.
const (
	// RebootDefault uses kexec if the node allows it.
	RebootDefault RebootMode = iota
	// RebootPowercycle restarts the firmware as well.
	RebootPowercycle
)

var rebootModes = map[RebootMode]machine.RebootRequest_Mode{
	RebootDefault:    machine.RebootRequest_DEFAULT,
	RebootPowercycle: machine.RebootRequest_POWERCYCLE,
}

// Reboot reboots the node. It returns when the node has accepted the order. A new Running.BootID
// shows that the node has rebooted. In maintenance mode, only the BMC can reboot a node.
func (a Admin) Reboot(ctx context.Context, host string, mode RebootMode) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		err := c.Reboot(ctx, func(r *machine.RebootRequest) { r.Mode = rebootModes[mode] })
		if err != nil {
			return changeError(ctx, "rebooting", host, err)
		}
		return nil
	})
}

// Shutdown stops the node's pods without a drain, and powers the machine off. It returns when the node has accepted the order.
func (a Admin) Shutdown(ctx context.Context, host string) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		if _, err := c.MachineService().Shutdown(ctx, &machine.ShutdownRequest{Force: true}); err != nil {
			return changeError(ctx, "shutting down", host, err)
		}
		return nil
	})
}
