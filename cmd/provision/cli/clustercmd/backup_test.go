package clustercmd

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestI9TheKeysOfSopsAreNotSentToAnotherHostUnasked(t *testing.T) {
	key, config := clitest.NewBackupKey(t), filepath.Join(t.TempDir(), "provision.yaml")
	t.Setenv("SOPS_AGE_KEY_FILE", key.File)
	clitest.WriteFile(t, config, "{}\n")
	for _, c := range []struct {
		server, identity string
		sent             bool
	}{{"", "", true}, {"https://provision.example", "", false}, {"https://provision.example", key.File, true}} {
		a := &session.App{ErrOut: io.Discard}
		a.Flags.Config, a.Flags.Server = config, c.server
		if keys, err := readIdentities(t.Context(), a, c.identity); err != nil || strings.Contains(keys.Shared(), key.String()) != c.sent {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
