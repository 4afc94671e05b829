package ipmi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/bougou/go-ipmi/pkg/types"
)

// The network functions (IPMI 2.0, table 5-1).
const (
	fnChassis = 0x00
	fnApp     = 0x06
	fnStorage = 0x0a
)

// Effect is what a command changes.
type Effect int

// The effects.
const (
	Reads Effect = iota
	SetsBoot
	Switches // the power; such a command must not be repeated blindly
)

// Command is one request.
type Command struct {
	Name           string
	Function, Code byte
	Data           []byte
	Effect         Effect
}

// Refusal is an answer with a completion code other than zero.
type Refusal struct {
	Command string
	Code    byte
}

// Error implements error.
func (r *Refusal) Error() string {
	return fmt.Sprintf("%s returned %#02x (%s)", r.Command, r.Code, types.StrCC(types.Command{}, r.Code))
}

// Busy reports whether the BMC may take the command later: it is busy, timed out, is out of space, or
// is starting. Ironic repeats a command after the same codes.
func (r *Refusal) Busy() bool {
	return slices.Contains([]byte{0xc0, 0xc3, 0xc4, 0xd2}, r.Code) || r.Command == readFRUData && r.Code == fruBusy
}

// Rejected reports whether the BMC has refused a command for good. Silence, a busy BMC and a
// missing privilege say nothing about that.
func Rejected(err error) bool {
	r, refused := errors.AsType[*Refusal](err)
	return refused && !r.Busy() && !Forbidden(err)
}

// BMC sends a command and returns the data of its answer. Its methods are the commands.
type BMC func(context.Context, Command) ([]byte, error)

// ask sends a command whose answer has at least size bytes.
func (send BMC) ask(ctx context.Context, size int, c Command) ([]byte, error) {
	data, err := send(ctx, c)
	if err == nil && len(data) < size {
		return nil, fmt.Errorf("%s returned %d bytes, expected %d", c.Name, len(data), size)
	}
	return data, err
}

// Manufacturer returns the IANA enterprise number of the BMC's maker.
func (send BMC) Manufacturer(ctx context.Context) (int, error) {
	data, err := send.ask(ctx, 9, Command{Name: "Get Device ID", Function: fnApp, Code: 0x01})
	if err != nil {
		return 0, err
	}
	return int(data[6]) | int(data[7])<<8 | int(data[8]&0x0f)<<16, nil
}

// GUID returns the system's GUID. Most BMCs send it in the byte order of SMBIOS. The reversed order of
// the specification is taken only if it alone gives a valid UUID, as ipmitool does.
func (send BMC) GUID(ctx context.Context) (string, error) {
	data, err := send.ask(ctx, 16, Command{Name: "Get System GUID", Function: fnApp, Code: 0x37})
	if err != nil {
		return "", err
	}
	var usual string
	for _, order := range []types.GUIDMode{types.GUIDModeSMBIOS, types.GUIDModeRFC4122, types.GUIDModeIPMI} {
		id, err := types.ParseGUID(data[:16], order)
		if err != nil {
			return "", err
		}
		if id[8]>>6 == 2 && id.Version() >= 1 && id.Version() <= 5 {
			return id.String(), nil
		}
		if order == types.GUIDModeSMBIOS {
			usual = id.String()
		}
	}
	return usual, nil
}

// Powered reports whether the machine is on. IPMI has no states in between.
func (send BMC) Powered(ctx context.Context) (bool, error) {
	data, err := send.ask(ctx, 1, Command{Name: "Get Chassis Status", Function: fnChassis, Code: 0x01})
	return err == nil && data[0]&1 != 0, err
}

// Order is an order of Chassis Control.
type Order byte

// The orders.
const (
	PowerDown Order = 0x00
	PowerUp   Order = 0x01
	HardReset Order = 0x03
	ShutDown  Order = 0x05 // asks the operating system
)

// Control switches the power.
func (send BMC) Control(ctx context.Context, o Order) error {
	_, err := send(ctx, Command{Name: "Chassis Control", Function: fnChassis, Code: 0x02, Data: []byte{byte(o)}, Effect: Switches})
	return err
}

// Device is a boot device, as it stands in the boot flags (IPMI 2.0, table 28-14).
type Device byte

// The devices.
const (
	NoDevice Device = 0x00
	PXE      Device = 0x04
	Disk     Device = 0x08
	Cd       Device = 0x14
	Setup    Device = 0x18
)

// Flags are the boot flags. The zero value overrides nothing.
type Flags struct {
	Valid, Persistent, EFI bool
	Device                 Device
}

const (
	validBit, persistentBit, efiBit = 0x80, 0x40, 0x20
	deviceBits                      = 0x3c
	timerParameter, flagsParameter  = 0x03, 0x05
)

// Flags reads the boot flags.
func (send BMC) Flags(ctx context.Context) (Flags, error) {
	data, err := send.ask(ctx, 4, Command{Name: "Get System Boot Options", Function: fnChassis, Code: 0x09, Data: []byte{flagsParameter, 0, 0}})
	if err != nil {
		return Flags{}, err
	}
	return Flags{Valid: data[2]&validBit != 0, Persistent: data[2]&persistentBit != 0, EFI: data[2]&efiBit != 0, Device: Device(data[3] & deviceBits)}, nil
}

// SetFlags writes the boot flags.
func (send BMC) SetFlags(ctx context.Context, f Flags) error {
	var bits byte
	for bit, set := range map[byte]bool{validBit: f.Valid, persistentBit: f.Persistent, efiBit: f.EFI} {
		if set {
			bits |= bit
		}
	}
	return send.setBootOption(ctx, flagsParameter, bits, byte(f.Device), 0, 0, 0)
}

// KeepFlags stops the BMC from clearing the flags after 60 s, and at a restart that no Chassis Control
// has ordered (IPMI 2.0, 28.12). If the BMC rejects that, only the timer is stopped.
func (send BMC) KeepFlags(ctx context.Context) error {
	const powerButton, softReset, timer = 0x01, 0x02, 0x08
	err := send.setBootOption(ctx, timerParameter, powerButton|softReset|timer)
	if Rejected(err) {
		return send.setBootOption(ctx, timerParameter, timer)
	}
	return err
}

func (send BMC) setBootOption(ctx context.Context, data ...byte) error {
	_, err := send(ctx, Command{Name: "Set System Boot Options", Function: fnChassis, Code: 0x08, Data: data, Effect: SetsBoot})
	return err
}

// MayBeDone reports whether a command with this error may have been carried out: its answer is missing,
// or the BMC itself ran out of time.
func MayBeDone(err error) bool {
	r, refused := errors.AsType[*Refusal](err)
	return errors.Is(err, ErrNoAnswer) || refused && r.Code == 0xc3
}
