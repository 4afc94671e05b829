package ipmi

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/bougou/go-ipmi/pkg/bmc"
	"github.com/bougou/go-ipmi/pkg/hal/mock"
	"github.com/bougou/go-ipmi/pkg/server"
	"github.com/bougou/go-ipmi/pkg/transport/udp"
	"github.com/bougou/go-ipmi/pkg/types"
)

// counting counts the first messages of logins, each of which is one try of an account.
type counting struct {
	net.Conn
	tries *int
}

func (c counting) Write(p []byte) (int, error) {
	if p[4] == 0x06 && p[5] == byte(types.PayloadTypeRAKPMessage1) {
		*c.tries++
	}
	return c.Conn.Write(p)
}

// serve starts the library's own BMC, which has what ipmi_sim lacks: suite 17, rights, and all boot flags.
func serve(t *testing.T, right bmc.PrivilegeLevel, suites ...types.CipherSuiteID) (cfg Config, tries *int) {
	t.Helper()
	b := bmc.New(bmc.DeviceInfo{IPMIVersion: 0x20}, [16]byte{1}, mock.New(), bmc.WithCipherSuites(suites))
	user, err := b.Users.Add(2, "adm")
	if err != nil {
		t.Fatal(err)
	}
	user.SetPassword([]byte("secret"))
	user.Enabled, user.ChannelAccess[1] = true, bmc.UserChannelAccess{MaxPrivilege: right, Enabled: true}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	go func() { _ = server.NewServer(b, udp.Wrap(socket)).Serve(t.Context()) }()
	tries = new(int)
	return Config{
		Address: socket.LocalAddr().String(), Username: "adm", Password: "secret", Timeout: time.Minute,
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return counting{conn, tries}, err
		},
	}, tries
}

func TestI10AnAccountIsTriedOnceAndOnlyWithEncryption(t *testing.T) {
	const operator, user = bmc.PrivilegeLevelOperator, bmc.PrivilegeLevelUser
	for name, tc := range map[string]struct {
		suites   []types.CipherSuiteID
		right    bmc.PrivilegeLevel
		password string
		want     error
		tries    int
	}{
		"suite 17":            {[]types.CipherSuiteID{17}, operator, "secret", nil, 1},
		"suite 3":             {[]types.CipherSuiteID{3}, operator, "secret", nil, 1},
		"no encryption":       {[]types.CipherSuiteID{1, 2}, operator, "secret", ErrSuite, 0},
		"a wrong password":    {[]types.CipherSuiteID{3, 17}, operator, "wrong", ErrPassword, 1},
		"a too long password": {[]types.CipherSuiteID{3, 17}, operator, "123456789012345678901", ErrTooLong, 0},
		"no operator":         {[]types.CipherSuiteID{3, 17}, user, "secret", ErrPrivilege, 1},
	} {
		cfg, tries := serve(t, tc.right, tc.suites...)
		cfg.Password = tc.password
		s, err := Open(t.Context(), cfg)
		if err == nil {
			s.Close(t.Context())
		}
		if !errors.Is(err, tc.want) || *tries != tc.tries {
			t.Errorf("%s: %v after %d tries, want %v after %d", name, err, *tries, tc.want, tc.tries)
		}
	}
}

func TestAllBootFlagsAreReadBack(t *testing.T) {
	cfg, _ := serve(t, bmc.PrivilegeLevelOperator, 17)
	s, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	for _, want := range []Flags{{Valid: true, EFI: true, Device: PXE}, {Valid: true, Persistent: true, Device: Disk}, {}} {
		errSet := BMC(s.Send).SetFlags(t.Context(), want)
		if got, err := BMC(s.Send).Flags(t.Context()); errSet != nil || err != nil || got != want {
			t.Errorf("got %+v, want %+v: %v, %v", got, want, errSet, err)
		}
	}
}
