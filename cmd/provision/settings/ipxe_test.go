package settings_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

func TestFetchedIPXEIsFoundWithoutAnEdit(t *testing.T) {
	t.Parallel()
	for content, folder := range map[string]string{"": "ipxe", "ipxeDir: binaries": "binaries"} {
		dir := t.TempDir()
		file, want := filepath.Join(dir, "provision.yaml"), filepath.Join(dir, folder)
		writeFile(t, file, content)
		c, err := settings.Load(file, settings.Overrides{})
		if err != nil || c.IPXETarget(file) != want {
			t.Fatalf("%q: the target is %s, %v; want %s", content, c.IPXETarget(file), err, want)
		}
		if err := os.Mkdir(want, 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(want, "undionly.kpxe"), "")
		if c, err = settings.Load(file, settings.Overrides{}); err != nil || c.IPXEDir != want {
			t.Errorf("%q: ipxeDir is %s, %v; want %s", content, c.IPXEDir, err, want)
		}
	}
}
