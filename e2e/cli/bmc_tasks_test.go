package cli_test

import (
	"net/http"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
)

func TestI30ThePowerStaysOnWhileABMCMayBeUpdating(t *testing.T) {
	t.Parallel()

	update := func(s *redfishtest.Service) { s.SetTrouble(redfishtest.Trouble{Update: "UEFI"}) }
	hideTasks := func(s *redfishtest.Service) {
		s.Inject(redfishtest.Fault{Path: "/redfish/v1/TaskService/**", Action: redfishtest.Respond(http.StatusForbidden, "")})
	}

	unexpanded := redfishtest.Generic()
	unexpanded.Expands, unexpanded.RefusesTaskExpansion = true, true

	for name, tt := range map[string]struct {
		profile redfishtest.Profile
		begin   func(*redfishtest.Service)
	}{
		"a misspelt task":    {redfishtest.Huawei(), update},
		"a job":              {redfishtest.Lenovo(), update},
		"a refused $expand":  {unexpanded, update},
		"an unreadable list": {redfishtest.Generic(), hideTasks},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			f := startFleet(t, fleet.Config{Nodes: 1, Profile: tt.profile})
			m := f.Machines()[0]
			power := func(action string) result {
				return provision(t, "bmc", "power", action, "--config", f.ConfigFile(), "--cluster", "demo", "--yes")
			}

			power("on").says(t, exitDone)
			power("cycle").says(t, exitDone)

			tt.begin(m.BMC())
			power("off").says(t, exitRefused)

			if !m.Powered() {
				t.Error("the power was cut")
			}
		})
	}
}
