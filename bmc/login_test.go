package bmc

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

const openSession = "POST /redfish/v1/SessionService/Sessions"

func TestI10BasicAuthenticationIsProposedButNotTriedAfterARejectedLogin(t *testing.T) {
	t.Parallel()
	s := newScript(t, one(machineShowing("HPE", restingUEFI, ""), nil))
	s.on[openSession] = first(2, reply{status: http.StatusUnauthorized, header: map[string]string{"WWW-Authenticate": "Basic"}})
	cfg := s.config(t)
	_, err := Dial(t.Context(), cfg)
	if !errors.Is(err, ErrUnauthorized) || !strings.Contains(err.Error(), "bmc.basicAuth") || s.count("GET /redfish/v1/Systems") != 0 {
		t.Errorf("%d requests followed the error %v", s.count("GET /redfish/v1/Systems"), err)
	}
	cfg.BasicAuth = true
	if _, err := dial(t, cfg).Identify(t.Context()); err != nil || s.count(openSession) != 1 {
		t.Errorf("%d logins, want 1; error %v", s.count(openSession), err)
	}
}

// dell/iDRAC-Redfish-Scripting#346 shows the message. Any of these statuses may come with it.
func TestAnIDRACThatDemandsANewPasswordHasNotRejectedIt(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden} {
		for _, basic := range []bool{false, true} {
			s := newScript(t, nil)
			for _, request := range []string{openSession, "GET /redfish/v1/Systems"} {
				s.on[request] = first(1, *refuses(status, "IDRAC.2.9.SWC1908"))
			}
			cfg := s.config(t)
			cfg.BasicAuth = basic
			if _, err := Dial(t.Context(), cfg); !errors.Is(err, ErrPasswordChange) || errors.Is(err, ErrUnauthorized) {
				t.Errorf("status %d, Basic %t: error is %v", status, basic, err)
			}
		}
	}
}
