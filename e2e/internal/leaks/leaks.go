// Package leaks searches what a test has produced for secrets (I9, I25).
package leaks

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// keyMarks are in every private key: of age, in PEM, and in the three alignments of PEM in base64.
var keyMarks = []string{"AGE-SECRET-KEY-1", "PRIVATE KEY-----", "UFJJVkFURSBLRV", "BSSVZBVEUgS0VZ", "QUklWQVRFIEtF"}

// sharedSecret matches the secrets of a plain bundle that are no private keys.
var sharedSecret = regexp.MustCompile(`(?m)^ +(?:secret|token|bootstraptoken|secretboxencryptionsecret): ([\w+/=.]{16,})$`)

// Search knows the secrets of a test.
type Search struct {
	t       testing.TB
	secrets []string
}

// New returns a search for private keys, and for the markers that a test has planted.
func New(t testing.TB, markers ...string) *Search {
	return &Search{t, slices.Concat(keyMarks, markers)}
}

// LearnBundle adds the tokens of a secrets bundle, and returns how many it has.
func (s *Search) LearnBundle(file string) int {
	content, _ := os.ReadFile(file) //nolint:gosec // the test names it; a missing one has no tokens
	found := sharedSecret.FindAllSubmatch(content, -1)

	for _, match := range found {
		if secret := string(match[1]); !slices.Contains(s.secrets, secret) {
			s.secrets = append(s.secrets, secret)
		}
	}

	return len(found)
}

// Find returns the first secret of some content with the text before it, or "".
func (s *Search) Find(content []byte) string {
	const context = 300

	for _, secret := range s.secrets {
		if i := bytes.Index(content, []byte(secret)); i >= 0 {
			return string(content[max(0, i-context) : i+len(secret)])
		}
	}

	return ""
}

// Text fails the test if some output has a secret.
func (s *Search) Text(name, text string) {
	s.t.Helper()

	if found := s.Find([]byte(text)); found != "" {
		s.t.Errorf("%s has a secret: %q", name, found)
	}
}

// Files searches a file, or all below a folder.
func (s *Search) Files(root string) {
	s.t.Helper()

	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		content, err := os.ReadFile(path) //nolint:gosec // it is in the test's folder
		s.Text(path, string(content))

		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.t.Error(err)
	}
}

// Commits searches everything that any commit of a repository has added.
func (s *Search) Commits(dir string) {
	s.t.Helper()

	git := exec.CommandContext(s.t.Context(), "git", "-c", "safe.directory=*", "log", "--all", "--patch", "--text")
	git.Dir = dir

	history, err := git.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v: %s", err, history)
	}

	for commit := range bytes.SplitSeq(history, []byte("\ncommit ")) {
		for change := range bytes.SplitSeq(commit, []byte("\ndiff --git ")) {
			name, _, _ := bytes.Cut(change, []byte("\n"))
			s.Text("a commit of "+string(name), string(change))
		}
	}
}
