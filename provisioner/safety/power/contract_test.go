package power_test

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/ipmitest"
	"github.com/talos-provision/provision/e2e/support/ipmitest/embedded"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/safety/power"
)

// server is the machine behind every driver.
var server = identity.Facts{Serial: "S100", BoardSerial: "ZM100", UUID: "7a1e0000-0000-4000-8000-0cc47a000001"}

// driver opens a client for a machine that is off. The client asks permit before each change.
type driver struct {
	open func(t *testing.T, m *redfishtest.NullMachine, permit func() error) power.Client
	// byHand means that only a person can switch the machine. Such a driver keeps the rules of honesty alone.
	byHand bool
}

var drivers = map[string]driver{
	"Redfish": {open: func(t *testing.T, m *redfishtest.NullMachine, permit func() error) power.Client {
		s := redfishtest.New(redfishtest.Config{
			Profile: redfishtest.Supermicro(), Machine: m, Username: "adm", Password: "secret",
			Serial: server.Serial, BoardSerial: server.BoardSerial, UUID: server.UUID,
		})
		must(t, s.Start("127.0.0.1:0"))
		t.Cleanup(s.Close)
		return dial(t, nil, s.URL(), permit)
	}},
	"manual": {byHand: true, open: func(t *testing.T, _ *redfishtest.NullMachine, _ func() error) power.Client {
		c, err := power.BMCs{}.Connect(t.Context(), inventory.Node{Name: "mini-pc"})
		must(t, err)
		return c
	}},
	"IPMI":                           simulatedIPMI(ipmitest.Network{}),
	"IPMI with duplicated responses": simulatedIPMI(ipmitest.Network{Responses: ipmitest.Duplicate}),
	"IPMI with late responses":       simulatedIPMI(ipmitest.Network{Responses: ipmitest.Replay}),
}

func simulatedIPMI(network ipmitest.Network) driver {
	return driver{open: func(t *testing.T, m *redfishtest.NullMachine, permit func() error) power.Client {
		needs.Program(t, ipmisim.Name, ipmisim.Folder())
		s, err := ipmisim.Start(t.Context(), board(t, m))
		must(t, err)
		t.Cleanup(s.Close)
		return dial(t, network.Over(new(net.Dialer).DialContext), s.URL(), permit)
	}}
}

func board(t *testing.T, m *redfishtest.NullMachine) ipmisim.Config {
	device := ipmisim.None
	return ipmisim.Config{
		Username: "adm", Password: "secret", Serial: server.Serial, BoardSerial: server.BoardSerial, UUID: server.UUID,
		Powered: m.Powered, Boot: func() string { return device },
		SetBoot: func(d string) error { device = d; return nil },
		SetPower: func(on bool) error {
			if !on {
				return m.PowerOff(t.Context())
			}
			target := map[string]string{ipmisim.PXE: "Pxe"}[device]
			device = ipmisim.None
			return m.PowerOn(t.Context(), redfishtest.Boot{Target: target})
		},
	}
}

func dial(t *testing.T, through ipmitest.Dialer, address string, permit func() error) power.Client {
	t.Helper()
	timeouts := bmc.Timeouts{Poll: 10 * time.Millisecond}
	if address == embedded.URL { // its time is simulated
		timeouts = bmc.Timeouts{}
	}
	c, err := (&bmc.Pool{DialContext: through}).Dial(t.Context(), bmc.Config{
		Address: address, Username: "adm", Password: "secret", Insecure: true, Permit: permit, Timeouts: timeouts,
	})
	must(t, err)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rules are checks by their names. forbid takes the permission away.
type rules = map[string]func(t *testing.T, c power.Client, m *redfishtest.NullMachine, forbid func())

// honesty is what holds for every driver, even for one that can do nothing.
var honesty = rules{
	"an order either has its effect or returns an error": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		if id, err := c.Identify(t.Context()); (err == nil) != (id.PowerState == bmc.Off) {
			t.Errorf("it shows the power %q: %v", id.PowerState, err)
		}
		if now, err := c.Arm(t.Context(), bmc.BootRequest{Kind: bmc.BootPXE}); (err == nil) != now.Armed() {
			t.Errorf("it was armed as %s: %v", now, err)
		}
		if err := c.PowerOn(t.Context()); (err == nil) != m.Powered() {
			t.Errorf("power on: %v; powered: %t", err, m.Powered())
		}
		must(t, m.PowerOff(t.Context()))
		must(t, m.PowerOn(t.Context(), redfishtest.Boot{}))
		if err := c.PowerOff(t.Context()); (err == nil) == m.Powered() {
			t.Errorf("power off: %v; powered: %t", err, m.Powered())
		}
	},
	"the next boot can always be made an ordinary one": func(t *testing.T, c power.Client, _ *redfishtest.NullMachine, _ func()) {
		must(t, c.Disarm(t.Context()))
		now, err := c.BootOverride(t.Context())
		if must(t, err); now.Armed() {
			t.Errorf("it shows %s", now)
		}
	},
}

// contract is what everything above a driver with a BMC relies on.
var contract = rules{
	"the identity is the machine's, and reading it changes nothing": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		id, err := c.Identify(t.Context())
		must(t, err)
		if key, agrees, why := identity.Compare([]identity.Facts{server}, id.Facts); !agrees || key != identity.KeyBoardSerial {
			t.Errorf("%+v agrees by %q: %s", id.Facts, key, why)
		}
		if id.PowerState != bmc.Off || id.Boot.Armed() || len(m.Boots()) > 0 {
			t.Errorf("it shows %s and %s after %d boots", id.PowerState, id.Boot, len(m.Boots()))
		}
	},
	"an armed machine boots from the network once": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		arm(t, c)
		if m.Powered() {
			t.Fatal("arming has switched it on")
		}
		must(t, c.PowerOn(t.Context()))
		now, err := c.BootOverride(t.Context())
		if must(t, err); now.Armed() {
			t.Errorf("after the boot it shows %s", now)
		}
		must(t, c.PowerOff(t.Context()))
		must(t, c.PowerOn(t.Context()))
		wantNetworkBoots(t, m, true, false)
	},
	"a disarmed machine boots as usual": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		arm(t, c)
		must(t, c.Disarm(t.Context()))
		must(t, c.PowerOn(t.Context()))
		wantNetworkBoots(t, m, false)
	},
	"an order for the present state does nothing": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		must(t, c.PowerOff(t.Context()))
		must(t, c.PowerOn(t.Context()))
		must(t, c.PowerOn(t.Context()))
		wantNetworkBoots(t, m, false)
	},
	"nothing changes without the permission": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, forbid func()) {
		must(t, c.PowerOn(t.Context()))
		forbid()
		_, errArm := c.Arm(t.Context(), bmc.BootRequest{Kind: bmc.BootPXE})
		if errOff := c.PowerOff(t.Context()); !errors.Is(errArm, bmc.ErrNotPermitted) || !errors.Is(errOff, bmc.ErrNotPermitted) || !m.Powered() {
			t.Errorf("arm: %v; power off: %v; powered: %t", errArm, errOff, m.Powered())
		}
	},
	"a closed client does nothing": func(t *testing.T, c power.Client, m *redfishtest.NullMachine, _ func()) {
		must(t, c.Close(t.Context()))
		if err := c.PowerOn(t.Context()); !errors.Is(err, bmc.ErrClosed) || m.Powered() {
			t.Errorf("power on: %v; powered: %t", err, m.Powered())
		}
	},
}

func arm(t *testing.T, c power.Client) {
	t.Helper()
	now, err := c.Arm(t.Context(), bmc.BootRequest{Kind: bmc.BootPXE})
	if must(t, err); !now.Armed() || now.Lasting() {
		t.Fatalf("it was armed as %s", now)
	}
}

func wantNetworkBoots(t *testing.T, m *redfishtest.NullMachine, want ...bool) {
	t.Helper()
	if !slices.EqualFunc(m.Boots(), want, func(b redfishtest.Boot, network bool) bool { return (b.Target == "Pxe") == network }) {
		t.Errorf("the boots are %+v, want from the network: %v", m.Boots(), want)
	}
}

func (d driver) keeps(t *testing.T, check func(*testing.T, power.Client, *redfishtest.NullMachine, func())) {
	var mu sync.Mutex
	var refusal error
	m := new(redfishtest.NullMachine)
	c := d.open(t, m, func() error { mu.Lock(); defer mu.Unlock(); return refusal })
	check(t, c, m, func() { mu.Lock(); defer mu.Unlock(); refusal = errors.New("another controller works") })
	must(t, c.Close(t.Context()))
}

func TestEveryDriverKeepsTheContract(t *testing.T) {
	for name, d := range drivers {
		kept := maps.Clone(honesty)
		if !d.byHand {
			maps.Copy(kept, contract)
		}
		for rule, check := range kept {
			t.Run(name+"/"+rule, func(t *testing.T) {
				t.Parallel()
				d.keeps(t, check)
			})
		}
	}
}
