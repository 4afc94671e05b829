package clusters_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// Backups are scheduled and pruned by this ID.
func TestI22TheIDIsTheSameInEveryStageOfARotationWithAndWithoutAState(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	n := inventory.Node{
		Cluster: "prod", Name: "a1", IP: "192.0.2.1", Labels: map[string]string{"role": "controlplane"}, InstallDisk: "/dev/sda",
		SecretsBundle: filepath.Join(folder, "secrets.yaml"), ClusterEndpoint: "https://192.0.2.9:6443",
		TalosVersion: "v1.14.0", VersionContract: "v1.14", KubernetesVersion: "1.36.3",
	}
	unrendered := n
	unrendered.KubernetesVersion, unrendered.VersionContract = "", "no contract"
	b := &rotation.Bundle{Bundle: *must[*secrets.Bundle](t)(secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey()))}
	want := record.Fingerprint(record.Fingerprint(base64.StdEncoding.EncodeToString(b.Certs.OS.Crt)), record.Fingerprint(n.ClusterEndpoint))
	state := emptySite(t).state
	check := func(next *rotation.Bundle, err error) {
		t.Helper()
		b = must[*rotation.Bundle](t)(next, err)
		if err := os.WriteFile(n.SecretsBundle, must[[]byte](t)(b.Marshal()), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, node := range []inventory.Node{unrendered, n} {
			registry := clusters.Registry{Folder: folder, Nodes: []inventory.Node{node}}
			lost := must[record.Cluster](t)(registry.Identify("prod"))
			registry.State = state
			kept := must[record.Cluster](t)(registry.NoteEtcd("prod"))
			if lost.ID != want || kept.ID != want {
				t.Fatalf("at %q after %d rotations, the IDs are %s without a state and %s with one, want %s", b.Rotation.Stage(), len(b.Retired), lost.ID, kept.ID, want)
			}
		}
	}
	check(b, nil)
	for _, revertAfter := range []int{0, 1, -1, 1, -1} {
		check(b.Begin([]string{rotation.TalosCA, rotation.TrustdToken}, time.Now()))
		for pass := 0; b.Rotation != nil; pass++ {
			if pass == revertAfter {
				check(b.Revert())
			}
			check(b.Next(time.Now()), nil)
		}
	}
	if all := must[[]record.Cluster](t)(state.Clusters()); len(all) != 1 || all[0].Identity.Secrets == "" {
		t.Errorf("the records are %+v", all)
	}
}
