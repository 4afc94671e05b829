// Package secret decrypts the files of sops in memory, and runs the
// commands that print secrets. It writes nothing to a disk, and its errors contain no secret (I9).
package secret

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
)

const (
	// timeout leaves a person the time to unlock a password manager or to touch a key.
	timeout = time.Minute
	// keepFailure keeps a thousand nodes from asking for the same missing key.
	keepFailure = 5 * time.Second
)

// ErrUnavailable means that this host cannot get a secret now, although the inventory may be right.
var ErrUnavailable = errors.New("the secret is not available here")

type unavailable struct{ error }

func (u unavailable) Unwrap() []error { return []error{u.error, ErrUnavailable} }

var decrypted = memo.Table[string]{Keep: time.Hour, KeepFailure: keepFailure, Size: memo.PerNode}

// Read returns the plaintext of a file of a kind that sops may have encrypted.
func Read(ctx context.Context, kind input.Kind, path string) (input.Text, error) {
	text, err := kind.Read(path)
	if err != nil {
		return text, err
	}
	return Open(ctx, text)
}

var findKey atomic.Pointer[func()]

// BeforeDecrypting sets a function that points sops at a key. It runs each time, because a daemon may be older than the key.
func BeforeDecrypting(find func()) { findKey.Store(&find) }

// Open decrypts a text that sops has encrypted, and returns any other as it is. The program
// sops does the work, so every source of keys that it knows can be used.
func Open(ctx context.Context, t input.Text) (input.Text, error) {
	if !t.Encrypted {
		return t, nil
	}
	plain, err := decrypted.Get(memo.KeyOf(t.Data), func() (string, error) {
		if find := findKey.Load(); find != nil {
			(*find)()
		}
		format := input.SopsFormat(t.Data)
		words := []string{"sops", "--decrypt", "--input-type", format, "--output-type", format, "/dev/stdin"}
		output, err := Command{Words: words, Stdin: t.Data, Timeout: timeout}.Run(ctx)
		return string(output), err
	})
	if err != nil {
		return input.Text{Name: t.Name}, explain(t.Name, err)
	}
	return t.Decrypted([]byte(plain))
}

// The exit statuses of sops (cmd/sops/codes).
const (
	errorDecryptingMAC  = 24
	errorDecryptingTree = 25
	macMismatch         = 51
	noKey               = 128
)

func explain(name string, err error) error {
	exit, _ := errors.AsType[exitError](err)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		err = errors.New("sops is not installed: install it")
	case exit.status == noKey:
		err = errors.New("sops has no key for it: give this user one, for example with SOPS_AGE_KEY_FILE")
	case exit.status == macMismatch, exit.status == errorDecryptingMAC, exit.status == errorDecryptingTree:
		return fmt.Errorf("%s is encrypted with sops, and was changed without it: restore it, and edit it with `sops edit`", name)
	}
	return unavailable{fmt.Errorf("%s is encrypted, and %w", name, err)}
}
