package sops

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

const passwordField, bundleField = "bmc.passwordFile", "secretsBundle"

// line is a field in a file of the inventory that names a secret. With a template, that is one file for each node.
type line struct{ file, field, written string }

// use is a secret that a line names for a cluster.
type use struct {
	line
	cluster, path string
}

func usesIn(dir string, nodes []inventory.Node) (uses []use) {
	// The defaults count without a node, because the next one gets them.
	if b, err := discovery.Defaults(dir, ""); err == nil && b.PasswordFile != "" {
		file := "_defaults.yaml"
		if !exists(filepath.Join(dir, file)) {
			file = "_defaults.yml"
		}
		uses = append(uses, use{line: line{file, passwordField, b.PasswordFile}, path: b.PasswordFile})
	}
	for _, n := range nodes {
		if file := n.BMC.PasswordFile; file != "" {
			uses = append(uses, use{line{n.Origin(passwordField).File, passwordField, file}, n.Cluster, file})
		}
		r := inventory.Reference{Field: bundleField, Written: n.SecretsBundle, Origin: n.Origin(bundleField)}
		if l, err := (machineconfig.Source{Inventory: dir}).Locate(n, r); err == nil && r.Written != "" && l.Command == nil {
			uses = append(uses, use{line{r.Origin.File, bundleField, r.Written}, n.Cluster, l.Path})
		}
	}
	return uses
}

// Convert encrypts the plain BMC passwords and secrets bundles of a cluster, or of all for "". Files outside of the repository
// stay. A plain file is removed last, when the inventory in dir names its checked copy, so every interruption leaves a
// folder that works, and another call finishes it. unnamed are bundles that the inventory may not name yet.
func (r Repository) Convert(ctx context.Context, dir string, nodes []inventory.Node, cluster string, unnamed ...string) error {
	uses := usesIn(dir, nodes)
	for _, file := range unnamed {
		if exists(file) {
			uses = append(uses, use{line{field: bundleField, written: file}, cluster, file})
		}
	}
	lines, files, err := r.convertible(uses, cluster)
	if err != nil {
		return err
	}
	changes, err := renamed(dir, lines)
	if err != nil {
		return err
	}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if err := r.encryptCopy(ctx, file, files[file]); err != nil {
			return err
		}
	}
	written, err := discovery.Write(dir, changes)
	for _, file := range written {
		r.Tell("wrote %s\n", filepath.Join(dir, file))
	}
	if err != nil {
		return err
	}
	return r.removePlain(ctx, uses, lines, cluster)
}

// convertible returns the lines to change, and the field of each file to encrypt.
func (r Repository) convertible(uses []use, cluster string) (lines map[line]bool, files map[string]string, err error) {
	lines, files = map[line]bool{}, map[string]string{}
	for _, u := range uses {
		if cluster == "" || u.cluster == cluster {
			lines[u.line] = true
		}
	}
	for _, u := range uses {
		if !lines[u.line] {
			continue
		}
		if !r.contains(u.path) {
			r.Tell("%s is outside the repository, and is left unchanged\n", u.path)
			delete(lines, u.line)
		} else if data, err := os.ReadFile(u.path); err != nil {
			return nil, nil, fmt.Errorf("encrypt %s: %w: copy it from the host that has it", u.field, err)
		} else if input.Encrypted(data) {
			delete(lines, u.line)
		}
	}
	for _, u := range uses {
		if lines[u.line] {
			files[u.path] = u.field
		}
	}
	return lines, files, nil
}

func renamed(dir string, lines map[line]bool) ([]discovery.Change, error) {
	fields := map[string][]discovery.Field{}
	for l := range lines {
		if l.file != "" {
			fields[l.file] = append(fields[l.file], discovery.Field{Name: l.field, Values: []string{Name(l.written)}})
		}
	}
	changes := make([]discovery.Change, 0, len(fields))
	for _, file := range slices.Sorted(maps.Keys(fields)) {
		change, err := discovery.SetFields(dir, file, fields[file])
		if err != nil {
			return nil, err
		}
		changes = append(changes, change)
	}
	return changes, nil
}

// plainText returns what the encrypted copy of a file is to hold.
func plainText(ctx context.Context, file, field string) ([]byte, error) {
	if field == bundleField {
		return os.ReadFile(file)
	}
	password, err := inventory.BMC{PasswordFile: file}.Password(ctx, inventory.Secrets{})
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	return Password(password)
}

// hasCopy reports whether the encrypted copy of a file has its values.
func hasCopy(ctx context.Context, file, field string) (bool, error) {
	text, err := plainText(ctx, file, field)
	if err != nil {
		return false, err
	}
	encrypted, err := os.ReadFile(Name(file))
	if err != nil {
		return false, err
	}
	return holds(ctx, Name(file), encrypted, text)
}

func (r Repository) encryptCopy(ctx context.Context, file, field string) error {
	switch same, err := hasCopy(ctx, file, field); {
	case same:
		return nil
	case err == nil:
		return fmt.Errorf("%w: %s has different values than %s: move the wrong one away", machineconfig.ErrExists, Name(file), file)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	text, err := plainText(ctx, file, field)
	if err != nil {
		return err
	}
	data, err := r.Encrypt(ctx, file, text)
	if err != nil {
		return err
	}
	if err := create(Name(file), data); err != nil {
		return fmt.Errorf("write %s: %w", Name(file), err)
	}
	r.Tell("wrote %s\n", Name(file))
	return nil
}

// removePlain removes the plain files that no line names any more, also those that an interrupted call has left.
func (r Repository) removePlain(ctx context.Context, uses []use, changed map[line]bool, cluster string) error {
	named, unused := map[string]bool{}, map[string]string{}
	for _, u := range uses {
		if changed[u.line] {
			unused[u.path] = u.field
			continue
		}
		named[checkout.Resolved(u.path)] = true
		if stem, isCopy := strings.CutSuffix(u.path, suffix); isCopy && (cluster == "" || u.cluster == cluster) {
			unused[stem], unused[stem+".yaml"] = u.field, u.field
		}
	}
	for _, file := range slices.Sorted(maps.Keys(unused)) {
		if same, _ := hasCopy(ctx, file, unused[file]); !same || named[checkout.Resolved(file)] || !r.contains(file) {
			continue
		}
		if err := os.Remove(file); err != nil {
			return err
		}
		r.Tell("removed %s\n", file)
	}
	return nil
}
