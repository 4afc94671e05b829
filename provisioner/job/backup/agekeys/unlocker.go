package agekeys

import (
	"bytes"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/plugin"
	"golang.org/x/crypto/ssh"

	"github.com/talos-provision/provision/internal/wording"
)

// Unlocker has every kind of identity that `age -d` takes (cmd/age/parse.go). It prompts and runs plugins only for a header
// that the daemon could not unwrap. Its errors quote no key (I9).
type Unlocker struct {
	// Ask reads a passphrase. It is nil without a terminal.
	Ask func(prompt string) (string, error)
	// Plugins is how plugins talk to the operator.
	Plugins *plugin.ClientUI

	// shared has the lines for the daemon's Keyring.
	shared []string
	local  []age.Identity
}

// Shared returns the text for NewKeyring: the unprotected native identities, and the file keys that Unlock has found.
func (u *Unlocker) Shared() string { return strings.Join(u.shared, "\n") }

// Add takes the identities of a key file. name is its path, or the variable that it is from.
func (u *Unlocker) Add(name string, content []byte) error {
	switch {
	case bytes.HasPrefix(content, []byte(Magic)) || IsArmored(content):
		u.local = append(u.local, protected(func() ([]age.Identity, error) { return u.decryptKeyFile(name, content) }))
	case bytes.Contains(content, []byte("-----BEGIN")):
		identity, err := u.parseSSH(name, content)
		if err != nil {
			return err
		}
		u.local = append(u.local, identity)
	default:
		native, plugins := u.parseLines(string(content))
		if len(native)+len(plugins) == 0 {
			return fmt.Errorf("%s has no private key: it needs a line with AGE-SECRET-KEY-… or AGE-PLUGIN-…, or must be an SSH private key", name)
		}
		u.shared, u.local = append(u.shared, native...), append(u.local, plugins...)
	}
	return nil
}

func (u *Unlocker) parseLines(text string) (native []string, plugins []age.Identity) {
	for word := range words(text) {
		if parseNative(word) != nil {
			native = append(native, word)
		} else if identity, err := plugin.NewIdentity(word, u.Plugins); err == nil {
			plugins = append(plugins, identity)
		}
	}
	return native, plugins
}

// Unlock adds the file key of a header to Shared. If no identity matches, the error says why some could not be tried, or is nil.
func (u *Unlocker) Unlock(header Header) (found bool, _ error) {
	identities := u.local
	if len(header) == 1 && header[0].Type == "scrypt" {
		identities = []age.Identity{passphrase{u, "the snapshot", "decrypt it with `age -d -o FILE.unpacked FILE`"}}
	}
	key, err := unwrapWithAny(identities, header)
	if errors.Is(err, age.ErrIncorrectIdentity) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	line := fmt.Sprintf("%s%s-%x", fileKeyPrefix, header.id(), key)
	if slices.Contains(u.shared, line) { // an answer that did not help the first time
		return false, nil
	}
	u.shared = append(u.shared, line)
	return true, nil
}

// unwrapWithAny goes on after a failure, so that a missing plugin does not hide the right key.
func unwrapWithAny(identities []age.Identity, header Header) ([]byte, error) {
	var failures []error
	for _, identity := range identities {
		key, err := identity.Unwrap(header)
		if missing, is := errors.AsType[*plugin.NotFoundError](err); is {
			err = fmt.Errorf("an identity needs the program age-plugin-%s: install it in the PATH of this command", missing.Name)
		}
		if err == nil {
			return key, nil
		} else if !errors.Is(err, age.ErrIncorrectIdentity) {
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return nil, errors.Join(failures...)
	}
	return nil, age.ErrIncorrectIdentity
}

// askPassphrase prompts for that of a subject. otherwise is what to do without a terminal.
func (u *Unlocker) askPassphrase(subject, otherwise string) (string, error) {
	if u.Ask == nil {
		return "", fmt.Errorf("%s needs a passphrase, and there is no terminal to ask for it: run the command in a terminal, or %s", subject, otherwise)
	}
	return u.Ask("Passphrase of " + subject + ":")
}

// passphrase is the identity of a file from `age --passphrase`.
type passphrase struct {
	unlocker           *Unlocker
	subject, otherwise string
}

func (p passphrase) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != "scrypt" {
		return nil, fmt.Errorf("%s is encrypted to a key, and not with a passphrase: decrypt it with `age -d -i KEYFILE`", p.subject)
	}
	text, err := p.unlocker.askPassphrase(p.subject, p.otherwise)
	if err != nil {
		return nil, err
	}
	if identity, err := age.NewScryptIdentity(text); err == nil {
		if key, err := identity.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return key, err
		}
	}
	return nil, fmt.Errorf("the passphrase of %s is wrong", p.subject)
}

// lazyIdentities are those of a file that is decrypted when it is first needed.
type lazyIdentities func() ([]age.Identity, error)

func protected(decrypt func() ([]age.Identity, error)) lazyIdentities {
	return sync.OnceValues(decrypt)
}

func (l lazyIdentities) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	identities, err := l()
	if err != nil {
		return nil, err
	}
	return unwrapWithAny(identities, stanzas)
}

func (u *Unlocker) decryptKeyFile(name string, content []byte) ([]age.Identity, error) {
	var from io.Reader = bytes.NewReader(content)
	if IsArmored(content) {
		from = Dearmor(from)
	}
	plain, err := age.Decrypt(from, passphrase{u, name, "pass the file that `" + wording.Command("age", "-d", "-o", "key.txt", name) + "` writes"})
	var text []byte
	if err == nil {
		text, err = io.ReadAll(plain)
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt the key file: %w", err)
	}
	native, plugins := u.parseLines(string(text))
	return append(NewKeyring(strings.Join(native, "\n")).identities, plugins...), nil
}

func (u *Unlocker) parseSSH(name string, content []byte) (age.Identity, error) {
	invalid := fmt.Errorf("%s is not an SSH private key that age takes: it must be of type ed25519 or rsa", name)
	ask := func() ([]byte, error) {
		text, err := u.askPassphrase(name, "pass a copy from which `ssh-keygen -p -N '' -f COPY` has removed it")
		return []byte(text), err
	}
	identity, err := agessh.ParseIdentity(content)
	missing, isProtected := errors.AsType[*ssh.PassphraseMissingError](err)
	switch {
	case isProtected && missing.PublicKey == nil: // the old PEM format does not show what it opens
		return protected(func() ([]age.Identity, error) { return decryptPEM(name, content, ask) }), nil
	case isProtected:
		identity, err = agessh.NewEncryptedSSHIdentity(missing.PublicKey, content, ask)
	}
	if err != nil {
		return nil, invalid
	}
	return identity, nil
}

func decryptPEM(name string, content []byte, ask func() ([]byte, error)) ([]age.Identity, error) {
	text, err := ask()
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParseRawPrivateKeyWithPassphrase(content, text)
	if err != nil {
		return nil, fmt.Errorf("the passphrase of %s is wrong", name)
	}
	private, is := key.(*rsa.PrivateKey)
	if !is {
		return nil, fmt.Errorf("%s is not an RSA key, which is all that age takes in this format", name)
	}
	identity, err := agessh.NewRSAIdentity(private)
	return []age.Identity{identity}, err
}
