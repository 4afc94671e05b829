package allowlist

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"gopkg.in/yaml.v3"
)

// onceFree are the fields that unverified commits could use before there was serve.git.allow.
var onceFree = []string{
	"bmc.caFile", "bmc.passwordEnv", passwordField, "configPatches", "machineConfig", "talosconfig",
	"upgrade.checks.prometheus.caFile", "upgrade.checks.prometheus.tokenEnv", "upgrade.checks.prometheus.tokenFile",
	"upgrade.hooks.after.jobFile", "upgrade.hooks.before.jobFile",
}

// Inheritance is the folder in which a daemon keeps what it allows because it worked before there was serve.git.allow.
type Inheritance string

// File has the entries. A person may delete it.
func (i Inheritance) File() string { return filepath.Join(string(i), "inherited-allow.yaml") }

// mark says that the checkouts were judged by serve.git.allow, so nothing is inherited from them.
func (i Inheritance) mark() string { return filepath.Join(string(i), "allow-enforced") }

// Update returns the inherited entries, also together with an error. At the first start, they are those that former
// returns for the last accepted inventory, unless provision.yaml has a list. An entry that provision.yaml has taken
// over is forgotten, so that removing it there revokes it.
func (i Inheritance) Update(configured Allowed, former func() Allowed) (Allowed, error) {
	stored := Allowed{}
	data, err := os.ReadFile(i.File())
	if err == nil {
		if err = yaml.Unmarshal(data, &stored); err == nil {
			err = stored.Check()
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", i.File(), err)
	}
	_, errMark := os.Lstat(i.mark())
	isFirst, inherited := errors.Is(errMark, fs.ErrNotExist), stored
	if isFirst && configured == nil {
		inherited = former()
	}
	inherited = inherited.inheritable(configured)
	if !maps.EqualFunc(inherited, stored, slices.Equal) {
		if err := i.save(inherited); err != nil {
			return inherited, fmt.Errorf("write %s: %w", i.File(), err)
		}
	}
	if isFirst {
		return inherited, errors.Join(os.MkdirAll(string(i), 0o700), renameio.WriteFile(i.mark(), nil, 0o600, renameio.WithTempDir(string(i))))
	}
	return inherited, nil
}

func (i Inheritance) save(a Allowed) error {
	if len(a) == 0 {
		return os.Remove(i.File())
	}
	data, err := yaml.Marshal(a)
	if err != nil {
		return err
	}
	return renameio.WriteFile(i.File(), data, 0o600, renameio.WithTempDir(string(i)))
}

// inheritable leaves out the configured entries, and those that would allow more than the value that was named.
func (a Allowed) inheritable(configured Allowed) Allowed {
	left := Allowed{}
	for _, path := range onceFree {
		for _, entry := range a[path] {
			covers := func(c string) bool { return c == anything || c == entry || filepath.IsAbs(entry) && within(c, entry) }
			info, err := os.Stat(entry)
			if isFolder := filepath.IsAbs(entry) && err == nil && info.IsDir(); !isFolder && !slices.ContainsFunc(configured[path], covers) {
				left[path] = append(left[path], entry)
			}
		}
	}
	return left
}
