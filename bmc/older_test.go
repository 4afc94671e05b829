package bmc

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory/identity"
)

func refusing(status int, message string) redfishtest.Answer {
	return redfishtest.Answer{Status: status, Body: redfishtest.ErrorBody("Base.1.8.GeneralError", message, "No.")}
}

func TestABMCThatWithholdsItsSystemsSaysWhy(t *testing.T) {
	t.Parallel()
	s := service(t, redfishtest.Config{Profile: redfishtest.SupermicroX10()})
	s.Inject(redfishtest.Fault{Path: "/redfish/v1/Systems/**", Action: redfishtest.RespondWith(refusing(http.StatusForbidden, "Base.v1_4_0.OemLicenseNotPassed"))})
	if _, err := dial(t, configFor(t, s)).Identify(t.Context()); !errors.Is(err, ErrLicence) || errors.Is(err, ErrNoSystem) || !strings.Contains(err.Error(), "ipmi://") {
		t.Errorf("got %v", err)
	}
}

func TestAnILOWithoutAFreeSessionIsAskedWithBasicAuthentication(t *testing.T) {
	t.Parallel()
	p := redfishtest.HPE()
	p.Session.LimitAnswer = refusing(http.StatusBadRequest, "Base.1.18.CreateLimitReachedForResource")
	s := service(t, redfishtest.Config{Profile: p, SessionLimit: 1, Serial: "CZ001"})
	dial(t, configFor(t, s))
	if id, err := dial(t, configFor(t, s)).Identify(t.Context()); err != nil || id.Facts.Serial != "CZ001" || s.OpenSessions() != 1 {
		t.Errorf("%+v with %d sessions: %v", id.Facts, s.OpenSessions(), err)
	}
}

func TestTheStateDecidesAfterARefusedReset(t *testing.T) {
	t.Parallel()
	unknown := refusing(http.StatusBadRequest, "Oem.1.0.NeverHeardOf")
	for name, tt := range map[string]struct {
		action redfishtest.Action
		lag    time.Duration
		want   error
	}{
		"it is off after all":    {redfishtest.SayInstead(unknown.Status, unknown.Body), 0, nil},
		"a success has warnings": {redfishtest.SayInstead(http.StatusOK, unknown.Body), 20 * time.Millisecond, nil},
		"it stays on":            {redfishtest.RespondWith(unknown), 0, ErrPowerRefused},
	} {
		s := service(t, redfishtest.Config{InitialPower: true, PowerLag: tt.lag})
		s.Inject(redfishtest.Fault{Method: http.MethodPost, Path: "/redfish/v1/Systems/**", Action: tt.action})
		if err := dial(t, configFor(t, s)).PowerOff(t.Context()); !errors.Is(err, tt.want) || len(s.Resets()) > 1 {
			t.Errorf("%s: %v after %v", name, err, s.Resets())
		}
	}
}

func TestAnOverrideIsWrittenWithoutAValueThatTheBMCHasAlready(t *testing.T) {
	t.Parallel()
	for _, message := range []string{"Base.1.8.PropertyNotWritable", "Oem.1.0.NeverHeardOf"} {
		for _, p := range []redfishtest.Profile{redfishtest.Dell(), redfishtest.Generic()} {
			p.Boot.RestEnabled, p.Boot.SameEnabledRefusal = "Once", refusing(http.StatusBadRequest, message)
			s := service(t, redfishtest.Config{Profile: p})
			if _, err := dial(t, configFor(t, s)).ArmNetworkBoot(t.Context()); err != nil || s.Override() != (redfishtest.Override{Target: "Pxe", Enabled: "Once", Mode: "UEFI"}) {
				t.Errorf("%s, %s: %+v, %v", p.Name, message, s.Override(), err)
			}
		}
	}
}

func TestACertificateWithANegativeSerialNumberIsNamed(t *testing.T) {
	t.Parallel()
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	serial := []byte{0x71, 2, 3, 4, 5, 6}
	template := &x509.Certificate{SerialNumber: new(big.Int).SetBytes(serial)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	der[bytes.Index(der, serial)] |= 0x80 // Go makes no such certificate
	s := service(t, redfishtest.Config{Certificate: &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}})
	_, err = Dial(t.Context(), Config{Address: s.URL(), Username: testUser, Password: testPassword, Insecure: true, Timeouts: quick()})
	if !errors.Is(err, errBadCertificate) || !strings.Contains(err.Error(), "x509negativeserial=1") {
		t.Errorf("got %v", err)
	}
}

// slowPipe answers its first request after twelve seconds, as an old iDRAC needs for a handshake (gofish#53).
func slowPipe(ctx context.Context, _, _ string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		defer func() { _ = theirs.Close() }()
		go func() { _, _ = theirs.Read(make([]byte, 4096)) }()
		if sleep(context.WithoutCancel(ctx), 12*time.Second) == nil {
			_, _ = theirs.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"))
		}
	}()
	return ours, nil
}

func TestASlowBMCCanBeGivenMoreTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool, cfg := &Pool{DialContext: slowPipe}, Config{Address: "http://bmc.test"}
		if _, err := pool.Reach(t.Context(), cfg); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "bmc.timeout") {
			t.Errorf("with the default: %v", err)
		}
		cfg.Timeouts = cfg.Timeouts.Allowing(15 * time.Second)
		if _, err := pool.Reach(t.Context(), cfg); err != nil {
			t.Errorf("with 15s: %v", err)
		}
		if transport, err := newTransport(cfg); err != nil || transport.TLSHandshakeTimeout != 15*time.Second {
			t.Errorf("the handshake has another limit: %v", err)
		}
	})
}

func TestSerialsAreFoundWhereOlderBMCsHaveThem(t *testing.T) {
	t.Parallel()
	const chassis, linked = "/redfish/v1/Chassis/", `,"Links":{"Chassis":[{"@odata.id":"/redfish/v1/Chassis/1"}]}}`
	for name, tt := range map[string]struct {
		system string
		more   map[string]string
		want   identity.Facts
	}{
		"Gigabyte": {
			`{"Manufacturer":"GIGABYTE"` + linked,
			map[string]string{chassis + "1": `{"SerialNumber":"01234567890123456789AB","Oem":{"GBTChassisOemProperty":{"Board Serial Number":"GB001"}}}`},
			identity.Facts{BoardSerial: "GB001"},
		},
		"Intel S2600BP whose chassis answers 404": {
			`{"Manufacturer":"Intel Corporation","Links":{"Chassis":[{"@odata.id":"/redfish/v1/Chassis/StandAlone"}]}}`,
			map[string]string{chassis + "StandAlone/Baseboard": `{"ChassisType":"Card","SerialNumber":"QS001"}`},
			identity.Facts{BoardSerial: "QS001"},
		},
		"Intel S2600BP that links to its card": {
			`{"Manufacturer":"Intel Corporation","Links":{"Chassis":[{"@odata.id":"/redfish/v1/Chassis/RackMount/Baseboard"}]}}`,
			map[string]string{chassis + "RackMount/Baseboard": `{"ChassisType":"Card","SerialNumber":"QS001"}`},
			identity.Facts{BoardSerial: "QS001"},
		},
		"DGX H100": {
			`{"Manufacturer":"NVIDIA"` + linked,
			map[string]string{chassis + "CPUBaseboard": `{"ChassisType":"Component","SerialNumber":"NV001"}`},
			identity.Facts{BoardSerial: "NV001"},
		},
		"Dell without a brand": {
			`{"Id":"System.Embedded.1","Manufacturer":" ","SKU":"TAG0001","SerialNumber":"CN001"` + linked, map[string]string{},
			identity.Facts{Serial: "TAG0001", BoardSerial: "CN001", ChassisSerial: "TAG0001"},
		},
		"iLO 4": {
			`{"Oem":{"Hp":{"Links":{"NetworkAdapters":{"@odata.id":"/redfish/v1/Cards/"}}}}` + linked,
			map[string]string{
				"/redfish/v1/Cards":   `{"Members":[{"@odata.id":"/redfish/v1/Cards/1/"}]}`,
				"/redfish/v1/Cards/1": `{"PhysicalPorts":[{"MacAddress":"94:57:A5:00:00:01"}]}`,
			},
			identity.Facts{MACs: []string{"94:57:a5:00:00:01"}},
		},
	} {
		s := newScript(t, one(tt.system, tt.more))
		id, err := s.identified(t, s.config(t))
		if diff := cmp.Diff(tt.want, id.Facts); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestARestartNeverTakesThePowerAway(t *testing.T) {
	t.Parallel()
	p := redfishtest.Dell()
	s := service(t, redfishtest.Config{Profile: p})
	c := dial(t, configFor(t, s))
	if err := errors.Join(c.Restart(t.Context()), c.Restart(t.Context())); err != nil || !slices.Equal(s.Resets(), []string{"On", "ForceRestart"}) {
		t.Errorf("%v after %v", err, s.Resets())
	}
	p.Reset.Types = []string{"On", "ForceOff", "PowerCycle"}
	s = service(t, redfishtest.Config{Profile: p, InitialPower: true})
	if err := dial(t, configFor(t, s)).Restart(t.Context()); !errors.Is(err, ErrPowerRefused) || len(s.Resets()) > 0 {
		t.Errorf("without ForceRestart: %v after %v", err, s.Resets())
	}
}

func TestIPMIShowsNoPartsAndNoObstacles(t *testing.T) {
	t.Parallel()
	c := dialIPMI(t, new(Pool), simulate(t, nil).config())
	_, errID := c.Identify(t.Context())
	parts, err := c.Hardware(t.Context())
	if found := c.CheckBoot(t.Context(), BootPXE, false); errID != nil || err != nil || found != nil || !cmp.Equal(parts, Parts{}) {
		t.Errorf("%v, %+v: %v, %v", found, parts, errID, err)
	}
}
