package machineconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// The files of a cluster with the names of talosctl, and our patch.
const (
	SecretsFile      = "secrets.yaml"
	TalosconfigFile  = "talosconfig"
	ControlPlaneFile = "controlplane.yaml"
	WorkerFile       = "worker.yaml"
	NodePatchFile    = "node.yaml.tmpl"
)

// Files are the generated files of a cluster. They contain its keys, but never show them when they
// are printed.
type Files struct {
	KubernetesVersion string // without "v"
	held              *held
}

// held is behind a pointer, so that formatting a value that contains Files never prints it.
type held struct{ content map[string][]byte }

// Names returns the names of the files, sorted.
func (f Files) Names() []string { return slices.Sorted(maps.Keys(f.all())) }

// Only returns the file with a name, or none.
func (f Files) Only(name string) Files {
	content := maps.Clone(f.all())
	maps.DeleteFunc(content, func(other string, _ []byte) bool { return other != name })
	return Files{f.KubernetesVersion, &held{content}}
}

// Replace returns the files with one of them converted and renamed, if they have it.
func (f Files) Replace(name, newName string, convert func([]byte) ([]byte, error)) (_ Files, err error) {
	content := maps.Clone(f.all())
	if text, has := content[name]; has {
		delete(content, name)
		content[newName], err = convert(text)
	}
	return Files{f.KubernetesVersion, &held{content}}, err
}

// all also works for the zero value.
func (f Files) all() map[string][]byte {
	if f.held == nil {
		return nil
	}
	return f.held.content
}

// Format writes the names.
func (f Files) Format(state fmt.State, _ rune) { _, _ = fmt.Fprintf(state, "files %q", f.Names()) }

// LogValue returns the names.
func (f Files) LogValue() slog.Value { return slog.AnyValue(f.Names()) }

// MarshalText returns the names.
func (f Files) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "files %q", f.Names()), nil }

// Write writes the files into a folder, which it creates if necessary. Only their owner can read
// them (0600). It writes all files or none, and overwrites nothing. Each file is first written
// under another name, and then linked to its own. The link fails if the name exists.
func (f Files) Write(dir string) error {
	if err := f.absentFrom(dir); err != nil {
		return err
	}
	const ownerOnly = 0o700
	if err := os.MkdirAll(dir, ownerOnly); err != nil {
		return fmt.Errorf("create the config directory: %w", err)
	}
	staging, err := os.MkdirTemp(dir, ".init-")
	if err != nil {
		return fmt.Errorf("write the configs to %s: %w", dir, err)
	}
	defer func() { _ = os.RemoveAll(staging) }()
	for name, content := range f.all() {
		if err := writeWhole(filepath.Join(staging, name), content); err != nil {
			return fmt.Errorf("write %s: %w", filepath.Join(dir, name), err)
		}
	}
	return f.publish(staging, dir)
}

func (f Files) absentFrom(dir string) error {
	names := f.Names()
	if slices.Contains(names, SecretsFile) {
		names = append([]string{SecretsFile}, names...) // the most important of them is named first
	}
	for _, name := range names {
		file := filepath.Join(dir, name)
		if _, err := os.Lstat(file); err == nil {
			return existing(file)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("look for %s: %w", file, err)
		}
	}
	return nil
}

// ErrExists means that a file exists already, and that nothing was written.
var ErrExists = errors.New("nothing was written")

func existing(file string) error {
	if filepath.Base(file) == SecretsFile {
		return fmt.Errorf("%w: %s exists, and without it a cluster cannot be reached or scaled: pass it with --secrets to generate configs from it, or write to another directory", ErrExists, file)
	}
	return fmt.Errorf("%w: %s exists: move it away, or write to another directory", ErrExists, file)
}

// publish gives the files their names. If one fails, the others are removed again.
func (f Files) publish(staging, dir string) error {
	var named []string
	for _, name := range f.Names() {
		file := filepath.Join(dir, name)
		if err := os.Link(filepath.Join(staging, name), file); err != nil {
			for _, done := range named {
				_ = os.Remove(done)
			}
			if errors.Is(err, fs.ErrExist) {
				return existing(file)
			}
			return fmt.Errorf("write %s: %w", file, err)
		}
		named = append(named, file)
	}
	return syncDir(dir)
}

// writeWhole writes a file that only its owner can read, and syncs it. A power cut must not destroy
// the keys of a running cluster.
func writeWhole(file string, content []byte) error {
	const ownerOnly = 0o600
	w, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, ownerOnly)
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	return errors.Join(err, w.Sync(), w.Close())
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("write the configs to %s: %w", dir, err)
	}
	return errors.Join(d.Sync(), d.Close())
}
