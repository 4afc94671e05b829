package main

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/internal/sops"
)

// addIdentity adds --identity to a command that decrypts a snapshot.
func addIdentity(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "identity", "", "age key `file` that decrypts the snapshot (default: the key that sops uses, unless --server, client.server or PROVISION_SERVER is set)")
}

// readIdentities returns the text of the key file that --identity names, or else the keys that sops would use. There may
// be none, because a plain snapshot needs none. The text must reach no log and no state (I9).
func (a *app) readIdentities(file string) (string, error) {
	if strings.Contains(file, "AGE-SECRET-KEY-") { // the error of ReadFile would quote it
		return "", usageError("--identity takes a file name, not the key itself")
	}
	named := file != ""
	keys := ""
	if !named {
		// The keys of sops may open much more than this snapshot, so they do not leave the host unasked.
		if config, err := a.loadConfig(); err != nil || config.Client.Server != "" {
			return "", err
		}
		keys = os.Getenv("SOPS_AGE_KEY") + "\n"
		file, _ = sops.KeyFile() // without a home folder, there is no such file
	}
	text, err := os.ReadFile(file) //nolint:gosec // the user names it
	if err != nil && (named || !errors.Is(err, fs.ErrNotExist)) {
		return "", usageError("read the age key: %v; name its file with --identity FILE", err)
	}
	a.warnOfMode(file)
	return keys + string(text), nil
}
