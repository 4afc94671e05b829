package needs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Cached finds a program that `make deps` puts into its cache, like Program.
func Cached(t testing.TB, name string) string {
	t.Helper()
	cache, _ := os.UserCacheDir() // without one, the program is missing
	return Program(t, name, filepath.Join(cache, "talos-provision", name))
}

// Keys are the real sops with a new key of age.
type Keys struct{ Program, KeyFile, Recipient string }

// Sops makes a key, and puts it and sops into the environment. So the test cannot be parallel.
func Sops(t testing.TB) Keys {
	t.Helper()
	k := NewKeys(t)
	t.Setenv("PATH", filepath.Dir(k.Program)+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Setenv("SOPS_AGE_KEY_FILE", k.KeyFile)
	return k
}

// NewKeys makes a key, and leaves the environment alone.
func NewKeys(t testing.TB) Keys {
	t.Helper()
	k, keygen := Keys{Program: Cached(t, "sops"), KeyFile: filepath.Join(t.TempDir(), "age.txt")}, Program(t, "age-keygen")
	output, err := exec.CommandContext(t.Context(), keygen, "-o", k.KeyFile).CombinedOutput()
	_, recipient, found := strings.Cut(string(output), "Public key: ")
	if err != nil || !found {
		t.Fatalf("age-keygen: %v: %s", err, output)
	}
	k.Recipient = strings.TrimSpace(recipient)
	return k
}

// Encrypt encrypts files in their places.
func (k Keys) Encrypt(t testing.TB, files ...string) {
	t.Helper()
	for _, file := range files {
		if output, err := exec.CommandContext(t.Context(), k.Program, "--encrypt", "--age", k.Recipient, "--in-place", file).CombinedOutput(); err != nil {
			t.Fatalf("sops: %v: %s", err, output)
		}
	}
}
