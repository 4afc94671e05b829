package bmc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory/identity"
)

// simulated is a machine behind an ipmi_sim.
type simulated struct {
	*ipmisim.BMC
	on     atomic.Bool
	orders atomic.Int32

	mu        sync.Mutex
	exchanges []Exchange
}

func simulate(t *testing.T, adjust func(*simulated, *ipmisim.Config)) *simulated {
	t.Helper()
	needs.Program(t, ipmisim.Name, ipmisim.Folder())
	s, device := new(simulated), ipmisim.None
	config := ipmisim.Config{
		Username: "adm", Password: "hunter2", Serial: "S100 ", BoardSerial: "ZM100", ChassisSerial: "0123456789", Maker: "Super Micro Computer", Model: "X9DRT",
		UUID: "7a1e0001-0002-4003-8000-0cc47a000001", Powered: s.on.Load, Boot: func() string { return device },
		SetBoot:  func(d string) error { device = d; return nil },
		SetPower: func(on bool) error { s.orders.Add(1); s.on.Store(on); return nil },
	}
	if adjust != nil {
		adjust(s, &config)
	}
	var err error
	if s.BMC, err = ipmisim.Start(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func (s *simulated) config() Config {
	return Config{Address: s.URL(), Username: "adm", Password: "hunter2", Timeouts: Timeouts{Poll: 10 * time.Millisecond}, OnRequest: func(e Exchange) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.exchanges = append(s.exchanges, e)
	}}
}

func (s *simulated) count(o Operation) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.exchanges {
		if e.Operation == o {
			n++
		}
	}
	return n
}

func dialIPMI(t *testing.T, p *Pool, cfg Config) *Client {
	t.Helper()
	c, err := p.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// logged waits until the simulator has printed the last command, and returns its log without white space.
func (s *simulated) logged(t *testing.T, c *Client) string {
	t.Helper()
	_ = c.Close(t.Context())
	eventually(t, "the log-out", func() bool { return strings.Contains(s.Log(), "Session closed") })
	return strings.Join(strings.Fields(s.Log()), " ")
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func TestIPMIReadsSerialsAndGUID(t *testing.T) {
	t.Parallel()
	id, err := dialIPMI(t, nil, simulate(t, nil).config()).Identify(t.Context())
	want := identity.Facts{Serial: "S100", BoardSerial: "ZM100", GUID: "7a1e0001-0002-4003-8000-0cc47a000001"}
	if err != nil || fmt.Sprint(id.Facts) != fmt.Sprint(want) || id.Vendor != "Supermicro" || id.Model != "X9DRT" {
		t.Errorf("%+v, %v", id, err)
	}
}

func TestIPMIStopsTheTimerAndWritesTheFlagsOfTheBootMode(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		mode  string
		kind  BootKind
		flags string
	}{
		{"", BootPXE, "05 a0 04 00 00 00"}, {"legacy", BootPXE, "05 80 04 00 00 00"},
		{"uefi", BootDisk, "05 a0 24 00 00 00"}, {"legacy", BootDisk, "05 80 08 00 00 00"},
	} {
		s := simulate(t, nil)
		cfg := s.config()
		cfg.BootMode = tc.mode
		c := dialIPMI(t, nil, cfg)
		_, err := c.Arm(t.Context(), BootRequest{Kind: tc.kind})
		log := s.logged(t, c)
		if timer, flags := strings.Index(log, " 03 0b "), strings.Index(log, tc.flags); timer < 0 || flags < timer {
			t.Errorf("%+v: %v: %s", tc, err, log)
		}
		if err != nil && tc.flags != "05 a0 24 00 00 00" { // ipmi_sim does not know the device of Supermicro
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestI4IPMIFlagsThatAreRefusedOrNotKeptAreErrors(t *testing.T) {
	t.Parallel()
	for want, answer := range map[error]error{ErrOverrideNotKept: nil, ErrOverrideRefused: errors.New("no")} {
		s := simulate(t, func(_ *simulated, c *ipmisim.Config) { c.SetBoot = func(string) error { return answer } })
		if _, err := dialIPMI(t, nil, s.config()).ArmNetworkBoot(t.Context()); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestIPMIRefusesWhatOnlyRedfishCanDo(t *testing.T) {
	t.Parallel()
	s := simulate(t, nil)
	c := dialIPMI(t, nil, s.config())
	_, errHTTP := c.Arm(t.Context(), BootRequest{Kind: BootHTTP})
	_, errMedia := c.Arm(t.Context(), BootRequest{Kind: BootMedia, MediaURI: "http://192.0.2.1/a.iso"})
	for _, err := range []error{errHTTP, errMedia, c.InsertMedia(t.Context(), "http://192.0.2.1/a.iso")} {
		if !errors.Is(err, errNoRedfish) {
			t.Errorf("got %v", err)
		}
	}
	if err := c.EjectMedia(t.Context()); err != nil || s.count(OperationBoot) > 0 {
		t.Errorf("%v, after %d writes", err, s.count(OperationBoot))
	}
}

func TestI10AWrongPasswordIsTriedOnceByIPMI(t *testing.T) {
	t.Parallel()
	s, pool := simulate(t, nil), new(Pool)
	for _, account := range [][2]string{{"adm", "hunter3"}, {"nobody", "hunter3"}} {
		cfg, before := s.config(), s.count(OperationSession)
		cfg.Username, cfg.Password = account[0], account[1]
		_, first := pool.Dial(t.Context(), cfg)
		_, second := pool.Dial(t.Context(), cfg)
		if !errors.Is(first, ErrUnauthorized) || !errors.Is(second, ErrNotTried) || strings.Contains(first.Error(), "hunter") || s.count(OperationSession) != before+1 {
			t.Errorf("%s: first %v, then %v, in %d logins", account[0], first, second, s.count(OperationSession)-before)
		}
	}
}

func TestI10ClientsOfAPoolShareOneIPMISession(t *testing.T) {
	t.Parallel()
	s, pool := simulate(t, nil), new(Pool)
	var all sync.WaitGroup
	for range 4 {
		c := dialIPMI(t, pool, s.config())
		all.Go(func() {
			if _, err := c.Identify(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	if all.Wait(); s.count(OperationSession) != 1 {
		t.Errorf("%d logins", s.count(OperationSession))
	}
}

func TestI7AnIPMIOrderIsNotSentAgainBecauseItsAnswerIsSlow(t *testing.T) {
	t.Parallel()
	givenUp := make(chan struct{})
	s := simulate(t, func(_ *simulated, c *ipmisim.Config) {
		obey := c.SetPower
		c.SetPower = func(on bool) error {
			select {
			case <-givenUp:
			case <-t.Context().Done():
			}
			return obey(on)
		}
	})
	cfg := s.config()
	cfg.Timeouts.Dial = 2500 * time.Millisecond // the library would repeat after a second
	ended := sync.OnceFunc(func() { close(givenUp) })
	cfg.OnRequest = func(e Exchange) {
		if e.Operation == OperationPower {
			ended()
		}
	}
	if err := dialIPMI(t, nil, cfg).PowerOn(t.Context()); err != nil || s.orders.Load() != 1 {
		t.Errorf("%v, after %d orders", err, s.orders.Load())
	}
}

func TestTheStateDecidesAfterARefusedIPMIOrder(t *testing.T) {
	t.Parallel()
	for done, want := range map[bool]error{true: nil, false: ErrPowerRefused} {
		s := simulate(t, func(s *simulated, c *ipmisim.Config) {
			c.SetPower = func(bool) error { s.on.Store(done); return errors.New("no") }
		})
		if err := dialIPMI(t, nil, s.config()).PowerOn(t.Context()); !errors.Is(err, want) {
			t.Errorf("carried out: %t: got %v, want %v", done, err, want)
		}
	}
}

func TestIPMIShutsDownAndCycles(t *testing.T) {
	t.Parallel()
	s := simulate(t, func(s *simulated, c *ipmisim.Config) {
		s.on.Store(true)
		c.ShutDown = func() error { s.on.Store(false); return nil }
	})
	c := dialIPMI(t, nil, s.config())
	if err := c.PowerCycle(t.Context()); err != nil || !s.on.Load() || s.orders.Load() != 2 {
		t.Errorf("cycle: %v, after %d orders", err, s.orders.Load())
	}
	if err := c.PowerOffGracefully(t.Context(), time.Minute); err != nil || s.on.Load() || s.orders.Load() != 2 {
		t.Errorf("shut down: %v, after %d orders", err, s.orders.Load())
	}
}

func TestAnIPMIAddressWithoutABMCIsUnreachable(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	cfg := Config{Address: "ipmi://" + silent.LocalAddr().String(), Username: "adm", Password: "hunter2", Timeouts: Timeouts{Dial: 50 * time.Millisecond}}
	_, errDial := Dial(t.Context(), cfg)
	if _, errReach := new(Pool).Reach(t.Context(), cfg); !errors.Is(errDial, ErrUnreachable) || !errors.Is(errReach, ErrUnreachable) {
		t.Errorf("dial: %v; reach: %v", errDial, errReach)
	}
}

// withSerialPort returns a simulator, and the serial port of its machine once somebody has the console.
func withSerialPort(t *testing.T) (*simulated, func() net.Conn) {
	t.Helper()
	port, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	limit := time.AfterFunc(time.Minute, func() { _ = port.Close() })
	t.Cleanup(func() { limit.Stop(); _ = port.Close() })
	return simulate(t, func(_ *simulated, c *ipmisim.Config) { c.Console = port.Addr().String() }), func() net.Conn {
		line, err := port.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = line.Close() })
		return line
	}
}

func awaitWords(t *testing.T, c *Client, last string) (words []string) {
	t.Helper()
	eventually(t, last, func() bool { words = c.LastWords(t.Context()); return slices.Contains(words, last) })
	return words
}

func TestTheConsoleIsRecordedInTheSessionOfTheCommands(t *testing.T) {
	t.Parallel()
	s, accept := withSerialPort(t)
	pool := new(Pool)
	c := dialIPMI(t, pool, s.config())
	defer c.RecordConsole(t.Context())()
	line := accept()
	if err := errors.Join(c.PowerOn(t.Context()), c.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	want := make([]string, 0, 300)
	for i := range 300 {
		want = append(want, fmt.Sprintf("line %d", i))
		_, _ = fmt.Fprintf(line, "\x1b[1;37mline %d\x1b[0m\r\n", i)
	}
	if got := awaitWords(t, dialIPMI(t, pool, s.config()), "line 299"); !slices.Equal(got, want[300-tapeLines:]) || s.count(OperationSession) != 1 {
		t.Errorf("in %d sessions: %q", s.count(OperationSession), got)
	}
}

func TestARecordingNeverTakesTheConsoleAndGivesItBack(t *testing.T) {
	t.Parallel()
	s, accept := withSerialPort(t)
	person, run := dialIPMI(t, nil, s.config()), dialIPMI(t, nil, s.config())
	leave := person.RecordConsole(t.Context())
	defer leave()
	line := accept()
	stop := run.RecordConsole(t.Context())
	if err := run.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop()
	_, _ = fmt.Fprint(line, "still mine\n")
	awaitWords(t, person, "still mine")
	if words := run.LastWords(t.Context()); len(words) != 1 || !strings.Contains(words[0], ipmi.ErrTaken.Error()) {
		t.Errorf("the run has %q", words)
	}
	leave()
	defer run.RecordConsole(t.Context())()
	if words := run.LastWords(t.Context()); len(words) > 0 {
		t.Errorf("after the person has left: %q", words)
	}
}

func TestATapeIsBoundedPlainText(t *testing.T) {
	t.Parallel()
	var recorded tape
	for range 100 {
		_, _ = recorded.Write([]byte(strings.Repeat("x", 1000)))
	}
	_, _ = recorded.Write([]byte("\x1b[2J\x1b[01;01HNo \x1b[1mboot\x1b(B device\a\xff\x1b[02;01Hhunter2\r\r\n\x1b]0;title\a\u202eretry\nretry\n\x1b[3"))
	want := []string{strings.Repeat("x", tapeWidth) + "…", "No boot device", redacted, "retry"}
	if got := recorded.lines(newSecrets("adm", "hunter2").scrub); !slices.Equal(got, want) || len(recorded.bytes) > tapeSize {
		t.Errorf("of %d bytes: %q", len(recorded.bytes), got)
	}
}

func TestARecordingOutlastsTheIdleLimitOfASession(t *testing.T) {
	needs.Full(t, "waits until ipmi_sim ends an idle session")
	t.Parallel()
	s, accept := withSerialPort(t)
	recording, idle := dialIPMI(t, nil, s.config()), dialIPMI(t, nil, s.config())
	defer recording.RecordConsole(t.Context())()
	line := accept()
	time.Sleep(40 * time.Second)
	_, _ = fmt.Fprint(line, "late\n")
	awaitWords(t, recording, "late")
	if err := idle.PowerOn(t.Context()); err != nil || s.count(OperationPower) != 1 || s.count(OperationSession) != 3 {
		t.Errorf("%v, after %d orders in %d sessions", err, s.count(OperationPower), s.count(OperationSession))
	}
}
