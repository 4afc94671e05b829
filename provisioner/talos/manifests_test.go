package talos_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI14AManifestThatANodeCouldNotLoadIsNamed(t *testing.T) {
	t.Parallel()

	for version, host := range map[string]string{"v1.14.1": "127.77.3.43", "v1.15.0": "127.77.3.143"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			wantMissingManifestsNamed(t, host, version)
		})
	}
}

func wantMissingManifestsNamed(t *testing.T, host, version string) {
	t.Helper()
	const documents = `
---
{apiVersion: v1alpha1, kind: KubeExternalManifestConfig, name: cni, url: "https://example.test/moved.yaml"}
---
{apiVersion: v1alpha1, kind: KubeExternalManifestConfig, name: csi, url: "https://example.test/csi.yaml"}
`
	made, cfg := newCluster(t), config(version)
	cfg.Address, cfg.FromDisk, cfg.Clusters, cfg.ReadyTime = host, true, new(talosnode.Clusters), time.Millisecond
	cfg.Manifests = map[string]string{"https://example.test/csi.yaml": "apiVersion: storage.k8s.io/v1\nkind: CSIDriver\nmetadata: {name: csi}\n"}
	base := slices.Clip(made.config(t, machinetype.TypeControlPlane))
	cfg.Disk = talosnode.NewDisk(talosnode.DiskState{
		Device: "/dev/vda", Version: version, Schematic: schematic, EtcdMember: 1,
		MachineConfig: append(base, documents...),
	}, nil)
	startNode(t, talosnode.Start, cfg)
	admin := made.admin(t)
	inspectUntilReady(t, admin, host, "")
	objects, err := admin.Manifests(t.Context(), host)
	if missing, ok := errors.AsType[*talos.MissingManifestsError](err); !ok || !slices.Equal(missing.Names, []string{"cni"}) {
		t.Errorf("the error is %v", err)
	}
	if !slices.ContainsFunc(objects, func(o map[string]any) bool { return o["kind"] == "CSIDriver" }) {
		t.Errorf("the downloaded manifest is not among %v", objects)
	}
	// Talos keeps the objects of the old URL under the same name.
	swapped := strings.NewReplacer("moved.yaml", "csi.yaml", "csi.yaml", "typo.yaml?token=secret").Replace(documents)
	admin.Confirm = func(identity.Facts) error { return nil }
	if err := admin.Reconfigure(t.Context(), host, append(base, swapped...), talos.ApplyNow, 0); err != nil {
		t.Fatal(err)
	}
	_, err = admin.Manifests(t.Context(), host)
	if missing, ok := errors.AsType[*talos.MissingManifestsError](err); !ok || !slices.Equal(missing.Names, []string{"csi"}) {
		t.Errorf("after a change of the URLs, the error is %v", err)
	}
}

func TestI9AMissingManifestIsNamedWithoutItsToken(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"https://mei:secret@example.test/cni.yaml?token=secret": "https://example.test/cni.yaml",
		"https://example.test/raw/secret/cni.yaml":              "https://example.test/…/cni.yaml",
		"mei:secret@example.test":                               "one with an invalid URL",
	} {
		if got := talos.ManifestName(url); got != want {
			t.Errorf("%s is named %q, want %q", url, got, want)
		}
	}
}
