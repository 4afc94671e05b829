package rollout_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// compare is the daemon's comparison with Talos v1.13.9. It fails the test for a warning about the state.
func (r *rack) compare() rollout.Plan {
	r.t.Helper()
	var log bytes.Buffer
	o := r.clusterOptions(rollout.Options{})
	// Without a factory, the releases are those in the program.
	o.Request, o.Log = api.UpgradeRequest{Cluster: "prod", To: "v1.13.9"}, slog.New(slog.NewTextHandler(&log, nil))
	u, err := cluster.New(r.t.Context(), o)
	if err != nil {
		r.t.Fatal(err)
	}
	plan, err := u.Compare(r.t.Context())
	if err != nil || strings.Contains(log.String(), "cannot record") {
		r.t.Fatal(err, log.String())
	}
	return plan
}

func (r *rack) installed() (names []string) {
	for _, n := range r.nodes {
		found, err := machines.At(r.state, n)
		if r.check(err); found.Installed() != "" {
			names = append(names, n.Name)
		}
	}
	return names
}

func TestASilentNodeDoesNotCostTheComparisonOfTheOthers(t *testing.T) {
	t.Parallel()
	for _, silent := range []string{"cp-1", "w-1"} {
		for _, hasIP := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				r := newWorld(t, 3, 1, "v1.13.4").inRack()
				r.boxes[silent].away = true
				var others []string
				for i, n := range r.nodes {
					if n.Name != silent {
						others = append(others, n.Name)
					} else if !hasIP {
						r.nodes[i].IP = ""
					}
				}
				plan := r.compare()
				unknown := cluster.Uncompared(plan)
				if !slices.Equal(plan.Differing(), others) || len(unknown) != 1 || !strings.Contains(unknown[0], silent) || len(plan.Blocked()) == 0 {
					t.Errorf("%s is silent, ip %t: %q differ, %q, blocked by %v", silent, hasIP, plan.Differing(), unknown, plan.Blocked())
				}
			})
		}
	}
}

func TestARemovedNodeIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newWorld(t, 3, 1, "v1.13.4").inRack()
		if err := r.remove(t.Context(), rollout.Options{}, "w-1"); err != nil {
			t.Fatal(err)
		}
		for _, install := range []bool{true, false} {
			r.nodes[3].Install = install
			began := time.Now()
			if plan := r.compare(); len(plan.Nodes) != 3 || len(plan.Blocked()) > 0 || time.Since(began) > 2*time.Second {
				t.Errorf("install %t: %d nodes after %v, blocked by %v", install, len(plan.Nodes), time.Since(began), plan.Blocked())
			}
		}
		r.add("w-1", r.nodes[3].IP, rollout.Worker, "v1.13.4")
		if plan := r.compare(); len(plan.Nodes) != 4 {
			t.Errorf("a node that has joined again is not among %v", plan.Nodes)
		}
	})
}

func TestI2AComparisonRecordsWhatIsInstalledOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newWorld(t, 3, 1, "v1.13.4").inRack()
		r.boxes["w-1"].away = true
		r.compare()
		if got := r.installed(); !slices.Equal(got, []string{"cp-1", "cp-2", "cp-3"}) {
			t.Errorf("%q are recorded", got)
		}
		file := filepath.Join(r.dir, "state.db")
		before, errBefore := os.ReadFile(file)
		r.compare()
		if after, err := os.ReadFile(file); err != nil || errBefore != nil || !bytes.Equal(before, after) {
			t.Errorf("the state was written although nothing is new: %v, %v", errBefore, err)
		}

		r.boxes["w-1"].away = false
		r.check(r.state.Close())
		readOnly, err := store.OpenReadOnly(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, r.state = range []*store.Store{store.None(), readOnly} {
			if plan := r.compare(); len(plan.Differing()) != 4 {
				t.Errorf("with a state that cannot be written, %q differ", plan.Differing())
			}
		}
	})
}
