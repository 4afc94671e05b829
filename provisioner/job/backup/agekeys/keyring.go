// Package agekeys has the age keys of etcd snapshots, on both sides of the daemon's API.
//
// A daemon only gets native identities. SSH keys, passphrases and plugins stay with the command, which has the terminal and the
// hardware token: the daemon's Keyring reports the headers that it cannot unwrap, and the command's Unlocker answers with their
// file keys. A file key opens one file and nothing else.
package agekeys

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"filippo.io/age"
)

// Header has the recipient stanzas of an age file. They are not secret.
type Header []*age.Stanza

// id identifies a file by its first stanza, which has an ephemeral share or a salt.
func (h Header) id() string {
	if len(h) == 0 {
		return ""
	}
	sum := sha256.Sum256(h[0].Body)
	return hex.EncodeToString(sum[:])
}

// fileKeyPrefix begins the line AGE-FILE-KEY-ID-KEY. Both parts are in hex.
const fileKeyPrefix = "AGE-FILE-KEY-"

const fileKeySize = 16

// words yields the words of a key file outside its comments. sops allows several keys in a line of SOPS_AGE_KEY.
func words(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
			line, _, _ = strings.Cut(line, "#")
			for word := range strings.FieldsSeq(line) {
				if !yield(word) {
					return
				}
			}
		}
	}
}

// parseNative returns nil for any other word. The errors of age may quote a key (I9).
func parseNative(word string) age.Identity {
	if parsed, err := age.ParseIdentities(strings.NewReader(word)); err == nil {
		return parsed[0]
	}
	return nil
}

// Keyring is an age.Identity that neither prompts nor runs a program. It is not safe for concurrent use.
type Keyring struct {
	identities []age.Identity
	fileKeys   map[string][]byte // by Header.id
	locked     []Header
	used       bool
	underived  *UnderivedError // nil unless Lack was called
}

// NewKeyring takes the native identities and the file keys in a text, and skips everything else.
func NewKeyring(text string) *Keyring {
	k := &Keyring{fileKeys: map[string][]byte{}}
	for word := range words(text) {
		if rest, is := strings.CutPrefix(word, fileKeyPrefix); is {
			id, encoded, _ := strings.Cut(rest, "-")
			if key, err := hex.DecodeString(encoded); err == nil && len(key) == fileKeySize {
				k.fileKeys[id] = key
			}
		} else if identity := parseNative(word); identity != nil {
			k.identities = append(k.identities, identity)
		}
	}
	return k
}

// Unwrap implements age.Identity.
func (k *Keyring) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	k.used = true
	if key, err := k.unwrapNative(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
		return key, err
	}
	if key, known := k.fileKeys[Header(stanzas).id()]; known {
		return key, nil
	}
	k.locked = append(k.locked, stanzas)
	if k.underived != nil && len(stanzas) == 1 && stanzas[0].Type == derivedStanza {
		return nil, k.underived
	}
	return nil, age.ErrIncorrectIdentity
}

func (k *Keyring) unwrapNative(header Header) ([]byte, error) {
	for _, identity := range k.identities {
		if key, err := identity.Unwrap(header); !errors.Is(err, age.ErrIncorrectIdentity) {
			return key, err
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// Used reports whether it was asked to decrypt a file.
func (k *Keyring) Used() bool { return k.used }

// Locked returns the headers for which it had no key.
func (k *Keyring) Locked() []Header { return k.locked }

// PublicKey returns the recipient of the first identity, or "". It prefers a classic one, which every version of age and sops takes.
func (k *Keyring) PublicKey() (hybrid string) {
	for _, identity := range k.identities {
		switch identity := identity.(type) {
		case *age.X25519Identity:
			return identity.Recipient().String()
		case *age.HybridIdentity:
			hybrid = cmp.Or(hybrid, identity.Recipient().String())
		}
	}
	return hybrid
}

// ErrNoIdentity means that the operator has shown no identity for any of some recipients.
var ErrNoIdentity = errors.New("no identity at hand matches a recipient")

// Prove returns the recipients of public keys, if the operator can decrypt what is encrypted to them. The keyring can then
// decrypt it too.
func (k *Keyring) Prove(publicKeys []string) ([]age.Recipient, error) {
	recipients, err := ParseRecipients("recipients", publicKeys)
	if err != nil {
		return nil, err
	}
	// The probe protects nothing. Its key is derived, so that the next request can bring it without the daemon keeping any state.
	sum := sha256.Sum256([]byte(strings.Join(publicKeys, "\n")))
	probeKey := sum[:fileKeySize]
	var probe Header
	for _, recipient := range recipients {
		stanzas, err := recipient.Wrap(probeKey)
		if err != nil {
			return nil, fmt.Errorf("encrypt to a recipient: %w", err)
		}
		probe = append(probe, stanzas...)
	}
	if _, err := k.unwrapNative(probe); err == nil {
		return recipients, nil
	}
	for _, key := range k.fileKeys {
		if bytes.Equal(key, probeKey) {
			return slices.Concat([]age.Recipient{keyKeeper{recipients[0], k}}, recipients[1:]), nil
		}
	}
	k.locked = append(k.locked, probe)
	return nil, ErrNoIdentity
}

// keyKeeper is the first recipient of files whose identity is with the command. It gives their keys to the keyring, because a
// running job cannot ask the command.
type keyKeeper struct {
	age.Recipient
	keyring *Keyring
}

// WrapWithLabels implements age.RecipientWithLabels, which age prefers to Wrap.
func (r keyKeeper) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, labels []string, err error) {
	if labelled, is := r.Recipient.(age.RecipientWithLabels); is {
		stanzas, labels, err = labelled.WrapWithLabels(fileKey)
	} else {
		stanzas, err = r.Wrap(fileKey)
	}
	r.keyring.fileKeys[Header(stanzas).id()] = bytes.Clone(fileKey)
	return stanzas, labels, err
}
