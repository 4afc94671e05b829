package machineconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// errIncomplete marks the error about a patch that should be there, and is not (I20).
var errIncomplete = errors.New("a patch is missing")

// incomplete is unavailable like a secret without its key: a pipeline may validate without it, and nothing is sent.
type incomplete struct{ error }

func (i incomplete) Unwrap() []error { return []error{i.error, errIncomplete, secret.ErrUnavailable} }

// leftBehind is a secret that git ignores, and that a clone therefore lacks.
type leftBehind struct{ error }

func (l leftBehind) Unwrap() []error { return []error{l.error, secret.ErrUnavailable} }

// commitHints say, by field, how a secret gets into git. listedPatch judges patches.
var commitHints = map[string]string{
	"secretsBundle": "restore it, or copy it from a host that has it; to keep it in git, then run `provision init --sops`",
	"machineConfig": commitEncrypted,
	"talosconfig":   commitEncrypted,
}

var commitEncrypted = "copy it from a host that has it, or commit it encrypted, as " + wording.ManualURL("secrets.md#encrypt-another-file") + " shows"

// unreadable returns the problem with a file that cannot be read.
func (s Source) unreadable(n inventory.Node, field string, l Location, err error) error {
	if hint := commitHints[field]; hint != "" && errors.Is(err, fs.ErrNotExist) && s.isIgnored(l.Path) {
		return problem(n, field, inventory.RuleConfigFile, hint, "%w", leftBehind{fmt.Errorf("git ignores this secret: %w", err)})
	}
	return inputProblem(n, field, err)
}

// requireContent returns an error for an empty patch or data file that no commit shows, because a failed command leaves one
// behind (I20).
func requireContent(n inventory.Node, r inventory.Reference, p Part) error {
	empty, isEmpty := errors.AsType[*input.Error](input.Text{Name: p.File, Data: p.Data}.RequireContent())
	if !isEmpty || p.Refill != nil || !p.Protected && !filepath.IsAbs(r.Written) {
		return nil
	}
	return problem(n, r.Field, inventory.RuleConfigMissing, empty.Hint, "%w", incomplete{fmt.Errorf("%s, so the machine config would lack its settings", empty.Message())})
}

// expectedIn returns the names of the patches that a folder must have, because git ignores them by name. One that
// was encrypted or made a template since has left its line behind, and is not expected.
func expectedIn(folder, pattern string, present []string) (names []string) {
	for _, f := range ignoresOf(folder).named(folder) {
		name := filepath.Base(f.path)
		stem, extension := strings.TrimSuffix(name, filepath.Ext(name)), filepath.Ext(name)
		forms := []string{name, stem + ".sops" + extension, stem + ".enc" + extension, name + ".tmpl", name + ".tpl"}
		if matches, _ := filepath.Match(pattern, name); matches && filepath.Dir(f.path) == absolute(folder) &&
			!slices.ContainsFunc(forms, func(form string) bool { return slices.Contains(present, form) }) {
			names = append(names, name)
		}
	}
	return names
}

// copies are the patches of a node that absolute paths name. A daemon's checkout has no ignored files, so the inventory
// may name a copy on its host.
type copies struct {
	source Source
	node   inventory.Node
	taken  []string
}

// replace reports whether a copy has the name of a missing file. Each copy counts for one file.
func (c *copies) replace(missing namedFile) bool {
	for _, r := range c.node.Patches() {
		if !filepath.IsAbs(r.Written) {
			continue
		}
		files, _ := c.source.Expand(c.node, r) // the error is reported when its turn comes
		for _, l := range files {
			if _, err := os.Stat(l.Path); err == nil && filepath.Base(l.Path) == filepath.Base(missing.path) &&
				!isBelow(filepath.Dir(missing.by), l.Path) && !slices.Contains(c.taken, l.Path) {
				c.taken = append(c.taken, l.Path)
				return true
			}
		}
	}
	return false
}

func isBelow(folder, path string) bool {
	below, err := filepath.Rel(absolute(folder), absolute(path))
	return err == nil && filepath.IsLocal(below)
}

// listedPatch is content for a patch that a reference has led to. The part is empty if a copy replaces it.
func (s Source) listedPatch(n inventory.Node, r inventory.Reference, l Location, c *copies) (Part, error) {
	p, err := s.content(n, r.Field, l)
	if err == nil {
		return p, requireContent(n, r, p)
	}
	if l.Command != nil || !errors.Is(err, fs.ErrNotExist) {
		return p, err
	}
	if filepath.Base(r.Written) == filepath.Base(l.Path) {
		if s.isIgnored(l.Path) {
			err = ignoredPatch(n, r, l, "it from "+r.Field)
		}
		return p, err
	}
	named := ignoresOf(filepath.Dir(l.Path)).named(filepath.Dir(l.Path))
	i := slices.IndexFunc(named, func(f namedFile) bool { return f.path == absolute(l.Path) })
	switch {
	case i < 0:
		return p, err
	case c.replace(named[i]):
		return Part{}, nil
	}
	return p, ignoredPatch(n, r, l, fmt.Sprintf("the line %s from %s", named[i].line, named[i].by))
}

// ignoredPatch is the problem with a patch that a clone lacks. toRemove says what makes the inventory expect it.
func ignoredPatch(n inventory.Node, r inventory.Reference, l Location, toRemove string) error {
	cause := fmt.Errorf("the patch %s is ignored by git and missing here, so the machine config would lack its settings", l.Path)
	hint := commitEncrypted + "; to drop its settings, remove " + toRemove

	return problem(n, r.Field, inventory.RuleConfigMissing, hint, "%w", incomplete{cause})
}
