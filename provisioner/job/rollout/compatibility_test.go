package rollout_test

import (
	"testing"
	"testing/synctest"

	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestATalosVersionNewerThanTheBuildIsTheOnlyReason(t *testing.T) {
	t.Parallel()
	known := version(t, gendata.VersionTag)
	newer := func(minors int) string {
		return release.Version{Major: known.Major, Minor: known.Minor + minors}.String()
	}
	for _, tt := range []struct {
		runs, target string
		runner       func(*world, rollout.Options) (*rollout.Runner, error)
	}{
		{newer(0), newer(2), talosRunner},
		{newer(0), newer(2) + "-alpha.0", talosRunner},
		{newer(-1), newer(2), talosRunner},
		{newer(1), newer(0), talosRunner},
		{newer(3), newer(1), talosRunner},
		{newer(0), newer(3), talosRunner},
		{newer(1), newer(2), talosRunner},
		{newer(0), "v9.0.0", talosRunner},
		{newer(2), newer(2), kubernetesRunner},
	} {
		for _, stops := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, tt.runs)
				o := w.options(tt.target)
				o.Stops = stops
				r, err := tt.runner(w, o)
				if err != nil {
					t.Fatal(err)
				}
				plan, err := r.Plan(t.Context())
				if err != nil || len(plan.Blocked()) != 4 {
					t.Errorf("%s to %s is blocked by %v: %v", tt.runs, tt.target, plan.Blocked(), err)
				}
				for _, f := range plan.All() {
					if f.Code != finding.CodeTalosTooNew {
						t.Errorf("%s to %s: %s", tt.runs, tt.target, f)
					}
				}
			})
		}
	}
}
