package inventory

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

type file struct {
	path     string // relative, with slashes
	defaults bool
	stamp    stamp
}

// maxFiles limits the files of an inventory. Each node has one, and needs about 15 KiB of memory.
const maxFiles = 100_000

// walk lists the files in lexical order. Files that must not be there become findings.
func walk(root *os.Root, most int) ([]file, Findings, error) {
	w := walker{root: root, defaults: make(map[string]string)}
	err := fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case err != nil:
			w.findings = append(w.findings, unreadable(name, err))
			return nil
		case len(w.files) > most:
			return fs.SkipAll
		case name == ".":
			return nil
		case strings.HasPrefix(entry.Name(), "."): // such as .git
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		case entry.IsDir() && strings.HasPrefix(entry.Name(), "_"): // such as machine configs
			return fs.SkipDir
		case entry.IsDir():
			return nil
		case entry.Type() == fs.ModeSymlink:
			if info := w.follow(name); info != nil && isYAML(name) {
				w.file(name, info)
			}
			return nil
		case !isYAML(name):
			w.unread(name)
			return nil
		case !entry.Type().IsRegular(): // opening a named pipe would block
			w.findings = append(w.findings, Finding{Rule: RuleNotAFile, File: name, Message: "is not a regular file", Hint: "remove it from the inventory"})
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			w.findings = append(w.findings, unreadable(name, err))
			return nil
		}
		w.file(name, info)
		return nil
	})
	if err == nil && len(w.files) > most {
		err = fmt.Errorf("it has more than %d files, which is the limit: split it into several inventories, each with its own controller", most)
	}
	if err != nil {
		return nil, nil, err
	}
	return w.files, w.findings, nil
}

// walker collects the results of a walk.
type walker struct {
	root     *os.Root
	files    []file
	findings Findings
	defaults map[string]string // by folder
}

// follow returns the target of a symbolic link, or nil if it is not a regular file of the
// inventory. Every such link is reported, whatever its name, because a missing folder would look
// like a fleet without its nodes.
func (w *walker) follow(name string) fs.FileInfo {
	info, err := w.root.Stat(name)
	switch {
	case err != nil:
		w.findings = append(w.findings, unreadable(name, err))
	case info.IsDir():
		w.findings = append(w.findings, Finding{
			Rule: RuleNotAFile, File: name, Message: "a symbolic link to a directory is not followed", Hint: "move the directory here or link its files one by one",
		})
	case !info.Mode().IsRegular():
		w.findings = append(w.findings, Finding{Rule: RuleNotAFile, File: name, Message: "does not point to a regular file", Hint: "remove it from the inventory"})
	default:
		return info
	}
	return nil
}

// file adds a YAML file, unless its name excludes it from the inventory.
func (w *walker) file(name string, info fs.FileInfo) {
	isDefaults := stem(name) == "_defaults"
	switch other, twice := w.defaults[path.Dir(name)]; {
	case isDefaults && twice:
		w.findings = append(w.findings, Finding{Rule: RuleDefaultsTwice, File: name, Message: "the directory has two defaults files", Hint: "move its values into " + other})
		return
	case isDefaults:
		w.defaults[path.Dir(name)] = name
	case strings.HasPrefix(path.Base(name), "_"):
		if Nearest(stem(name), []string{"_defaults"}) != "" {
			w.findings = append(w.findings, Finding{
				Severity: Warning, Rule: RuleIgnored, File: name, Message: "the file is ignored, because its name starts with _", Hint: "did you mean _defaults.yaml?",
			})
		}
		return
	}
	w.files = append(w.files, file{path: name, defaults: isDefaults, stamp: stampOf(info)})
}

func isYAML(name string) bool {
	ext := path.Ext(name)
	return ext == ".yaml" || ext == ".yml"
}

// spreadsheets are the extensions of tables. People keep lists of machines in them.
var spreadsheets = []string{".csv", ".tsv", ".xls", ".xlsx", ".ods"}

// unread warns of a file that looks like a node, but has another extension. Its machine would be
// missing from every plan without a message.
func (w *walker) unread(name string) {
	base := path.Base(name)
	if strings.HasPrefix(base, "_") {
		return
	}
	if ext := path.Ext(base); strings.EqualFold(ext, ".txt") { // Windows adds this extension
		base = strings.TrimSuffix(base, ext)
	}
	f := Finding{Severity: Warning, Rule: RuleIgnored, File: name, Message: "the file is not read, because its name does not end in .yaml"}
	switch ext := path.Ext(base); {
	case isYAML(strings.ToLower(base)):
		f.Hint = "rename it to " + strings.TrimSuffix(base, ext) + ".yaml"
	case slices.Contains(spreadsheets, strings.ToLower(ext)):
		f.Hint = "generate node files from it: provision inventory import FILE --cluster NAME --write"
	default:
		return
	}
	w.findings = append(w.findings, f)
}
