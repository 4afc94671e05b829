package clustercmd

import (
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAContextThatAnotherClusterStillNeedsIsNotRenewedInPlace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files, err := machineconfig.Cluster{Name: "prod", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.4"}.Generate()
	if err == nil {
		err = errors.Join(files.Write(dir), os.MkdirAll(filepath.Join(dir, "nodes", "prod"), 0o700), os.MkdirAll(filepath.Join(dir, "nodes", "lab"), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, "nodes", "prod", "n1.yaml"), "talosconfig: ../../talosconfig\n")
	clitest.WriteFile(t, filepath.Join(dir, "nodes", "lab", "n2.yaml"), "talosconfig: ../../talosconfig\nmachineConfig: ../../worker.yaml\n")
	s := &session.Session{App: &session.App{ErrOut: io.Discard}}
	s.Config.Inventory = filepath.Join(dir, "nodes")
	if s.Tree, _, err = inventory.Load(s.Config.Inventory); err != nil {
		t.Fatal(err)
	}
	old, err := rotation.Parse([]byte(clitest.ReadFile(t, filepath.Join(dir, "secrets.yaml"))))
	if err != nil {
		t.Fatal(err)
	}
	b, err := old.Begin([]string{rotation.TalosCA}, time.Now())
	for err == nil && b.Rotation != nil {
		b = b.Next(time.Now())
	}
	if err = errors.Join(err, renewTalosconfig(t.Context(), s, "prod", b)); err != nil {
		t.Fatal(err)
	}
	for _, bundle := range []*rotation.Bundle{old, b} {
		ca := base64.StdEncoding.EncodeToString(bundle.Certs.OS.Crt)
		if access, err := talos.LoadAccess(filepath.Join(dir, "talosconfig"), ca); err != nil || access.Authority != ca {
			t.Errorf("after %d rotations, the talosconfig has no context: %v", len(bundle.Retired), err)
		}
	}
}
