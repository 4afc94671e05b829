// Package embedded is an IPMI BMC without sockets, for tests in a bubble of testing/synctest, where a
// timeout costs nothing. Its sessions are those of go-ipmi's server. It has what ipmi_sim lacks: cipher
// suite 17 (and no other, like OpenBMC), privilege levels, and the rules that clear the boot flags.
package embedded

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/bougou/go-ipmi/pkg/bmc"
	"github.com/bougou/go-ipmi/pkg/hal/mock"
	"github.com/bougou/go-ipmi/pkg/handlers"
	"github.com/bougou/go-ipmi/pkg/server"
	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/talos-provision/provision/e2e/ipmisim"
)

// URL is an address for a client that connects through BMC.Dial.
const URL = "ipmi://127.0.0.1"

// Request is a command, with the privilege level of its session.
type Request struct {
	Command types.Command
	Data    []byte
	Level   bmc.PrivilegeLevel
}

// BMC is one board. Of its Config, it uses the credentials, the FRU, the power and the boot device.
type BMC struct {
	ipmisim.Config
	// OperatorOnly means that the user is not an administrator.
	OperatorOnly bool
	// Refuse returns a completion code, or zero to let the command through. It may be nil.
	Refuse func(Request) types.CompletionCode

	*port
	mu    sync.Mutex
	flags [5]byte
	keep  byte // boot option 3
}

// Start runs the BMC until the test ends.
func (b *BMC) Start(t *testing.T) {
	t.Helper()
	state := bmc.New(bmc.DeviceInfo{IPMIVersion: 0x20}, [16]byte{1}, mock.New(), bmc.WithCipherSuites([]types.CipherSuiteID{17}))
	user, err := state.Users.Add(2, b.Username)
	if err != nil {
		t.Fatal(err)
	}
	access := bmc.UserChannelAccess{MaxPrivilege: bmc.PrivilegeLevelAdministrator, Enabled: true}
	if b.OperatorOnly {
		access.MaxPrivilege = bmc.PrivilegeLevelOperator
	}
	user.SetPassword([]byte(b.Password))
	user.Enabled, user.ChannelAccess[1] = true, access
	commands := handlers.NewRegistry()
	commands.Use(b.intercept)
	handlers.RegisterAllHandlers(commands)
	b.port = &port{arrived: make(chan datagram), closed: make(chan struct{})}
	s := server.NewServer(state, b.port, server.WithHandlerRegistry(commands))
	go func() { _ = s.Serve(context.WithoutCancel(t.Context())) }() // clients log out after that context
	t.Cleanup(func() { _ = s.Close() })
}

// The restarts that no Chassis Control has ordered, as bits of boot option 3 (IPMI 2.0, table 28-14).
const (
	PowerButton = 0x01
	SoftReset   = 0x02
)

// Restart clears the boot flags, unless option 3 exempts the cause (IPMI 2.0, 28.12).
func (b *BMC) Restart(cause byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.keep&cause != 0 {
		return nil
	}
	return b.SetBoot(ipmisim.None)
}

func (b *BMC) intercept(next handlers.Handler) handlers.Handler {
	return handlers.HandlerFunc(func(ctx context.Context, c *handlers.HandlerContext, data []byte) (response []byte, code types.CompletionCode, err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.Refuse != nil && c.Session != nil {
			if code := b.Refuse(Request{c.Command, data, c.Session.PrivilegeLevel}); code != 0 {
				return nil, code, nil
			}
		}
		switch c.Command {
		case types.CommandGetChassisStatus:
			if response = make([]byte, 3); b.Powered() {
				response[0] = 1
			}
		case types.CommandChassisControl:
			if on := data[0] == 1; on != b.Powered() {
				err = b.SetPower(on)
			}
		case types.CommandSetSystemBootOptions:
			err = b.setOption(data)
		case types.CommandGetSystemBootOptions:
			if response = append([]byte{1, 5}, b.flags[:]...); b.Boot() == ipmisim.None {
				response[2] &^= 0x80
			}
		case types.CommandReadFRUData:
			rest := bytes.NewBuffer(b.FRU())
			rest.Next(int(data[1]) | int(data[2])<<8)
			piece := rest.Next(int(data[3]))
			response = append([]byte{byte(len(piece) & 0xff)}, piece...)
		case types.CommandActivatePayload: // the console stays empty
		default:
			return next.Handle(ctx, c, data)
		}
		if err != nil {
			code = 0xff
		}
		return response, code, err
	})
}

func (b *BMC) setOption(data []byte) error {
	if data[0] == 3 {
		b.keep = data[1]
		return nil
	}
	copy(b.flags[:], data[1:])
	return b.SetBoot(map[byte]string{0x00: ipmisim.None, 0x04: ipmisim.PXE, 0x08: ipmisim.Disk}[b.flags[1]])
}
