// Package secret is the one reader of secrets. It decrypts the files of sops in memory, and runs the
// commands that print secrets. It writes nothing to a disk, and its errors contain no secret (I9).
package secret

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"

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

var sopsSection = regexp.MustCompile(`(?m)^sops:`)

// formatOf returns the name that sops has for the format of a file, or "" if sops has not encrypted it.
// The content decides, because a pipe or a template has no telling name.
func formatOf(data []byte) string {
	if !bytes.Contains(data, []byte("ENC[AES256_GCM,")) {
		return ""
	}
	var keys map[string]json.RawMessage
	switch isJSON := json.Unmarshal(data, &keys) == nil; {
	case isJSON && keys["sops"] != nil && keys["data"] != nil && len(keys) == 2:
		return "binary"
	case isJSON && keys["sops"] != nil:
		return "json"
	case !isJSON && sopsSection.Match(data):
		return "yaml"
	}
	return ""
}

// Encrypted reports whether sops has encrypted a file.
func Encrypted(data []byte) bool { return formatOf(data) != "" }

var decrypted = memo.Table[string]{Keep: time.Hour, KeepFailure: keepFailure, Size: 4096}

// Decrypt returns the text of a file that sops has encrypted, and any other file as it is. The program
// sops does the work, so every source of keys that it knows can be used. name is for errors.
func Decrypt(ctx context.Context, name string, data []byte) ([]byte, error) {
	format := formatOf(data)
	if format == "" {
		return data, nil
	}
	text, err := decrypted.Get(memo.KeyOf(data), func() (string, error) {
		words := []string{"sops", "--decrypt", "--input-type", format, "--output-type", format, "/dev/stdin"}
		output, err := Command{Words: words, Stdin: data, Timeout: timeout}.Run(ctx)
		return string(output), err
	})
	if err != nil {
		return nil, explain(name, err)
	}
	return []byte(text), nil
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
