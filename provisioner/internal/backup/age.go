package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
)

// ErrWrongKey means that none of the given identities can decrypt a snapshot.
var ErrWrongKey = errors.New("no age identity matches the snapshot's recipients")

// ageMagic begins every age file.
const ageMagic = "age-encryption.org/"

// parseRecipients does not pass on age's errors, because they quote a private key that was pasted by mistake (I9).
func parseRecipients(keys []string) ([]age.Recipient, error) {
	var all []age.Recipient
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(key))
		if err != nil {
			return nil, fmt.Errorf("backup.recipients[%d] is not an age public key: `age-keygen -y KEYFILE` prints it as age1…", i)
		}
		all = append(all, parsed...)
	}
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // age refuses to mix post-quantum and classic keys
		return nil, fmt.Errorf("backup.recipients: %w", err)
	}
	return all, nil
}

// parseIdentities skips what it cannot use, because a key file of sops may also have the identities of plugins.
func parseIdentities(text string) []age.Identity {
	var all []age.Identity
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for word := range strings.FieldsSeq(line) {
			if parsed, err := age.ParseIdentities(strings.NewReader(word)); err == nil {
				all = append(all, parsed...)
			}
		}
	}
	return all
}

// encrypted returns write with age in between.
func encrypted(recipients []age.Recipient, write func(io.Writer) error) func(io.Writer) error {
	return func(to io.Writer) error {
		sealed, err := age.Encrypt(to, recipients...)
		if err != nil {
			return err
		}
		if err := write(sealed); err != nil {
			return err
		}
		return sealed.Close()
	}
}

// Decrypt returns the snapshot in a stream, which may be encrypted or plain. identities is the text of an age key
// file. Damage after the header is an error of Read.
func Decrypt(from io.Reader, identities string) (io.Reader, error) {
	buffered := bufio.NewReader(from)
	head, err := buffered.Peek(len(ageMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(head) != ageMagic {
		return buffered, nil
	}
	keys := parseIdentities(identities)
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: no line with AGE-SECRET-KEY-… was found; pass the file that `age-keygen` wrote with --identity FILE", ErrWrongKey)
	}
	plain, err := age.Decrypt(buffered, keys...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, fmt.Errorf("%w: pass the private key of one of backup.recipients with --identity FILE", ErrWrongKey)
	}
	if err != nil {
		return nil, fmt.Errorf("the age header is corrupt: %w", err)
	}
	return plain, nil
}
