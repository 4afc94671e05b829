package bmc

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/support/ipmitest"
	"github.com/talos-provision/provision/e2e/support/ipmitest/embedded"
)

// board is an embedded BMC, with the privilege levels that each login has requested.
type board struct {
	embedded.BMC
	cfg           Config
	responses     ipmitest.Fault
	opened, named []byte // in Open Session, and in RAKP 1
}

func onBoard(t *testing.T, name string, test func(*testing.T, *board)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		b, device := &board{cfg: Config{Address: embedded.URL, Username: "adm", Password: "hunter2"}}, ipmisim.None
		b.Config = ipmisim.Config{
			Username: "adm", Password: "hunter2", Serial: "S100", BoardSerial: "ZM100", Maker: "Super Micro Computer",
			Powered: func() bool { return false }, Boot: func() string { return device }, SetBoot: func(d string) error { device = d; return nil },
		}
		synctest.Test(t, func(t *testing.T) { test(t, b) })
	})
}

func (b *board) pool(t *testing.T) *Pool {
	t.Helper()
	b.Start(t)
	watch := func(datagram []byte, _ [][]byte) [][]byte {
		switch datagram[5] {
		case 0x10:
			b.opened = append(b.opened, datagram[17])
		case 0x12:
			b.named = append(b.named, datagram[40]&0x0f)
		}
		return [][]byte{datagram}
	}
	return &Pool{DialContext: ipmitest.Network{Requests: watch, Responses: b.responses}.Over(b.Dial)}
}

func (b *board) login(t *testing.T) error {
	t.Helper()
	c, err := b.pool(t).Dial(t.Context(), b.cfg)
	if err != nil {
		return err
	}
	return c.Close(t.Context())
}

func (b *board) refuse(command types.Command, code types.CompletionCode, when func(embedded.Request) bool) {
	b.Refuse = func(r embedded.Request) types.CompletionCode {
		if r.Command == command && when(r) {
			return code
		}
		return 0
	}
}

func TestI10StrayDatagramsNeitherFailNorRepeatALogin(t *testing.T) {
	t.Parallel()
	foreign := func(datagram []byte, _ [][]byte) [][]byte {
		refusal := append([]byte{6, 0, 0xff, 7, 6, datagram[5], 0, 0, 0, 0, 0, 0, 0, 0, 8, 0}, 0, 0x0d, 0, 0, 2, 2, 2, 2)
		return [][]byte{{6}, []byte("this is not an IPMI datagram"), refusal, datagram}
	}
	damaged := func(datagram []byte, _ [][]byte) [][]byte {
		if datagram[5]&0x80 == 0 { // not encrypted
			return [][]byte{datagram}
		}
		short, padded := bytes.Clone(datagram), bytes.Clone(datagram)
		short[14] = 8
		padded[int(datagram[14])-1] ^= 0x80 // in CBC, this flips a bit of the pad length
		return [][]byte{short, padded, datagram}
	}
	for name, fault := range map[string]ipmitest.Fault{"duplicated": ipmitest.Duplicate, "late": ipmitest.Replay, "foreign": foreign, "damaged": damaged} {
		for password, want := range map[string]error{"hunter2": nil, "wrong": ErrUnauthorized} {
			onBoard(t, name+"/"+password, func(t *testing.T, b *board) {
				b.responses, b.cfg.Password = fault, password
				if err := b.login(t); !errors.Is(err, want) || len(b.named) != 1 {
					t.Errorf("%v after %d logins, want %v", err, len(b.named), want)
				}
			})
		}
	}
}

func TestAResponseToALoginIsNotReportedAsATimeout(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		payload []byte
		want    error
		logins  int
	}{
		"a refusal without a session ID": {[]byte{0, 0x0d, 0, 0, 0, 0, 0, 0}, ErrUnauthorized, 1},
		"a truncated message":            {[]byte{0, 0, 0}, ipmi.ErrGarbled, silentTries},
	} {
		onBoard(t, name, func(t *testing.T, b *board) {
			b.responses = func(datagram []byte, _ [][]byte) [][]byte {
				if datagram[5] == 0x13 {
					datagram = slices.Concat(datagram[:14], []byte{byte(len(tc.payload)), 0}, tc.payload)
				}
				return [][]byte{datagram}
			}
			if err := b.login(t); !errors.Is(err, tc.want) || errors.Is(err, ipmi.ErrNoAnswer) || len(b.named) != tc.logins {
				t.Errorf("%v after %d logins", err, len(b.named))
			}
		})
	}
}

func TestBusyAndTooLargeFRUReadsAreRetried(t *testing.T) {
	t.Parallel()
	above := func(limit byte) func(embedded.Request) bool {
		return func(r embedded.Request) bool { return r.Data[3] > limit }
	}
	reads := 0
	for name, tc := range map[string]struct {
		code    types.CompletionCode
		when    func(embedded.Request) bool
		serials string
		fails   bool
	}{
		"busy once":         {0x81, func(embedded.Request) bool { reads++; return reads == 3 }, "S100ZM100", false},
		"at most 15 bytes":  {0xca, above(15), "S100ZM100", false},
		"at most one byte":  {0xc8, above(1), "S100ZM100", false},
		"not present":       {0xcb, above(0), "", false},
		"always busy":       {0x81, above(0), "", true},
		"unspecified error": {0xff, above(0), "", true},
	} {
		onBoard(t, name, func(t *testing.T, b *board) {
			b.refuse(types.CommandReadFRUData, tc.code, tc.when)
			id, err := dialIPMI(t, b.pool(t), b.cfg).Identify(t.Context())
			if (err != nil) != tc.fails || id.Facts.Serial+id.Facts.BoardSerial != tc.serials {
				t.Errorf("%+v, %v", id.Facts, err)
			}
		})
	}
}

func TestTheBootFlagsSurviveARestartThatTheBMCDidNotOrder(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]byte{"soft reset": embedded.SoftReset, "power button": embedded.PowerButton} {
		onBoard(t, name, func(t *testing.T, b *board) {
			_, err := dialIPMI(t, b.pool(t), b.cfg).ArmNetworkBoot(t.Context())
			if err := errors.Join(err, b.Restart(cause)); err != nil || b.Boot() != ipmisim.PXE {
				t.Errorf("it boots %s: %v", b.Boot(), err)
			}
		})
	}
	onBoard(t, "a BMC that can only stop its timer", func(t *testing.T, b *board) {
		var written []byte
		b.refuse(types.CommandSetSystemBootOptions, 0xcc, func(r embedded.Request) bool {
			written = append(written, r.Data[:2]...)
			return r.Data[0] == 3 && r.Data[1] != 0x08
		})
		if _, err := dialIPMI(t, b.pool(t), b.cfg).ArmNetworkBoot(t.Context()); err != nil || !bytes.Equal(written, []byte{3, 0x0b, 3, 0x08, 5, 0xa0}) {
			t.Errorf("wrote % x: %v", written, err)
		}
	})
}

func TestTheConsoleOfAnAdministratorIsRecordedIfUserAndSettingAllowIt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		privilege              string
		operatorOnly, recorded bool
		levels                 []byte // of the logins before, during and after the recording
	}{
		"by default":           {"", false, true, []byte{3, 4, 3}},
		"the user is operator": {"", true, false, []byte{3}},
		"set to operator":      {"operator", false, false, []byte{3}},
		"set to administrator": {"administrator", false, true, []byte{4, 4}},
	} {
		onBoard(t, name, func(t *testing.T, b *board) {
			b.cfg.IPMIPrivilege, b.OperatorOnly = tc.privilege, tc.operatorOnly
			b.refuse(types.CommandActivatePayload, 0xd4, func(r embedded.Request) bool { return r.Level < 4 })
			c := dialIPMI(t, b.pool(t), b.cfg)
			c.RecordConsole(t.Context())()
			if notes := c.LastWords(t.Context()); (len(notes) == 0) != tc.recorded {
				t.Errorf("the recording has %q", notes)
			}
			if _, err := c.PowerState(t.Context()); err != nil || !bytes.Equal(b.opened, tc.levels) || !bytes.Equal(b.named, tc.levels) {
				t.Errorf("levels %v in Open Session and %v in RAKP 1, want %v: %v", b.opened, b.named, tc.levels, err)
			}
		})
	}
}

func TestAnUnusablePrivilegeLevelNamesItsSetting(t *testing.T) {
	t.Parallel()
	for level, logins := range map[string]int{"administrator": 1, "root": 0} {
		onBoard(t, level, func(t *testing.T, b *board) {
			b.cfg.IPMIPrivilege, b.OperatorOnly = level, true
			if err := b.login(t); err == nil || !strings.Contains(err.Error(), "bmc.ipmiPrivilege") || len(b.named) != logins {
				t.Errorf("%v after %d logins", err, len(b.named))
			}
		})
	}
}

func TestLateDatagramsDoNotRepeatConsoleOutput(t *testing.T) {
	t.Parallel()
	s, accept := withSerialPort(t)
	c := dialIPMI(t, &Pool{DialContext: ipmitest.Network{Responses: ipmitest.Replay}.Over(new(net.Dialer).DialContext)}, s.config())
	defer c.RecordConsole(t.Context())()
	line, want := accept(), []string{"one", "two", "three", "four"}
	for i, word := range want {
		_, _ = fmt.Fprintln(line, word)
		if got := awaitWords(t, c, word); !slices.Equal(got, want[:i+1]) {
			t.Fatalf("recorded %q", got)
		}
	}
}
