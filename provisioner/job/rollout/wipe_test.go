package rollout_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

type wipes = map[string][]talos.WipeMethod

const (
	fast   = talos.WipeFast
	zeroes = talos.WipeZeroes
)

// withShelf runs a test on a cluster in which a node has data disks, and then asks the oracle.
func withShelf(t *testing.T, node string, want wipes, test func(t *testing.T, r *rack, o rollout.Options)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		s := w.inRack().shelve(node)
		test(t, w.inRack(), w.options("v1.13.9"))
		if diff := cmp.Diff(want, s.wiped); diff != "" || len(w.unsound) > 0 {
			t.Errorf("the oracle says %q; wipes (-want +got):\n%s", w.unsound, diff)
		}
	})
}

func refusedFor(plan api.WipePlan) (codes []string) {
	for _, o := range plan.Refusals {
		codes = append(codes, o.Code)
	}
	return codes
}

func TestAWipeRebootsOnlyForADiskThatTalosCannotRelease(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		request api.WipeRequest
		want    wipes
		boots   int
	}{
		"free":         {api.WipeRequest{Disks: []string{"OLD"}, Reboot: true}, wipes{"OLD": {fast}}, 0},
		"busy":         {api.WipeRequest{Disks: []string{"LVM"}, Reboot: true}, wipes{"LVM": {fast, fast}}, 1},
		"busy, zeroes": {api.WipeRequest{Disks: []string{"LVM", "OSD"}, Method: "zeroes", Reboot: true}, wipes{"LVM": {fast, zeroes}, "OSD": {zeroes}}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withShelf(t, "cp-1", c.want, func(t *testing.T, r *rack, o rollout.Options) {
				if err := r.live(func(ctx context.Context) error { return r.wipe(ctx, o, c.request) }); err != nil {
					t.Fatal(err)
				}
				if got := r.boxes["cp-1"].boot; got != c.boots || r.cordons() > 0 {
					t.Errorf("%d boots and %d cordons, want %d boots", got, r.cordons(), c.boots)
				}
			})
		})
	}
}

func TestI13AWipeDoesNotRebootAControlPlaneThatEtcdNeeds(t *testing.T) {
	t.Parallel()
	withShelf(t, "cp-1", wipes{}, func(t *testing.T, r *rack, o rollout.Options) {
		r.boxes["cp-3"].away = true
		_, plan, err := r.planWipe(t.Context(), o, api.WipeRequest{Disks: []string{"LVM"}, Reboot: true})
		if err != nil || len(plan.Refusals) == 0 || plan.Digest != "" || plan.Command != "" {
			t.Errorf("plan %+v: %v", plan, err)
		}
	})
}

func TestARefusedWipeNamesTheOneCommandThatLiftsAllRefusals(t *testing.T) {
	t.Parallel()
	withShelf(t, "w-1", wipes{}, func(t *testing.T, r *rack, o rollout.Options) {
		_, plan, err := r.planWipe(t.Context(), o, api.WipeRequest{Disks: []string{"/dev/sdc", "OSD"}})
		const want = "provision wipe w-1 --cluster prod --disk LVM,OSD --method zeroes --reboot"
		if err != nil || plan.Command != want || !slices.Equal(refusedFor(plan), []string{"disk-busy", "ceph-labels"}) {
			t.Errorf("plan %+v: %v", plan, err)
		}
		if _, plan, err = r.planWipe(t.Context(), o, api.WipeRequest{Disks: []string{"SYSTEM", "OSD"}}); err != nil || plan.Command != "" {
			t.Errorf("for the system disk, it offers %q: %v", plan.Command, err)
		}
	})
}

func TestI14AWipeIdentifiesItsDisksAgainAfterThePlan(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*shelf)
		want   wipes
	}{
		"paths are swapped": {func(s *shelf) {
			old, keep := &s.disk("OLD").Disk, &s.disk("KEEP").Disk
			old.DevPath, keep.DevPath = keep.DevPath, old.DevPath
		}, wipes{"OLD": {fast}}},
		"it is replaced":     {func(s *shelf) { s.disk("OLD").Disk.Serial = "NEW" }, wipes{}},
		"a pod opens it":     {func(s *shelf) { s.disk("OLD").Processes = []string{"ceph-osd (PID 7)"} }, wipes{}},
		"it is formatted":    {func(s *shelf) { *s.disk("OLD") = dataDisk("/dev/sdb", "OLD", "btrfs") }, wipes{}},
		"the config uses it": {func(s *shelf) { s.disk("OLD").Volumes = []string{"u-data"} }, wipes{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withShelf(t, "w-1", c.want, func(t *testing.T, r *rack, o rollout.Options) {
				wipe, _, err := r.planWipe(t.Context(), o, api.WipeRequest{Disks: []string{"/dev/sdb"}})
				if err != nil {
					t.Fatal(err)
				}
				r.shelf.named = []string{"OLD"}
				c.change(r.shelf)
				if err := r.live(wipe.Run); errors.As(err, new(live.Refused)) != (len(c.want) == 0) || errors.Is(err, rollout.ErrFailed) {
					t.Errorf("the wipe ended with %v", err)
				}
			})
		})
	}
}

func TestTheDigestOfAWipeChangesWithWhatItDestroys(t *testing.T) {
	t.Parallel()
	withShelf(t, "w-1", wipes{}, func(t *testing.T, r *rack, o rollout.Options) {
		digest := func(method string) string {
			_, plan, err := r.planWipe(t.Context(), o, api.WipeRequest{Disks: []string{"/dev/sdb"}, Method: method})
			if err != nil || plan.Digest == "" {
				t.Fatalf("plan %+v: %v", plan, err)
			}
			return plan.Digest
		}
		first, again, other := digest("fast"), digest(""), digest("zeroes")
		*r.shelf.disk("OLD") = dataDisk("/dev/sdb", "OLD", "btrfs")
		if formatted := digest("fast"); first != again || first == other || first == formatted {
			t.Errorf("%s, again %s, with zeroes %s, after a format %s", first, again, other, formatted)
		}
	})
}

func TestARemovalWipesEachDataDiskWhereTalosCan(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method        string
		toMaintenance bool
		without       string
		want          wipes
	}{
		"fast":                   {"fast", false, "OSD", wipes{"OLD": {fast}, "KEEP": {fast}, "LVM": {fast}}},
		"fast leaves Ceph":       {"fast", false, "LVM", wipes{}},
		"zeroes":                 {"zeroes", false, "LVM", wipes{"OLD": {zeroes}, "KEEP": {zeroes}, "OSD": {zeroes}}},
		"zeroes of a busy disk":  {"zeroes", false, "OLD", wipes{}},
		"zeroes, to maintenance": {"zeroes", true, "OLD", wipes{"LVM": {fast, zeroes}, "KEEP": {fast, zeroes}, "OSD": {fast, zeroes}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withShelf(t, "w-1", c.want, func(t *testing.T, r *rack, o rollout.Options) {
				r.shelf.disks = slices.DeleteFunc(r.shelf.disks, func(u talos.DiskUsage) bool { return u.Disk.Serial == c.without })
				r.shelf.named, r.toMaintenance, r.wipeDataDisks = []string{"OLD", "LVM", "OSD", "KEEP"}, c.toMaintenance, c.method
				err := r.live(func(ctx context.Context) error { return r.remove(ctx, o, "w-1") })
				refused := len(c.want) == 0
				if _, stays := r.boxes["w-1"]; errors.As(err, new(live.Refused)) != refused || (err == nil) == refused || stays != refused || r.cordons() > 0 {
					t.Errorf("the removal ended with %v; the node stays: %t; %d cordons", err, stays, r.cordons())
				}
			})
		})
	}
}
