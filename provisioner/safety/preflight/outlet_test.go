package preflight

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI11AnOutletHasTheProtectionOfTheMachineThatItFeeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		owner machines.Found
		// The codes are those of a cut, a power-on and an installation.
		want [3]Code
	}{
		"held":    {machines.Found{Hold: &store.Hold{}}, [3]Code{CodeHeld, CodeHeld, CodeHeld}},
		"stale":   {machines.Found{Stale: &record.StaleMember{}}, [3]Code{"", CodeStaleEtcd, CodeStaleEtcd}},
		"removed": {machines.Found{Hold: &store.Hold{Removed: true}}, [3]Code{}},
	} {
		for i, action := range []Action{Manual, Manual | Start, Install} {
			m := &machine{At: time.Now(), BMCErr: observation.ErrNoBMC, Known: machines.Found{OutletOwner: &c.owner}}
			m.Node.Power.Driver = "pdu"
			_, refusals := Check(m, action, Consent{Held: true, InUse: true})
			if got := append(refusals, Refusal{})[0]; got.Code != c.want[i] {
				t.Errorf("%s: action %d gets %+v, want %q", name, action, got, c.want[i])
			}
		}
	}
}
