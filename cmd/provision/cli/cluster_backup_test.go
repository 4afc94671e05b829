package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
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
		clitest.WriteFile(t, config, "backup: {recipients: "+wrong.recipients+"}\n")
		r := provision(t, "cluster", "backup", "verify", "prod", "--identity", wrong.identity, "--config", config)
		if r.says(t, session.ExitUsage, wrong.says); strings.Contains(r.out+r.err, key.String()) {
			t.Errorf("the error has the key: %s", r.err)
		}
	}
}
