package clustercmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"strings"

	agelib "filippo.io/age"
	"filippo.io/age/plugin"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// addIdentity adds --identity to a command that decrypts a snapshot.
func addIdentity(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "identity", "", "`file` with age keys, plugin identities or an SSH key, as for age -d -i; - is standard input "+
		"(default: the keys that sops uses, unless --server, client.server or PROVISION_SERVER is set)")
}

// readIdentities returns the identities of the file that --identity names, or else those that sops would use. There may be none,
// because a plain snapshot needs none. They must reach no log and no state (I9).
func readIdentities(ctx context.Context, a *session.App, file string) (*agekeys.Unlocker, error) {
	if strings.Contains(file, "AGE-SECRET-KEY-") || strings.Contains(file, "AGE-PLUGIN-") || strings.Contains(file, "PRIVATE KEY-") { // an error would quote it
		return nil, session.UsageError("--identity takes a file name, not the key itself")
	}
	keys := newUnlocker(ctx, a)
	if file != "" {
		content, err := readKeyFile(a, file)
		if err != nil {
			return nil, session.UsageError("read the age key: %v; name its file with --identity FILE", err)
		}
		if err := keys.Add(file, content); err != nil { // the snapshot may need no key
			session.Say(a.ErrOut, "warning: %v\n", err)
		}
		return keys, nil
	}
	// The keys of sops may open much more than this snapshot, so they do not leave the host unasked.
	if config, err := a.LoadConfig(); err != nil || config.Client.Server != "" {
		return keys, err
	}
	for _, source := range sops.KeySources() {
		if err := addKeySource(ctx, a, keys, source); err != nil && (!source.Optional || !errors.Is(err, fs.ErrNotExist)) { // like sops, go on with the others
			session.Say(a.ErrOut, "warning: read an age key of sops: %v\n", err)
		}
	}
	return keys, nil
}

func addKeySource(ctx context.Context, a *session.App, keys *agekeys.Unlocker, source sops.KeySource) (err error) {
	var content []byte
	if source.Read != nil {
		content, err = source.Read(ctx)
	} else {
		content, err = readKeyFile(a, source.Name)
	}
	if err != nil {
		return err
	}
	return keys.Add(source.Name, content)
}

// readKeyFile returns the text of an identity file, or the bytes of one with a passphrase.
func readKeyFile(a *session.App, file string) (stored []byte, err error) {
	if file == "-" {
		stored, err = input.Credential.ReadFrom("standard input", a.In)
	} else {
		a.WarnOfMode(file)
		stored, err = input.Credential.ReadBytes(file)
	}
	if err != nil || bytes.HasPrefix(stored, []byte(agekeys.Magic)) {
		return stored, err
	}
	text, _ := input.Credential.Decode(file, stored) // the snapshot may need no key, and Unlocker.Add takes armor
	return text.Data, nil
}

func newUnlocker(ctx context.Context, a *session.App) *agekeys.Unlocker {
	report := func(format string, values ...any) { session.Say(a.ErrOut, format+"\n", values...) }
	keys := &agekeys.Unlocker{Plugins: plugin.NewTerminalUI(report, report)}
	if a.Terminal {
		keys.Ask = func(prompt string) (string, error) { return a.Ask(ctx, prompt, true, "", bufio.NewReader(a.In)) }
	}
	return keys
}

// maxUnlocks is more than the layers that a snapshot can have.
const maxUnlocks = 10

// unlocking repeats a request for as long as it returns age headers that an identity of this command unwraps.
func unlocking(ctx context.Context, a *session.App, keys *agekeys.Unlocker, request func(api.Identities) (locked []api.AgeHeader)) {
	warned := map[string]bool{}
	for round, again := 0, true; again && round < maxUnlocks; round++ {
		again = false
		for _, locked := range request(api.Identities(keys.Shared())) {
			header := make(agekeys.Header, 0, len(locked.Stanzas))
			for _, stanza := range locked.Stanzas {
				body, _ := hex.DecodeString(stanza.Body) // no identity unwraps an invalid one
				header = append(header, &agelib.Stanza{Type: stanza.Type, Args: stanza.Args, Body: body})
			}
			found, err := keys.Unlock(header)
			if ctx.Err() != nil {
				return
			}
			if again = again || found; err != nil && !warned[err.Error()] {
				warned[err.Error()] = true
				session.Say(a.ErrOut, "warning: %v\n", err)
			}
		}
	}
}
