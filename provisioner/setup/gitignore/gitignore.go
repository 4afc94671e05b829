// Package gitignore keeps files with secrets out of git.
package gitignore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// literal escapes the characters that have a meaning in a pattern.
var literal = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, " ", `\ `)

// Add makes git ignore files of a folder, by lines in that folder's .gitignore. Callers add a file
// before they write it, so that no interruption leaves it unprotected. The folder need not be in a
// repository yet. A file stays in git if a person has put "!" before its line.
func Add(dir string, names ...string) error {
	file := filepath.Join(dir, ".gitignore")
	if err := AddTo(file, names...); err != nil {
		return fmt.Errorf("keep %s out of git: %w", strings.Join(names, ", "), err)
	}
	return nil
}

// AddCommand returns the command line that does what Add does. Its empty line ends a last one that lacks its break.
func AddCommand(dir string, names ...string) string {
	patterns := strings.Split(strings.TrimSuffix(MissingLines(nil, names...), "\n"), "\n")
	write := wording.Command(slices.Concat([]string{"printf", `%s\n`, ""}, patterns)...)

	return write + " >>" + wording.Command(filepath.Join(dir, ".gitignore"))
}

// MissingLines returns the text to append to a .gitignore, so that it covers some files.
func MissingLines(content []byte, names ...string) (added string) {
	lines := strings.Split(strings.ReplaceAll(string(content), "\r\n", "\n"), "\n")
	for _, name := range names {
		if line := "/" + literal.Replace(name); !slices.Contains(lines, line) && !slices.Contains(lines, "!"+line) {
			added += line + "\n"
		}
	}
	if added != "" && lines[len(lines)-1] != "" {
		added = "\n" + added
	}
	return added
}

// AddTo is Add for any file in the format of .gitignore.
func AddTo(file string, names ...string) error {
	content, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	added := MissingLines(content, names...)
	if added == "" {
		return nil
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(added)
	return errors.Join(err, f.Close())
}

// AddInProject is like Add for a file that may be anywhere. It leaves folders such as ~/.kube alone,
// which are neither in a repository nor below a provision.yaml.
func AddInProject(file string) error {
	file, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	for dir := filepath.Dir(file); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		for _, mark := range []string{".git", "provision.yaml"} {
			if _, err := os.Lstat(filepath.Join(dir, mark)); err == nil {
				return Add(filepath.Dir(file), filepath.Base(file))
			}
		}
	}
	return nil
}
