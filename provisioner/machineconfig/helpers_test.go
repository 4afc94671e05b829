package machineconfig_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// secretsFile returns a file with these secrets.
func secretsFile(t *testing.T) string {
	t.Helper()
	text, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "secrets.yaml")
	configtest.Write(t, file, text)
	return file
}

// generated returns the files of a cluster by name.
func generated(t *testing.T, c machineconfig.Cluster) map[string]string {
	t.Helper()
	if c.Name == "" {
		c.Name = "k8s-prod"
	}
	if c.Endpoint == "" {
		c.Endpoint = "https://10.20.0.10:6443"
	}
	if c.InstallDisk == "" {
		c.InstallDisk = "/dev/sda"
	}
	if c.Secrets == "" {
		c.Secrets = secretsFile(t)
	}
	files, err := c.Generate()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "out")
	if err := files.Write(dir); err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for _, name := range files.Names() {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		texts[name] = string(text)
	}
	return texts
}
