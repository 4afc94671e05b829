package sops

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/secret"
)

// KeySource is a place in which sops looks for age identities.
type KeySource struct {
	// Name is the path of a file, or a variable.
	Name string
	// Read is nil for a file.
	Read func(context.Context) ([]byte, error)
	// Optional means that nobody has named the file, so that it need not exist.
	Optional bool
}

// KeySources returns all places that sops tries (age/keysource.go, loadIdentities).
func KeySources() (sources []KeySource) {
	addFile := func(file string, optional bool) {
		if file != "" && !slices.ContainsFunc(sources, func(s KeySource) bool { return s.Name == file }) {
			sources = append(sources, KeySource{Name: file, Optional: optional})
		}
	}
	if keys := os.Getenv(keyEnv); keys != "" {
		sources = append(sources, KeySource{Name: keyEnv, Read: func(context.Context) ([]byte, error) { return []byte(keys), nil }})
	}
	addFile(os.Getenv(keyFileEnv), false)
	addFile(callersKeyFile(), true)
	own, _ := defaultKeyFile() // without a home folder, there is no such file
	addFile(own, true)
	addFile(os.Getenv("SOPS_AGE_SSH_PRIVATE_KEY_FILE"), false)
	if home, err := os.UserHomeDir(); err == nil {
		addFile(filepath.Join(home, ".ssh", "id_ed25519"), true)
		addFile(filepath.Join(home, ".ssh", "id_rsa"), true)
	}
	for _, variable := range []string{"SOPS_AGE_KEY_CMD", "SOPS_AGE_SSH_PRIVATE_KEY_CMD"} {
		if os.Getenv(variable) != "" {
			sources = append(sources, KeySource{Name: variable, Read: func(ctx context.Context) ([]byte, error) { return runKeyCommand(ctx, variable) }})
		}
	}
	return sources
}

func runKeyCommand(ctx context.Context, variable string) (keys []byte, err error) {
	words, err := secret.Words(os.Getenv(variable))
	if err == nil {
		keys, err = secret.Command{Words: words, Timeout: time.Minute}.Run(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", variable, err)
	}
	return keys, nil
}
