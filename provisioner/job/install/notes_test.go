package install

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestARecordKeepsThePowerThatWasSeenAndTheLimitsOfItsRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2))
		booting, refusing := l.w.behind(nodeOf("a", 1).BMC.Address), l.w.behind(nodeOf("a", 2).BMC.Address)
		booting.on, refusing.on, refusing.refuses = false, false, bmc.ErrOverrideNotKept
		request, began := l.request("a"), time.Now()
		request.Until, request.MaxFailures = api.UntilMaintenance, lifecycle.Share{Count: 2}
		if _, err := l.run(l.open(), request); err != nil {
			t.Fatal(err)
		}
		for number, power := range map[int]string{1: "On", 2: "Off"} {
			r := l.record(nodeOf("a", number).ID())
			if r.Power != power || r.PowerSeen.Before(began) || r.Goal != "maintenance" || r.Until != "maintenance" || r.MaxFailures != "2" {
				t.Errorf("the record of a machine that is %s: %+v", power, r)
			}
		}
	})
}
