package bundlefile_test

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// checkout has the cluster prod, whose bundle is in the folder configs, and further files.
func checkout(t *testing.T, more map[string]string) (bundle string, open func() (*bundlefile.File, error)) {
	t.Helper()
	dir, fresh := t.TempDir(), rotation.Bundle{Bundle: *must(secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey()))}
	files := map[string]string{
		"configs/secrets.yaml": string(must(fresh.Marshal())), "nodes/prod/a.yaml": "secretsBundle: ../../configs/secrets.yaml\n",
		"nodes/_defaults.yaml": "clusterEndpoint: https://10.0.0.1:6443\nversionContract: v1.14\ntalosVersion: v1.14.1\nlabels: {role: controlplane}\n",
	}
	maps.Copy(files, more)
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	tree, _, err := inventory.Load(filepath.Join(dir, "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "configs/secrets.yaml"), func() (*bundlefile.File, error) {
		return bundlefile.Open(filepath.Join(dir, "nodes"), tree.Nodes, "prod")
	}
}

func begun(f *bundlefile.File) *rotation.Bundle {
	return must(f.Bundle.Begin([]string{rotation.TrustdToken}, time.Now()))
}

func TestI9AStageIsStoredEncryptedAsTheBundleWas(t *testing.T) {
	path, open := checkout(t, nil)
	needs.Sops(t).Encrypt(t, path)
	file := must(open())
	next := begun(file)
	if err := file.Write(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	stored := must(os.ReadFile(path))
	if bytes.Contains(stored, []byte(next.TrustdInfo.Token)) || bytes.Contains(stored, []byte(next.Rotation.Other[rotation.TrustdToken].Key)) {
		t.Error("a token is readable")
	}
	if read := must(open()).Bundle; read.Rotation.Stage() != next.Rotation.Stage() || read.TrustdInfo.Token != next.TrustdInfo.Token {
		t.Errorf("the file has the stage %q, want %q", read.Rotation.Stage(), next.Rotation.Stage())
	}
	if left := must(os.ReadDir(filepath.Dir(path))); len(left) != 1 || must(os.Stat(path)).Mode().Perm() != 0o600 {
		t.Errorf("the folder has %v, or the mode has changed", left)
	}
}

func TestTheSecretsOfAnotherRotationAreNeverOverwritten(t *testing.T) {
	t.Parallel()
	_, open := checkout(t, nil)
	first, second := must(open()), must(open())
	kept := begun(first)
	if errFirst, errSecond := first.Write(t.Context(), kept), second.Write(t.Context(), begun(second)); errFirst != nil || errSecond == nil {
		t.Errorf("the writes ended with %v and %v", errFirst, errSecond)
	}
	if must(open()).Bundle.TrustdInfo.Token != kept.TrustdInfo.Token {
		t.Error("the first token is lost")
	}
}

func TestABundleIsRefusedUnlessItIsTheOneFileOfOneCluster(t *testing.T) {
	t.Parallel()
	for name, files := range map[string]map[string]string{
		"shared":       {"nodes/test/b.yaml": "secretsBundle: ../../configs/secrets.yaml\n"},
		"two":          {"nodes/prod/b.yaml": "secretsBundle: ../../other.yaml\n", "other.yaml": "{}"},
		"whole config": {"nodes/prod/b.yaml": "machineConfig: ../../b.yaml\n"},
		"none":         {"nodes/prod/a.yaml": "ip: 10.0.0.2\n"},
	} {
		if _, open := checkout(t, files); func() error { _, err := open(); return err }() == nil {
			t.Errorf("%s: it was opened", name)
		}
	}
}
