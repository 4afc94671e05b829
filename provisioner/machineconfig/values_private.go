package machineconfig

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/format/config"
)

// repository is the working tree around an inventory. It knows the other ways than a .gitignore beside the
// patches by which a file stays out of git.
type repository struct {
	root     string // empty if there is none
	excludes ignoreFiles
}

func repositoryOf(folder string) repository {
	root, _ := filepath.EvalSymlinks(absolute(folder)) // the inventory was read from it
	for ; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Lstat(filepath.Join(root, ".git")); err == nil {
			return repository{root, excludesOf(root)}
		}
	}
	return repository{}
}

func (r repository) ignores(path string, isDir bool) bool {
	return slices.Concat(r.excludes, ignoresOf(filepath.Dir(absolute(path)))).cover(path, isDir)
}

// keepsOut reports whether git would not commit the content of a file, or whether that cannot be told.
func (r repository) keepsOut(file string) bool {
	target, err := filepath.EvalSymlinks(absolute(file))
	return err != nil || r.root != "" && !isBelow(r.root, target) || r.ignores(target, false) || target != absolute(file) && r.ignores(file, false)
}

// OutsideGit reports whether a file is not committed with the inventory as it is, and so may have secrets in plaintext.
func (s Source) OutsideGit(file string) bool {
	return repositoryOf(s.Inventory).keepsOut(file) || hasGitFilter(file)
}

// excludesOf reads the patterns of the user and of the repository, in the order of their priority (gitignore(5)).
func excludesOf(root string) (files ignoreFiles) {
	home, _ := os.UserHomeDir() // without one, the user has no patterns
	own, common := filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), filepath.Join(home, ".config")), "git"), commonFolder(root)
	users := filepath.Join(own, "ignore")
	for _, file := range []string{"/etc/gitconfig", filepath.Join(own, "config"), filepath.Join(home, ".gitconfig"), filepath.Join(common, "config")} {
		settings := config.New()
		if text, err := readFile(file); err == nil && config.NewDecoder(bytes.NewReader(text)).Decode(settings) == nil {
			users = cmp.Or(settings.Section("core").Option("excludesfile"), users)
		}
	}
	if below, inHome := strings.CutPrefix(users, "~/"); inHome {
		users = filepath.Join(home, below)
	}
	for _, file := range []string{users, filepath.Join(common, "info", "exclude")} {
		if text, err := readFile(file); err == nil { // their patterns begin at the root
			files = append(files, newIgnoreFile(filepath.Join(root, ".gitignore"), text))
		}
	}
	return files
}

// commonFolder returns the repository of a working tree. In a linked one, .git is a file (gitrepository-layout(5)).
func commonFolder(root string) string {
	follow := func(folder, file, otherwise string) string {
		text, err := readFile(filepath.Join(folder, file))
		switch target := strings.TrimSpace(strings.TrimPrefix(string(text), "gitdir:")); {
		case err != nil:
			return otherwise
		case filepath.IsAbs(target):
			return target
		default:
			return filepath.Join(folder, target)
		}
	}
	own := follow(root, ".git", filepath.Join(root, ".git"))
	return follow(own, "commondir", own)
}
