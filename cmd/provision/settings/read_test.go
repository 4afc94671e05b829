package settings_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

// A program may be started from anywhere: what lies beside its configuration is found.
func TestRelativePathsAreSeenFromTheConfigurationWhereTheyAreNotThereOtherwise(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"nodes", "read.go"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	writeFile(t, filepath.Join(dir, "key.pub"), "x")
	file := filepath.Join(dir, "provision.yaml")
	writeFile(t, file, "inventory: nodes\nstate: new\nipxeDir: read.go\nassets: {cache: "+dir+"}\nserve: {git: {url: 'https://git.example/fleet', verifyKeys: [key.pub]}}\n")
	c, err := settings.Load(file, settings.Overrides{})
	if err != nil {
		t.Fatal(err)
	}
	got := []string{c.Inventory, c.State, c.IPXEDir, c.Assets.Cache, c.Serve.Git.VerifyKeys[0]}
	// read.go is in the current folder, too, and a new folder is made in the current one.
	want := []string{filepath.Join(dir, "nodes"), "new", "read.go", dir, filepath.Join(dir, "key.pub")}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("paths (-want +got):\n%s", diff)
	}
}

func TestAPlaceholderWithoutQuotesIsToldToBeQuoted(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "provision.yaml")
	writeFile(t, file, "powerDrivers:\n- on: [snmpset, -v1, {pdu}]\n")
	_, err := settings.Load(file, settings.Overrides{})
	const want = ":2:22: powerDrivers[0].on[2] is a mapping: expected text; if the braces are part of the text, quote it"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

func writeFile(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
