package upgrade_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/upgrade"
)

func TestContinuingInstallsTheOrderedSchematicOnANodeThatBootedAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.boxes["w-1"].fault = otherSchematic
		o := w.options("v1.13.9")
		if err := w.confirmed(o); !errors.Is(err, upgrade.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue = true
		if err := w.confirmed(o); err != nil || w.boxes["w-1"].schematic != schematicA {
			t.Errorf("it runs %s: %v", w.boxes["w-1"].schematic, err)
		}
	})
}

func TestContinuingARebootAcceptsTheTalosThatAnAbandonedUpgradeHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		b := w.boxes["w-1"]
		b.staged, b.stagedS = "v1.13.9", schematicA
		o := w.options("v1.13.4")
		o.Software, o.Target = upgrade.SoftwareReboot, upgrade.Version{}
		if err := w.confirmed(o); !errors.Is(err, upgrade.ErrFailed) || w.records["w-1"].Verdict != upgrade.VerdictWrongVersion {
			t.Fatal(err)
		}
		o.Continue = true
		if err := w.confirmed(o); err != nil || b.orders != 1 || w.cordons() != 0 {
			t.Errorf("it was rebooted %d times, and %d cordons are left: %v", b.orders, w.cordons(), err)
		}
	})
}
