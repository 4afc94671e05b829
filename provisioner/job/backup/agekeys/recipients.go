package agekeys

import (
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/talos-provision/provision/internal/input"
)

// ParseRecipients parses the native and SSH public keys of a setting. It does not pass on age's errors, because they quote a
// private key that was pasted by mistake (I9).
func ParseRecipients(name string, publicKeys []string) ([]age.Recipient, error) {
	var all []age.Recipient
	for i, key := range publicKeys {
		parsed := parseRecipientLines(key)
		if len(parsed) == 0 {
			return nil, input.KeyErrorf(fmt.Sprintf("%s[%d]", name, i), " is not an age public key: use the age1… that `age-keygen -y KEYFILE` prints, or an ssh-ed25519 or ssh-rsa public key; "+
				"recipients of plugins are not supported")
		}
		all = append(all, parsed...)
	}
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // age refuses to mix post-quantum and classic keys
		return nil, input.KeyErrorf(name, ": %w", err)
	}
	return all, nil
}

// parseRecipientLines reads the format of `age -R`. It returns nil if a line is invalid.
func parseRecipientLines(text string) (all []age.Recipient) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if native, err := age.ParseRecipients(strings.NewReader(line)); err == nil {
			all = append(all, native...)
		} else if ssh, err := agessh.ParseRecipient(line); err == nil {
			all = append(all, ssh)
		} else {
			return nil
		}
	}
	return all
}
