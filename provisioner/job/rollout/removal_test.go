package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A system volume needs no --wipe-volumes, so only the approved plan protects the rest of its disk.
func TestI18ARemovalWipesNoDiskThatItsPlanDidNotName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		r := w.inRack()
		remove := func() error {
			return w.live(func(ctx context.Context) error { return r.remove(ctx, w.options("v1.13.9"), "w-1") })
		}
		w.onRecord = func(record rollout.Record) {
			if record.State == lifecycle.Drained {
				r.volumes = []talos.Volume{{Name: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/sdb", Device: "/dev/sdb1"}}
			}
		}
		err := remove()
		if refusal, is := errors.AsType[*approval.Refusal](err); !is || refusal.Code != approval.CodeUnapproved || w.boxes["w-1"] == nil {
			t.Fatalf("the removal ended with %v, and w-1 is wiped: %t", err, w.boxes["w-1"] == nil)
		}
		if err := remove(); err != nil || w.boxes["w-1"] != nil {
			t.Errorf("the next plan names the disk, but its removal ended with %v", err)
		}
		w.sound()
	})
}

// The daemon compares the digest at admission, but the node may be reinstalled before the removal has its locks.
func TestI15ARemovalComparesItsDigestAgainUnderTheLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		r := w.inRack()
		err := w.live(func(ctx context.Context) error {
			request := api.RemovalRequest{Cluster: "prod", Node: "w-1", Digest: "of another installation"}
			removal, err := remove.NewRemoval(ctx, r.clusterOptions(w.options("v1.13.9")), request, "mei")
			if err != nil {
				return err
			}
			return removal.Run(ctx)
		})
		if _, refused := errors.AsType[live.Refused](err); !refused || w.boxes["w-1"] == nil || w.cordons() > 0 {
			t.Errorf("the removal ended with %v, and w-1 is wiped: %t", err, w.boxes["w-1"] == nil)
		}
	})
}
