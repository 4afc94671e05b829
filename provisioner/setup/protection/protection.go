// Package protection finds out what git would commit of a file. It asks git itself, because the answer depends on the index,
// on several layers of settings, and on what a filter does.
package protection

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// Level is how a file is kept from the readers of its repository. The values are part of stable JSON.
type Level string

// The levels. Git commits a Tracked or Untracked file in plain text, but a line in .gitignore only helps the latter.
const (
	Sops         Level = "sops"
	Filter       Level = "git-filter"
	Ignored      Level = "gitignore"
	NoRepository Level = "no-repository"
	Untracked    Level = "untracked"
	Tracked      Level = "tracked"
)

// ErrExposed means that a secret was not written, because git would commit it.
var ErrExposed = errors.New("git would commit its secrets in plain text")

// Of returns the level that a file has with some content. The file need not exist.
func Of(ctx context.Context, file string, content []byte) Level {
	if input.Encrypted(content) {
		return Sops
	}
	file = checkout.Resolved(file)
	repository := workTree(checkout.Top(filepath.Dir(file)))
	if repository == "" {
		return NoRepository
	}
	ctx = context.WithoutCancel(ctx) // an interrupted call would look like an answer
	listed, err := repository.run(ctx, "--literal-pathspecs", "ls-files", "--", file)
	if err != nil {
		return readWithoutGit(file)
	}
	if _, err := repository.run(ctx, "check-ignore", "--quiet", "--", file); err == nil {
		return Ignored
	}
	switch {
	case repository.encrypts(ctx, file):
		return Filter
	case listed != "":
		return Tracked
	}
	return Untracked
}

// Check returns an ErrExposed with its remedy if a file at this level must not get a secret.
func (l Level) Check(ctx context.Context, file string) error {
	if l != Tracked && l != Untracked {
		return nil
	}
	if filter := FilterOf(ctx, file); filter != "" {
		return fmt.Errorf("the git filter %s does not encrypt %s in this clone, so %w: unlock the clone, or set that filter up", filter, file, ErrExposed)
	}
	if l == Untracked {
		return fmt.Errorf("%s is not ignored, so %w: remove the line with \"!\" that includes it from .gitignore", file, ErrExposed)
	}
	target := checkout.Resolved(file)
	untrack := UntrackCommand(filepath.Dir(target), filepath.Base(target))
	return fmt.Errorf("%s is tracked, so %w: take it out of git with `%s`, and commit that", file, ErrExposed, untrack)
}

// UntrackCommand returns the command line that takes files of a folder out of git, and leaves them on the disk.
func UntrackCommand(dir string, names ...string) string {
	return wording.Command(slices.Concat([]string{"git", "-C", dir, "rm", "--cached", "--"}, names)...)
}

// FilterOf returns the name of the filter that may encrypt a file, or "". Git LFS uploads a file as it is.
func FilterOf(ctx context.Context, file string) string {
	file = checkout.Resolved(file)
	output, err := workTree(checkout.Top(filepath.Dir(file))).run(ctx, "check-attr", "filter", "--", file)
	_, name, _ := strings.Cut(output, ": filter: ")
	if err != nil || slices.Contains([]string{"unspecified", "unset", "lfs"}, name) {
		return ""
	}
	return name
}

// readWithoutGit is for a host without git, such as a container. No filter runs there.
func readWithoutGit(file string) Level {
	if name, _ := checkout.Committed(file); name != "" {
		return Tracked
	}
	if machineconfig.GitIgnores(file) {
		return Ignored
	}
	return Untracked
}

// workTree is the top directory of a repository.
type workTree string

func (w workTree) command(args ...string) secret.Command {
	return secret.Command{Words: slices.Concat([]string{"git", "-c", "core.fsmonitor=false"}, args), Dir: string(w), Timeout: time.Minute}
}

func (w workTree) run(ctx context.Context, args ...string) (string, error) {
	output, err := w.command(args...).Run(ctx)
	return strings.TrimSpace(string(output)), err
}

// encrypts passes a sample through the filter of a file. Its name would prove nothing: in a clone in which git-crypt is not
// unlocked, the attribute is set and no filter runs.
func (w workTree) encrypts(ctx context.Context, file string) bool {
	if FilterOf(ctx, file) == "" {
		return false
	}
	objects, err := os.MkdirTemp("", "provision-objects-")
	if err != nil {
		return false
	}
	defer func() { _ = os.RemoveAll(objects) }()

	const sample = "sample-of-a-secret"
	name := strings.TrimPrefix(file, string(w)+string(filepath.Separator))
	store := w.command("hash-object", "-w", "--stdin", "--path", name)
	store.Env = []string{"GIT_OBJECT_DIRECTORY=" + objects}
	store.Stdin = []byte("key: " + sample + "\n")
	hash, err := store.Run(ctx)
	if err != nil {
		return false
	}
	read := w.command("cat-file", "blob", strings.TrimSpace(string(hash)))
	read.Env = store.Env
	stored, err := read.Run(ctx)
	return err == nil && !bytes.Contains(stored, []byte(sample))
}
