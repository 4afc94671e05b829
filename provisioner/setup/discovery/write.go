package discovery

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// Change is a file to be written.
type Change struct {
	// File is relative to the inventory, with slashes.
	File string
	// Before is nil for a new file.
	Before, After []byte
}

// IsNew reports whether the file does not exist yet.
func (c Change) IsNew() bool { return c.Before == nil }

// Diff returns the change in the format of diff -u.
func (c Change) Diff() string {
	return wording.Diff(c.File, string(input.Editable(c.Before)), string(c.After), wording.UsualContext)
}

// changes makes the text of every file. A file to which fields cannot be added is a conflict.
func (d *decider) changes() ([]Change, error) {
	var changes []Change
	for i := range d.proposals {
		p := &d.proposals[i]
		switch {
		case p.Action == Add:
			changes = append(changes, Change{File: p.File, After: NewFile(p.found(), p.Fields, d.options.Install)})
		case p.Action == Patch, p.pinsOnly:
			before, err := os.ReadFile(filepath.Join(d.options.Inventory, filepath.FromSlash(p.File)))
			if err != nil {
				return nil, fmt.Errorf("read the file of %s: %w", p.Node.ID(), err)
			}
			edit := addFields
			if p.overwrites {
				edit = setFields
			}
			after, err := edit(input.Editable(before), p.Fields)
			if err != nil {
				p.conflict("%s cannot be edited: %v; add %s manually", p.File, err, describe(p.Fields))
				continue
			}
			changes = append(changes, Change{File: p.File, Before: before, After: after})
		}
	}
	return changes, nil
}

// found describes where the machine was found.
func (p *Proposal) found() string {
	return "Found at " + p.Where() + ": " + strings.TrimSpace(p.Identity.Vendor+" "+cmp.Or(p.Identity.Model, p.Identity.Name))
}

func describe(fields []Field) string {
	texts := make([]string, len(fields))
	for i, f := range fields {
		texts[i] = f.Name + ": " + flow(f)
	}
	return strings.Join(texts, ", ")
}

// The lines of a new node that is not to be installed.
const (
	waitsForMark = "install: false # set to true to install it in the cluster's next run\n"
	waitsForIP   = "install: false # set ip first, then true\n"
)

// NewFile returns the text of a node's new file. It begins with a comment that says where the node
// comes from. It only contains install: true if a person asked for it, because a machine that
// merely answered must not be installed by the next run.
func NewFile(from string, fields []Field, install bool) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\n", comment(from))
	for _, f := range fields {
		if !strings.Contains(f.Name, ".") {
			b.WriteString(f.Name + ":" + block(f, "", "\n") + "\n")
		}
	}
	switch {
	case install:
		b.WriteString("install: true\n")
	case slices.ContainsFunc(fields, func(f Field) bool { return f.Name == "ip" }):
		b.WriteString(waitsForMark)
	default:
		b.WriteString(waitsForIP)
	}
	for _, section := range []string{"labels", "bmc"} {
		begun := false
		for _, f := range fields {
			name, within := strings.CutPrefix(f.Name, section+".")
			if !within {
				continue
			}
			if !begun {
				b.WriteString(section + ":\n")
				begun = true
			}
			b.WriteString("  " + name + ": " + flow(f) + "\n")
		}
	}
	return []byte(b.String())
}

// comment makes text from outside safe for a comment.
func comment(text string) string {
	return strings.Map(func(c rune) rune {
		if c < ' ' || c == 0x7f || c == '\u0085' || c == '\u2028' || c == '\u2029' {
			return ' '
		}
		return c
	}, text)
}

// Load loads the inventory as it would be with the changes.
func Load(dir string, changes []Change) (*inventory.Tree, inventory.Findings, error) {
	changed := make(map[string][]byte, len(changes))
	for _, c := range changes {
		changed[c.File] = c.After
	}
	return loadChanged(dir, changed, func(string) bool { return true })
}

// Check loads the inventory with the changes, and returns the errors that they would add.
func Check(dir string, changes []Change) (inventory.Findings, error) {
	_, findings, err := Load(dir, changes)
	if err != nil {
		return nil, err
	}
	var wrong inventory.Findings
	for _, f := range findings {
		if f.Severity == inventory.Error {
			wrong = append(wrong, f)
		}
	}
	return wrong, nil
}

// Write writes the changes. Each file is written completely. If a file has changed since, Write
// stops and returns an error that names it. It returns the files that were written before.
func Write(dir string, changes []Change) (written []string, err error) {
	for _, c := range changes {
		if err := c.write(dir); err != nil {
			return written, fmt.Errorf("write %s: %w", c.File, err)
		}
		written = append(written, c.File)
	}
	return written, nil
}

func (c Change) write(dir string) error {
	target := filepath.Join(dir, filepath.FromSlash(c.File))
	if c.IsNew() {
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		return create(target, c.After)
	}
	// A symbolic link to another file of the inventory is kept.
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return err
	}
	now, err := os.ReadFile(target)
	if err != nil {
		return err
	}
	if !bytes.Equal(now, c.Before) {
		return errors.New("it was modified concurrently: run the command again")
	}
	return renameio.WriteFile(target, c.After, 0o644, renameio.WithTempDir(filepath.Dir(target))) // keeps the file's own mode
}

// create makes a new file with its content in one step.
func create(target string, content []byte) error {
	// The file is hidden until it has its name: the inventory ignores hidden files.
	whole, err := renameio.NewPendingFile(target, renameio.WithTempDir(filepath.Dir(target)), renameio.WithStaticPermissions(0o644))
	if err != nil {
		return err
	}
	defer func() { _ = whole.Cleanup() }()
	if _, err := whole.Write(content); err != nil {
		return err
	}
	err = errors.Join(whole.Sync(), os.Link(whole.Name(), target))
	if errors.Is(err, fs.ErrExist) {
		return errors.New("a file of that name exists: nothing was overwritten; choose other names with --name-format")
	}
	return err
}
