package cli_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The daemon does not call cluster.Restore.Run, which is released.
func TestAProgramWithoutADaemonRestoresOnlyWhatItHasPlanned(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	s.loseData("node-01")
	config := configOf(t, s.ConfigFile())
	state, err := store.Open(config.StateLocation())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = state.Close() }() // the test has read what it needs
	options := host.Options{
		Store: state, BMCs: new(bmc.Pool), Log: slog.New(slog.DiscardHandler),
		Upgrades: host.Upgrades{Config: config.Upgrade, Holder: "ada", Backup: config.Backups()},
		Password: func(_ context.Context, b inventory.BMC) (string, error) {
			return strings.TrimSpace(textOf(t, b.PasswordFile)), nil
		},
	}
	tree, _, errTree := inventory.Load(config.Inventory)
	key, errKey := os.ReadFile(s.key)
	if err := errors.Join(errTree, errKey); err != nil {
		t.Fatal(err)
	}
	restoreWith := func(digest string) *cluster.Restore {
		request := api.RestoreRequest{Cluster: "prod", Identities: api.Identities(key), Digest: digest}
		restore, err := host.New(options).Restore(t.Context(), request, "ada", source.Generation{Folder: config.Inventory, Tree: tree}, func(store.Event) {})
		if err != nil {
			t.Fatal(err)
		}
		return restore
	}
	plan, err := restoreWith("").Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	errBusy := errors.New("other work cannot be ended")
	busy := func(context.Context, api.RestorePlan) error { return errBusy }
	if err := restoreWith("another").Run(t.Context(), busy); !errors.As(err, new(live.Refused)) {
		t.Errorf("another digest: %v", err)
	}
	if err := restoreWith(plan.Digest).Run(t.Context(), busy); !errors.Is(err, errBusy) || s.report().Recoveries != 0 {
		t.Errorf("beside other work: %v, %+v", err, s.report())
	}
	if err := restoreWith(plan.Digest).Run(t.Context(), func(context.Context, api.RestorePlan) error { return nil }); err != nil {
		t.Fatal(err)
	}
	s.isRestored("backed up", 1, "node-01")
}
