package machineconfig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// Location is where the content of a reference comes from: a path, or a command.
type Location struct {
	// Path is a file, a folder or a pattern of files. For a command, it is the folder in which that runs.
	Path    string
	Command []string
	listed  bool // it was found in a folder
}

// String returns the path or the program. Arguments may be secret (I9).
func (l Location) String() string {
	if l.Command != nil {
		return "the output of " + l.Command[0]
	}
	return l.Path
}

func referenceOf(n inventory.Node, field, written string) inventory.Reference {
	return inventory.Reference{Field: field, Written: written, Origin: n.Origin(field)}
}

// Locate returns what a node means by a reference. It reads no file. The result does not depend on
// the card that boots, so the file that was checked is the one that is read.
func (s Source) Locate(n inventory.Node, r inventory.Reference) (Location, error) {
	l, err := s.locate(n, r)
	if err == nil {
		err = s.Fence.checkLocation(r, l)
	}
	if err != nil {
		return Location{}, err
	}
	return l, nil
}

func (s Source) locate(n inventory.Node, r inventory.Reference) (Location, error) {
	name := r.Written
	if n.Labels["role"] == "" && configByRole(n) && roleInPath.MatchString(name) {
		return Location{}, noRole(n)
	}
	if strings.Contains(name, "{{") {
		filled, err := fill(r.Field, []byte(name), n.BootedFrom(""))
		if err != nil {
			return Location{}, problem(n, r.Field, inventory.RuleConfigTemplate, hintOf(err), "the path: %w", bare(err))
		}
		name = string(filled)
	}
	folder := filepath.Join(s.Inventory, filepath.Dir(filepath.FromSlash(r.Origin.File)))
	path := filepath.Join(folder, filepath.FromSlash(name))
	switch {
	case secret.IsCommand(r.Written):
		words, err := secret.Words(name)
		if err != nil {
			return Location{}, problem(n, r.Field, inventory.RuleConfigFile, "use a value like exec:op read op://vault/talos/secrets", "%w", err)
		}
		return Location{Path: folder, Command: words}, nil
	case filepath.IsAbs(name):
		path = filepath.Clean(name)
	}
	if !strings.Contains(r.Written, "controlplane") && name != r.Written {
		path = roleFolder(path)
	}
	return Location{Path: path}, nil
}

// load returns the plain text at a location. A command is run, and a file of sops is decrypted.
func (s Source) load(n inventory.Node, field string, l Location) (Part, error) {
	p := Part{field: field, File: l.String()}
	data, text, err := s.fetch(l)
	if err == nil && s.noExec && text.Encrypted {
		err = notRun(p.File)
	}
	if err == nil {
		trusted, refusal := s.Fence.checkContent(field, l, data)
		if p.untrusted = !trusted; refusal != nil {
			return p, refusal
		}
		p.Protected = text.Secret || text.Encrypted
		text, err = secret.Open(context.Background(), text)
	}
	switch _, isInput := errors.AsType[*input.Error](err); {
	case errors.Is(err, secret.ErrTooLong):
		s.trace.volatile()
		return p, problem(n, field, inventory.RuleConfigLimit, "", "%w", err)
	case errors.Is(err, secret.ErrUnavailable):
		s.trace.volatile()
		return p, problem(n, field, inventory.RuleConfigSecret, "", "%w", err)
	case err != nil && p.Protected && !isInput:
		return p, problem(n, field, inventory.RuleConfigSecret, "", "%w", err)
	case err != nil:
		return p, s.unreadable(n, field, l, err)
	}
	if !p.Protected && field != "talosconfig" && field != "secretsBundle" {
		p.Protected = s.isIgnored(l.Path) || hasGitFilter(l.Path)
	}
	p.Data = text.Data
	return p, checkText(n, field, text)
}

// fetch returns what is stored at a location, and its text. That of sops is still encrypted.
func (s Source) fetch(l Location) (stored []byte, text input.Text, err error) {
	stored, err = s.inputs.read(fmt.Sprintf("%q", append([]string{l.Path}, l.Command...)), func() ([]byte, error) {
		if l.Command != nil && s.noExec {
			return nil, notRun(l.String())
		}
		if l.Command != nil {
			s.trace.volatile()
			return secret.Output(context.Background(), l.Path, l.Command)
		}
		data, err := input.Config.ReadBytes(l.Path)
		s.trace.read(l.Path, data, err)
		return data, err
	})
	if err == nil && l.Command != nil {
		text, err = input.Config.DecodeOutput(l.String(), stored)
	} else if err == nil {
		text, err = input.Config.Decode(l.Path, stored)
	}
	return stored, text, err
}

func notRun(name string) error {
	return fmt.Errorf("%s requires a command, but running commands is disabled: %w", name, secret.ErrUnavailable)
}

// loadField returns the plain text of what a field with one value names.
func (s Source) loadField(n inventory.Node, field, written string) (Part, error) {
	l, err := s.Locate(n, referenceOf(n, field, written))
	if err != nil {
		return Part{}, err
	}
	return s.load(n, field, l)
}

// Expand returns the locations of the patches that a reference names. A folder or a pattern means its
// files in the order of their names. One that is named after a value of the node need not exist.
func (s Source) Expand(n inventory.Node, r inventory.Reference) ([]Location, error) {
	l, err := s.Locate(n, r)
	if err != nil || l.Command != nil {
		return []Location{l}, err
	}
	listing, err := s.inputs.read("the files of "+l.Path, func() ([]byte, error) {
		files, err := listPatches(l.Path, r.Written)
		s.trace.listed(l.Path, r.Written, files, err)
		return []byte(strings.Join(files, "\x00")), err
	})
	if err != nil {
		return nil, problem(n, r.Field, inventory.RuleConfigFile, unreadHint(err), "%w", err)
	}
	var all []Location
	for name := range strings.FieldsFuncSeq(string(listing), func(c rune) bool { return c == 0 }) {
		all = append(all, Location{Path: filepath.Join(l.Path, name), listed: name != "."})
	}
	return all, nil
}

// patchExtensions are those of the files in a folder that are patches. foreignTemplates would be
// left out without a word.
var patchExtensions, foreignTemplates = []string{".yaml", ".yml", ".json", ".tmpl", ".tpl"}, []string{".j2", ".jinja", ".gotmpl"}

func isPatchName(name string) bool {
	return !strings.HasPrefix(name, ".") && slices.Contains(patchExtensions, filepath.Ext(name))
}

// folderOf returns the folder that a path lists, and the pattern for its files. Both are empty for a single file.
func folderOf(path, written string) (folder, pattern string) {
	info, err := os.Stat(path)
	switch {
	case err != nil && strings.ContainsAny(filepath.Base(path), "*?["):
		return filepath.Dir(path), filepath.Base(path)
	case err == nil && !info.IsDir(), err != nil && !strings.HasSuffix(written, "/"):
		return "", ""
	}
	return path, "*"
}

// listPatches returns the files that a path means, relative to it. They include those that git ignores by name, even if
// they are missing.
func listPatches(path, written string) ([]string, error) {
	folder, pattern := folderOf(path, written)
	if folder == "" {
		return []string{"."}, nil // the reader of the file reports an error
	}
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) && strings.Contains(written, "{{") {
		err = misspeltFolder(folder)
	} else if err != nil {
		err = fmt.Errorf("read %s: %w", folder, withoutPath(err))
	}
	if err != nil {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		matches, err := filepath.Match(pattern, e.Name())
		switch {
		case err != nil:
			return nil, hinted{fmt.Errorf("%s is not a valid pattern", path), "use a value like all/*.yaml"}
		case !matches || e.IsDir() || strings.HasPrefix(e.Name(), "."):
		case isPatchName(e.Name()):
			files = append(files, e.Name())
		case slices.Contains(foreignTemplates, filepath.Ext(e.Name())):
			return nil, hinted{fmt.Errorf("%s is a template for another tool", filepath.Join(folder, e.Name())), "make it a .tmpl file with the values of the inventory, or render it with exec:"}
		}
	}
	files = slices.Compact(slices.Sorted(slices.Values(append(files, expectedIn(folder, pattern, files)...))))
	for i := 0; folder != path && i < len(files); i++ {
		files[i] = "../" + files[i]
	}
	return files, nil
}

// misspeltFolder returns an error if a missing folder exists with another spelling, as control_plane
// does for controlplane. Otherwise a node would lose its patches without a word.
func misspeltFolder(folder string) error {
	letters := strings.NewReplacer("-", "", "_", "")
	siblings, _ := os.ReadDir(filepath.Dir(folder)) // without them, nothing is misspelt
	for _, e := range siblings {
		if e.IsDir() && strings.EqualFold(letters.Replace(e.Name()), letters.Replace(filepath.Base(folder))) {
			return hinted{fmt.Errorf("there is no directory %s, but there is %s", folder, e.Name()), "spell the directory and the node's value the same way"}
		}
	}
	return nil
}
