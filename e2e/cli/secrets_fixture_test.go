package cli_test

import (
	"os"
	"path/filepath"
	"testing"

	talosconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// writeClusterFiles writes the configs and secrets of a new cluster into a folder. The cluster has its own ID, CAs
// and tokens. It only shares the RSA key for service accounts, which takes seconds to generate.
func writeClusterFiles(t *testing.T, cluster machineconfig.Cluster, dir string) error {
	t.Helper()
	bundle, err := generateBundle(cluster.TalosVersion)
	if err != nil {
		return err
	}
	cluster.Secrets = filepath.Join(t.TempDir(), machineconfig.SecretsFile)
	if err := os.WriteFile(cluster.Secrets, bundle, 0o600); err != nil {
		return err
	}
	files, err := cluster.Generate()
	if err != nil {
		return err
	}
	if err := files.Write(dir); err != nil {
		return err
	}
	return os.Rename(cluster.Secrets, filepath.Join(dir, machineconfig.SecretsFile))
}

func generateBundle(talosVersion string) ([]byte, error) {
	text, err := clusterSecrets()
	if err != nil {
		return nil, err
	}
	var shared secrets.Bundle
	if err := yaml.Unmarshal([]byte(text), &shared); err != nil {
		return nil, err
	}
	contract, err := talosconfig.ParseContractFromVersion(talosVersion)
	if err != nil {
		return nil, err
	}
	bundle, err := secrets.NewBundle(secrets.NewClock(), contract, secrets.WithECDSAServiceAccountKey())
	if err != nil {
		return nil, err
	}
	bundle.Certs.K8sServiceAccount = shared.Certs.K8sServiceAccount
	return yaml.Marshal(bundle)
}
