package bmc

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// If a request is redirected to its own path with a slash, the client follows. This includes the
// log-in.
func TestWritesFollowARedirectToTheSamePathWithASlash(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			s := service(t, hardware(redfishtest.Supermicro()))
			s.Inject(redfishtest.Fault{Action: redfishtest.RedirectToSlash(status)})
			c := dial(t, configFor(t, s))
			if _, err := c.ArmNetworkBoot(t.Context()); err != nil {
				t.Error(err)
			}
			if err := c.PowerCycle(t.Context()); err != nil {
				t.Error(err)
			}
			if s.Logins() != 1 || s.Override().Target != "Pxe" && s.PowerOns() != 1 {
				t.Errorf("%d log-ins, the override is %+v, %d power-ons", s.Logins(), s.Override(), s.PowerOns())
			}
			for _, r := range s.Requests() {
				if r.Method == http.MethodPatch && !strings.Contains(r.Body, "BootSourceOverrideTarget") {
					t.Errorf("%s %s has the body %q", r.Method, r.Path, r.Body)
				}
			}
		})
	}
}

// The client does not follow other redirects of a write. Another host would get the password, and
// another resource would be the wrong one.
func TestWritesFollowNoOtherRedirect(t *testing.T) {
	t.Parallel()
	other := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another host got %s %s", r.Method, r.URL)
	}))
	t.Cleanup(other.Close)
	for name, location := range map[string]string{
		"another host":            other.URL + sessionsPath + "/",
		"another host, no scheme": strings.TrimPrefix(other.URL, "https:") + sessionsPath + "/",
		"another resource":        "/redfish/v1/SessionService/Members",
		"another query":           sessionsPath + "/?next=1",
		"the same path":           sessionsPath,
		"nowhere":                 "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScript(t, one(supermicro1, nil))
			s.on["POST "+sessionsPath] = func(string, http.Header) *reply {
				return &reply{status: http.StatusPermanentRedirect, header: map[string]string{"Location": location}}
			}
			_, err := Dial(t.Context(), s.config(t))
			where, _, _ := strings.Cut(location, "/Sessions/")
			if err == nil || !strings.Contains(err.Error(), "308") || !strings.Contains(err.Error(), where) {
				t.Errorf("error is %v, want 308 and %s", err, where)
			}
			if n := s.count("POST " + sessionsPath); n != 1 {
				t.Errorf("%d log-ins, want 1", n)
			}
		})
	}
}

// If a password must be changed, the error says so, and names the account and the remedy.
func TestAPasswordThatMustBeChangedIsToldAsThat(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*redfishtest.Service){
		"told at the log-in": func(*redfishtest.Service) {},
		"told by the first read only": func(s *redfishtest.Service) {
			s.Inject(redfishtest.Fault{Method: http.MethodPost, Path: sessionsPath, Action: redfishtest.SayInstead(http.StatusCreated, "")})
		},
		"without sessions": func(s *redfishtest.Service) {
			s.Inject(redfishtest.Fault{Method: http.MethodPost, Path: sessionsPath, Action: redfishtest.Respond(http.StatusNotFound, "")})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := service(t, hardware(redfishtest.OpenBMC()))
			s.ExpirePassword()
			prepare(s)
			c, err := Dial(t.Context(), configFor(t, s))
			if err == nil {
				_, err = c.Identify(t.Context())
				if errClose := c.Close(t.Context()); errClose != nil {
					t.Error(errClose)
				}
			}
			if !errors.Is(err, ErrPasswordChange) || errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrNoSystem) {
				t.Fatalf("error is %v", err)
			}
			for _, want := range []string{"must be changed", `"` + testUser + `"`, "/redfish/v1/AccountService/Accounts/3", "bmc.passwordEnv"} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error does not say %q: %v", want, err)
				}
			}
			if s.RefusedLogins() > 0 {
				t.Errorf("%d failed log-ins", s.RefusedLogins())
			}
		})
	}
}

const privilege = `{"error":{"code":"Base.1.8.GeneralError","message":"See the extended information.","@Message.ExtendedInfo":[{"MessageId":"Base.1.8.InsufficientPrivilege","Message":"There are insufficient privileges for the account."}]}}`

// If an account may not read a resource, the error says so instead of reporting an empty one.
func TestMissingRightsAreToldAsThat(t *testing.T) {
	t.Parallel()
	forbid := func(string, http.Header) *reply { return &reply{status: http.StatusForbidden, body: privilege} }
	for request, try := range map[string]func(*Client) error{
		"GET /redfish/v1/Systems":   func(c *Client) error { _, err := c.Identify(t.Context()); return err },
		"GET /redfish/v1/Systems/1": func(c *Client) error { _, err := c.PowerState(t.Context()); return err },
		patchOne:                    func(c *Client) error { _, err := c.ArmNetworkBoot(t.Context()); return err },
		resetOne:                    func(c *Client) error { return c.PowerOff(t.Context()) },
	} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			s := newScript(t, one(supermicro1, nil))
			s.on[request] = forbid
			err := try(dial(t, s.config(t)))
			if !errors.Is(err, ErrForbidden) || errors.Is(err, ErrNoSystem) || errors.Is(err, ErrUnauthorized) {
				t.Fatalf("error is %v", err)
			}
			for _, want := range []string{ErrForbidden.Error(), `"` + testUser + `"`, "insufficient privileges"} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error does not say %q: %v", want, err)
				}
			}
		})
	}
}

const internalError = `{"error":{"code":"Base.1.13.InternalError","message":"The request failed.","@Message.ExtendedInfo":[` +
	`{"MessageId":"Base.1.13.InternalError","Message":"The sensor service is gone."},{"MessageId":"OpenBMC.0.1.Timeout","Message":"It was asked for 25 seconds."}]}}`

// A complete document is used, whatever its status is.
func TestACompleteDocumentWithAServerErrorIsUsed(t *testing.T) {
	t.Parallel()
	var log logBuffer
	s := service(t, hardware(redfishtest.OpenBMC()))
	s.Inject(redfishtest.Fault{Method: http.MethodGet, Path: "/redfish/v1/**", Action: redfishtest.AddError(http.StatusInternalServerError, internalError)})
	cfg := configFor(t, s)
	cfg.Log = log.logger()
	c := dial(t, cfg)
	id, err := c.Identify(t.Context())
	if err != nil || id.Facts.Serial != hardware(redfishtest.OpenBMC()).Serial || len(id.Facts.MACs) == 0 {
		t.Fatalf("%+v, %v", id, err)
	}
	for range 3 {
		if _, err := c.PowerState(t.Context()); err != nil {
			t.Error(err)
		}
	}
	warned := 0
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "level=WARN") && strings.Contains(line, s.SystemPath()+" ") && strings.Contains(line, "The sensor service is gone.") {
			warned++
		}
	}
	if warned != 1 {
		t.Errorf("%d warnings of the system, want 1:\n%s", warned, log.String())
	}
}

// A document that lacks a required value, or belongs to another resource, is an error with the
// BMC's words.
func TestAnIncompleteDocumentWithAServerErrorIsAnErrorWithTheBMCsWords(t *testing.T) {
	t.Parallel()
	var complete = `{"@odata.id":"/redfish/v1/Systems/1","@odata.type":"#ComputerSystem.v1_13_0.ComputerSystem","SerialNumber":"S","UUID":"U","PowerState":"On","Boot":{},"Actions":{},`
	for name, body := range map[string]string{
		"an error alone":  internalError,
		"no power state":  strings.Replace(complete, `"PowerState":"On",`, "", 1) + internalError[1:],
		"another system":  strings.Replace(complete, "Systems/1", "Systems/2", 1) + internalError[1:],
		"a null in place": strings.Replace(complete, `"On"`, "null", 1) + internalError[1:],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScript(t, one(supermicro1, nil))
			s.on["GET /redfish/v1/Systems/1"] = func(string, http.Header) *reply { return &reply{status: http.StatusInternalServerError, body: body} }
			_, err := dial(t, s.config(t)).PowerState(t.Context())
			if err == nil {
				t.Fatal("it was used")
			}
			for _, want := range []string{"HTTP 500", "The request failed.", "The sensor service is gone.", "It was asked for 25 seconds."} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error does not say %q: %v", want, err)
				}
			}
		})
	}
}

// Some BMCs answer with 200 and report in the body that the request failed. Others report a success
// there.
func TestAnErrorInsideASuccessIsAFailureUnlessItSaysSuccess(t *testing.T) {
	t.Parallel()
	said := func(id, message string) string {
		return `{"error":{"code":"Base.1.8.GeneralError","message":"` + message + `","@Message.ExtendedInfo":[{"MessageId":"` + id + `"}]}}`
	}
	for name, tt := range map[string]struct{ body, refused string }{
		"another thing is in progress": {said("Base.1.8.ResourceInUse", "A firmware update is running."), "A firmware update is running."},
		"a right is missing":           {said("Base.1.8.InsufficientPrivilege", "No."), "InsufficientPrivilege"},
		"no extended information":      {`{"error":{"code":"Base.1.8.GeneralError","message":"The host is locked."}}`, "The host is locked."},
		"success":                      {said("Base.1.8.Success", "Successfully Completed Request"), ""},
		"iLO's success":                {`{"error":{"code":"iLO.0.10.ExtendedInfo","message":"See @Message.ExtendedInfo for more information.","@Message.ExtendedInfo":[{"MessageId":"Base.0.10.Success"}]}}`, ""},
		"it counts from the next boot": {`{"error":{"code":"iLO.0.10.ExtendedInfo","message":"See @Message.ExtendedInfo for more information.","@Message.ExtendedInfo":[{"MessageId":"iLO.2.14.SystemResetRequired"}]}}`, ""},
		"success as a code":            {`{"error":{"code":"Base.1.0.Success","message":"Done."}}`, ""},
		"a document":                   {`{"@odata.id":"/redfish/v1/Systems/1"}`, ""},
		"nothing":                      {"", ""},
		"no JSON":                      {"OK", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := hardware(redfishtest.Supermicro())
			h.InitialPower = false
			s := service(t, h)
			action := redfishtest.SayInstead(http.StatusOK, tt.body)
			if tt.refused != "" {
				action = redfishtest.Respond(http.StatusOK, tt.body)
			}
			s.Inject(redfishtest.Fault{Method: http.MethodPost, Path: s.SystemPath() + "/**", Action: action})
			err := dial(t, configFor(t, s)).PowerOn(t.Context())
			switch {
			case tt.refused == "" && err != nil:
				t.Error(err)
			case tt.refused != "" && (err == nil || !strings.Contains(err.Error(), tt.refused) || errors.Is(err, ErrPowerTimeout)):
				t.Errorf("error is %v, want at once: %s", err, tt.refused)
			}
		})
	}
}
