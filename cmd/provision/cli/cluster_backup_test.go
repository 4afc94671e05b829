package cli

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestI9APrivateAgeKeyInTheWrongPlaceIsNotQuoted(t *testing.T) {
	t.Parallel()
	key, config := clitest.NewBackupKey(t), filepath.Join(t.TempDir(), "provision.yaml")
	for _, wrong := range []struct{ recipients, identity, says string }{
		{key.String(), key.File, "backup.recipients"},
		{"[" + key.String() + "]", key.File, "backup.recipients[0]"},
		{"[" + key.Recipient().String() + "]", key.String(), "--identity"},
	} {
		writeFile(t, config, "backup: {recipients: "+wrong.recipients+"}\n")
		r := provision(t, "cluster", "backup", "verify", "prod", "--identity", wrong.identity, "--config", config)
		if r.says(t, exitUsage, wrong.says); strings.Contains(r.out+r.err, key.String()) {
			t.Errorf("the error has the key: %s", r.err)
		}
	}
}

func TestI9TheKeysOfSopsAreNotSentToAnotherHostUnasked(t *testing.T) {
	key, config := clitest.NewBackupKey(t), filepath.Join(t.TempDir(), "provision.yaml")
	t.Setenv("SOPS_AGE_KEY_FILE", key.File)
	writeFile(t, config, "{}\n")
	for _, c := range []struct {
		server, identity string
		sent             bool
	}{{"", "", true}, {"https://provision.example", "", false}, {"https://provision.example", key.File, true}} {
		a := &app{errOut: io.Discard}
		a.flags.config, a.flags.server = config, c.server
		if keys, err := a.readIdentities(t.Context(), c.identity); err != nil || strings.Contains(keys.Shared(), key.String()) != c.sent {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
