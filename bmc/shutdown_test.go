package bmc

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// withoutShutdown is a BMC that has no GracefulShutdown, as in the dumps of an iLO 4 and an iDRAC 8.
func withoutShutdown() redfishtest.Profile {
	p := redfishtest.HPE()
	p.Reset.Types = []string{"On", "ForceOff", "ForceRestart", "Nmi", "PushPowerButton"}
	return p
}

func atFirstReset(action redfishtest.Action) []redfishtest.Fault {
	return []redfishtest.Fault{{Method: http.MethodPost, Path: "/redfish/v1/Systems/*/Actions/ComputerSystem.Reset", Times: 1, Action: action}}
}

func TestTheButtonIsPressedOnceIfTheBMCHasNoShutdown(t *testing.T) {
	t.Parallel()
	const long, short = time.Minute, 500 * time.Millisecond
	for name, tt := range map[string]struct {
		on       bool
		faults   []redfishtest.Fault
		patience time.Duration
		want     []string // the resets that the BMC accepted
	}{
		"the system shuts down":  {true, nil, long, []string{"PushPowerButton"}},
		"the machine is off":     {false, nil, long, nil},
		"the system ignores it":  {true, atFirstReset(redfishtest.IgnorePower()), short, []string{"PushPowerButton", "ForceOff"}},
		"the answer is lost":     {true, atFirstReset(redfishtest.CloseAfter()), long, []string{"PushPowerButton"}},
		"the request is lost":    {true, atFirstReset(redfishtest.CloseConnection()), short, []string{"ForceOff"}},
		"an error may mean both": {true, atFirstReset(redfishtest.Respond(http.StatusInternalServerError, "")), short, []string{"ForceOff"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, redfishtest.Config{Profile: withoutShutdown(), InitialPower: tt.on})
			for _, fault := range tt.faults {
				s.Inject(fault)
			}
			if err := dial(t, configFor(t, s)).PowerOffGracefully(t.Context(), tt.patience); err != nil {
				t.Error(err)
			}
			if got := s.Resets(); !slices.Equal(got, tt.want) || s.PowerState() != "Off" {
				t.Errorf("the machine is %s after %v, want Off after %v", s.PowerState(), got, tt.want)
			}
		})
	}
}

func TestTheButtonIsPressedIfAListedShutdownIsRefused(t *testing.T) {
	t.Parallel()
	p := withoutShutdown()
	p.Reset.Advertised = append([]string{"GracefulShutdown"}, p.Reset.Types...)
	s := service(t, redfishtest.Config{Profile: p, InitialPower: true})
	err := dial(t, configFor(t, s)).PowerOffGracefully(t.Context(), time.Minute)
	if err != nil || !slices.Equal(s.Resets(), []string{"PushPowerButton"}) {
		t.Errorf("resets %v, error %v", s.Resets(), err)
	}
}

func TestTheButtonIsNotPressedUnlessTheMachineShowsOn(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"PoweringOn", "Paused"} {
		s := newScript(t, one(powered(state, `,"ResetType@Redfish.AllowableValues":["On","ForceOff","PushPowerButton"]`), nil))
		if err := dial(t, s.config(t)).PowerOffGracefully(t.Context(), 50*time.Millisecond); !errors.Is(err, errNoShutdown) {
			t.Errorf("%s: error is %v", state, err)
		}
		wantWrites(t, s)
	}
}

func TestAMachineStaysOnIfItsSystemCannotBeAskedToShutDown(t *testing.T) {
	t.Parallel()
	p := redfishtest.Generic()
	p.Reset.Types = []string{"On", "ForceOff"}
	s := service(t, redfishtest.Config{Profile: p, InitialPower: true})
	err := dial(t, configFor(t, s)).PowerOffGracefully(t.Context(), time.Minute)
	if !errors.Is(err, errNoShutdown) || !errors.Is(err, ErrPowerRefused) || s.PowerState() != "On" {
		t.Errorf("the machine is %s after %v, error %v", s.PowerState(), s.Resets(), err)
	}
}
