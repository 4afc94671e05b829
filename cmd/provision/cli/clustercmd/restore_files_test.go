package clustercmd

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestTheDefaultKeysAreAllThatSopsTries(t *testing.T) {
	home, config := t.TempDir(), filepath.Join(t.TempDir(), "provision.yaml")
	named, printed, inline, own := clitest.NewBackupKey(t), clitest.NewBackupKey(t), clitest.NewBackupKey(t), clitest.NewBackupKey(t)
	clitest.WriteFile(t, config, "{}\n")
	if err := os.MkdirAll(filepath.Join(home, "sops/age"), 0o700); err != nil || os.Rename(own.File, filepath.Join(home, "sops/age/keys.txt")) != nil {
		t.Fatal("cannot write the default key file", err)
	}
	for name, value := range map[string]string{
		"HOME": home, "XDG_CONFIG_HOME": home, "SOPS_AGE_KEY_FILE": named.File, "SOPS_AGE_KEY_CMD": "cat " + printed.File, "SOPS_AGE_KEY": inline.String(),
	} {
		t.Setenv(name, value)
	}
	a := &session.App{ErrOut: io.Discard}
	a.Flags.Config = config
	keys, err := readIdentities(t.Context(), a, "")
	if err != nil {
		t.Fatal(err)
	}
	for source, key := range map[string]string{"the named file": named.String(), "the command": printed.String(), "the variable": inline.String(), "the default file": own.String()} {
		if !strings.Contains(keys.Shared(), key) {
			t.Errorf("the key of %s is missing", source)
		}
	}
}
