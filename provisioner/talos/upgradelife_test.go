package talos_test

import (
	"context"
	"errors"
	"testing"
	"time"

	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

// factoryImage returns the installer of a version, with the schematic of the tests.
func factoryImage(version string) string {
	return "factory.talos.dev/metal-installer/" + schematic + ":" + version
}

// upgradeTo asks for an upgrade to a version by one of the calls.
func upgradeTo(version string, api talos.UpgradeAPI) talos.UpgradeRequest {
	return talos.UpgradeRequest{Image: factoryImage(version), API: api, Timeout: time.Minute}
}

// installed starts a cluster of one control plane from its disk, and waits until it is ready.
func installed(t *testing.T, host, version string, faults talosnode.Faults) (talos.Admin, talos.Running) {
	t.Helper()
	made := newCluster(t)
	cfg := config(version)
	cfg.Address, cfg.FromDisk, cfg.Clusters, cfg.Faults = host, true, new(talosnode.Clusters), faults
	cfg.ReadyTime = time.Millisecond
	cfg.Disk = talosnode.NewDisk(talosnode.DiskState{
		Device: "/dev/vda", Version: version, Schematic: schematic, EtcdMember: 1,
		MachineConfig: made.config(t, machinetype.TypeControlPlane),
	}, nil)
	startNode(t, talosnode.Start, cfg)
	admin := made.admin(t)
	return admin, inspectUntilReady(t, admin, host, "")
}

// inspectUntilReady waits until the node is ready after another boot.
func inspectUntilReady(t *testing.T, admin talos.Admin, host, before string) talos.Running {
	t.Helper()
	return inspectUntil(t, admin, host, func(r talos.Running) bool { return r.Ready && r.BootID != "" && r.BootID != before })
}

// home-operations/tuppr#213: the node itself reports the result of an upgrade.
func TestANodeIsUpgradedByBothCalls(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.21"
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	admin, before := installed(t, host, "v1.12.11", talosnode.Faults{})

	if err := admin.Upgrade(ctx, host, upgradeTo("v1.13.9", talos.Legacy)); err != nil {
		t.Fatal(err)
	}
	at113 := inspectUntilReady(t, admin, host, before.BootID)
	if at113.Version != "v1.13.9" || at113.Schematic != schematic {
		t.Fatalf("after the older call it runs %s of %s", at113.Version, at113.Schematic)
	}

	if err := admin.Pull(ctx, host, factoryImage("v1.14.1"), nil); err != nil {
		t.Fatal(err)
	}
	if err := admin.Upgrade(ctx, host, upgradeTo("v1.14.1", talos.Lifecycle)); err != nil {
		t.Fatal(err)
	}
	// home-operations/tuppr#575: the new version is written, but the node is not rebooted.
	if r := admin.Inspect(ctx, host); r.BootID != at113.BootID || r.Version != "v1.13.9" {
		t.Fatalf("after the newer call it runs %s of boot %s, want no reboot", r.Version, r.BootID)
	}
	if err := admin.Reboot(ctx, host, talos.RebootDefault); err != nil {
		t.Fatal(err)
	}
	at114 := inspectUntilReady(t, admin, host, at113.BootID)
	if details, err := admin.Details(ctx, host); err != nil || at114.Version != "v1.14.1" || details.BootedEntry == "" {
		t.Fatalf("after the reboot it runs %s: %+v, %v", at114.Version, details, err)
	}
}

// siderolabs/talos#9088, #10364: the node returns with its old version. The upgrade call cannot
// know this, but another boot with the old version shows it.
func TestIssue9088AFailedUpgradeShowsInTheVersion(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.22"
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	admin, before := installed(t, host, "v1.13.9", talosnode.Faults{UpgradeRollsBack: true})
	if err := admin.Upgrade(ctx, host, upgradeTo("v1.14.1", talos.Lifecycle)); err != nil {
		t.Fatal(err)
	}
	if err := admin.Reboot(ctx, host, talos.RebootDefault); err != nil {
		t.Fatal(err)
	}
	if after := inspectUntilReady(t, admin, host, before.BootID); after.Version != "v1.13.9" {
		t.Errorf("it runs %s, want what it ran before", after.Version)
	}
}

func TestFaultsOfANodeThatIsUpgraded(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		host, version string
		api           talos.UpgradeAPI
		faults        talosnode.Faults
		want          error
	}{
		"exit code":        {"127.77.3.23", "v1.13.9", talos.Lifecycle, talosnode.Faults{UpgradeExitCode: 1}, talos.ErrInstallerFailed},
		"no image":         {"127.77.3.24", "v1.13.9", talos.Lifecycle, talosnode.Faults{PullFails: true}, talos.ErrImageNotFound},
		"no image in 1.12": {"127.77.3.25", "v1.12.11", talos.Legacy, talosnode.Faults{PullFails: true}, talos.ErrImageNotFound},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			admin, before := installed(t, tt.host, tt.version, tt.faults)
			wantKind(t, admin.Upgrade(ctx, tt.host, upgradeTo("v1.14.1", tt.api)), tt.want)
			if r := admin.Inspect(ctx, tt.host); r.BootID != before.BootID || r.Version != tt.version {
				t.Errorf("it runs %s of boot %s, want nothing changed", r.Version, r.BootID)
			}
		})
	}
}

func TestTheCheckOfAnUpgradeSeesTheLastInstallationAndPreventsTheOrder(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.26"
	admin, before := installed(t, host, "v1.13.9", talosnode.Faults{})
	if err := admin.Upgrade(t.Context(), host, upgradeTo("v1.14.1", talos.Lifecycle)); err != nil {
		t.Fatal(err)
	}
	refusal := errors.New("not twice")
	for _, api := range []talos.UpgradeAPI{talos.Lifecycle, talos.Legacy, talos.Lifecycle} {
		request := upgradeTo("v1.14.1", api)
		request.Check = func(r talos.Running, d talos.Details) error {
			if r.BootID != before.BootID || !r.Ready || d.BootedEntry != "Talos-v1.13.9.efi" || d.DefaultEntry != "Talos-v1.14.1.efi" {
				t.Errorf("%s: the check sees the boot %s in stage %s, and %+v", api, r.BootID, r.Stage, d)
			}
			return refusal
		}
		if err := admin.Upgrade(t.Context(), host, request); !errors.Is(err, refusal) {
			t.Errorf("%s: %v", api, err)
		}
	}
}
