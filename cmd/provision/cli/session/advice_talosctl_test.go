package session

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

func TestI24AdviceToUseTalosctlNamesTheTalosconfigUnlessOneIsSetUp(t *testing.T) {
	site := t.TempDir()
	t.Setenv("HOME", site)
	files := fstest.MapFS{"nodes/prod/n1.yaml": {Data: []byte("boardSerial: board-1\n")}, "configs/prod/talosconfig": {}}
	if err := os.CopyFS(site, files); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		printed, variable string
		isNamed           bool
	}{
		{"check `talosctl etcd status`", "", true},
		{"check `talosctl etcd status`", "own.yaml", false},
		{"prod is Ready", "", false},
	} {
		t.Setenv("TALOSCONFIG", tc.variable)
		var said strings.Builder
		a := &App{ErrOut: &said, placedOut: placingWriter{to: io.Discard}, Rule: RuleOf("status")}
		a.Loaded.Store(&settings.File{Inventory: filepath.Join(site, "nodes")})
		Say(&a.placedOut, "%s\n", tc.printed)
		a.adviseTalosconfig()
		if strings.Contains(said.String(), "configs/prod/talosconfig") != tc.isNamed {
			t.Errorf("%+v: %q", tc, &said)
		}
	}
}
