package bundlefile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/config/rotation"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/internal/setup/fileset"
	"github.com/talos-provision/provision/internal/setup/sops"
	"github.com/talos-provision/provision/internal/util/owner"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// A recovery copy outlives `git checkout` and `git clean`. Each cluster has a directory with one copy for each rotation, so that
// a rotation from an outdated clone never overwrites the keys of another.

const (
	indexFile = "index.json"
	copyHint  = "set XDG_STATE_HOME to a lasting, private directory outside of the repository"
)

// index recognises the bundle that belongs to some copies.
type index struct {
	// Bundle is the file that was written last, and Commit was checked out then.
	Bundle string `json:"bundle"`
	Commit string `json:"commit"`
	// Latest is the name of the newest copy. Stage has the digest of its keys, and Replaced those of the earlier stages.
	Latest   string   `json:"latest"`
	Stage    string   `json:"stage"`
	Replaced []string `json:"replaced"`
}

// digestStage identifies what the nodes get from a bundle, however its file is written or encrypted.
func digestStage(b *rotation.Bundle) string {
	parts := append(b.Accepted(rotation.EncryptionKey, true), b.Rotation.Stage())
	for _, s := range rotation.Secrets {
		parts = append(parts, rotation.ID(s.Name, b.Value(s.Name)))
	}
	return digestOf([]byte(strings.Join(parts, "\n")))
}

// readIndex treats a damaged index as an empty one. The copies do not depend on it.
func readIndex(dir string) (i index) {
	content, _ := fileset.Read(filepath.Join(dir, indexFile))
	_ = json.Unmarshal(content, &i)
	return i
}

func digestOf(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// copiesRoot is relative if this user has no such directory.
func copiesRoot() string {
	state := cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(sops.UserHome(), ".local", "state"))
	return filepath.Join(state, "provision", "secrets")
}

// HasSecondCopy reports whether the stored keys would outlive this host. The home directory of a CI job ends with the job,
// so only a push or XDG_STATE_HOME counts there (I25).
func (f *File) HasSecondCopy() bool {
	isHomeLasting := os.Getenv("CI") == "" || os.Getenv("XDG_STATE_HOME") != ""
	return isHomeLasting || checkout.IsPushed(f.Path, f.stored)
}

// chooseCopy returns the path for the recovery copy of the bundle's next content.
func (f *File) chooseCopy(next *rotation.Bundle) (string, error) {
	root := copiesRoot()
	top := checkout.Top(filepath.Dir(f.Path))
	if !filepath.IsAbs(root) || top != "" && checkout.Top(root) == top {
		return "", fmt.Errorf("the new keys need a recovery copy, and %s is no safe place for it: %s", root, copyHint)
	}
	var began time.Time
	if state := cmp.Or(next.Rotation, f.Bundle.Rotation); state != nil {
		began = state.Started
	} else if len(next.Retired) > 0 {
		began = next.Retired[len(next.Retired)-1].Time
	}
	id := digestOf([]byte(next.Cluster.ID))[:8] // other sites may have a cluster of this name
	return filepath.Join(root, f.cluster, id, began.UTC().Format("20060102T150405.000Z")+".yaml"), nil
}

func (f *File) saveCopy(ctx context.Context, path string, next *rotation.Bundle, stored []byte) error {
	dir := filepath.Dir(path)
	owner.Create(dir, 0o700)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	i := readIndex(dir)
	i.Latest, i.Stage = filepath.Base(path), digestStage(next)
	i.Bundle, i.Commit = checkout.Resolved(f.Path), checkout.Head(filepath.Dir(f.Path))
	if digest := digestStage(f.Bundle); !slices.Contains(i.Replaced, digest) {
		i.Replaced = append(i.Replaced, digest)
	}
	text, err := json.Marshal(i)
	if err != nil {
		return err
	}
	if err := overwrite(ctx, path, stored); err != nil {
		return err
	}
	if err := overwrite(ctx, filepath.Join(dir, indexFile), text); err != nil {
		return err
	}
	return owner.Restore(dir, "*")
}

func overwrite(ctx context.Context, path string, content []byte) error {
	old, err := fileset.Read(path)
	if err != nil {
		return err
	}
	return fileset.WriteSecret(ctx, path, old, content)
}

// Outdated is a bundle that is missing, or that is back at a stage which a rotation by this user has replaced.
type Outdated struct{ Cluster, Bundle, Copy string }

// RestoreCommand returns the command line that puts the recovery copy in the place of the bundle.
func (o Outdated) RestoreCommand() string {
	command := wording.Command("cp", o.Copy, o.Bundle)
	if _, err := os.Stat(filepath.Dir(o.Bundle)); err != nil {
		return wording.Command("mkdir", "-p", filepath.Dir(o.Bundle)) + " && " + command
	}
	return command
}

// FindOutdated compares the bundles of an inventory with their recovery copies. It only decrypts one that differs from its copy.
func FindOutdated(folder string, nodes []inventory.Node) (found []Outdated) {
	root := copiesRoot()
	dirs, _ := fs.Glob(os.DirFS(root), "*/*") // there are none before the first rotation
	if !filepath.IsAbs(root) || len(dirs) == 0 {
		return nil
	}
	source, seen := machineconfig.Source{Inventory: folder}, map[string]bool{}
	for _, n := range nodes {
		if seen[n.Cluster] || !n.GeneratesConfig() {
			continue
		}
		seen[n.Cluster] = true
		for _, dir := range dirs {
			if o, outdated := compareWithCopy(source, n, filepath.Join(root, dir)); outdated {
				found = append(found, o)
			}
		}
	}
	return found
}

func compareWithCopy(source machineconfig.Source, n inventory.Node, dir string) (_ Outdated, outdated bool) {
	path, err := pathOf(source, n)
	i := readIndex(dir)
	o := Outdated{Cluster: n.Cluster, Bundle: path, Copy: filepath.Join(dir, i.Latest)}
	sameFile, sameName := i.Bundle == checkout.Resolved(path), filepath.Base(filepath.Dir(dir)) == n.Cluster
	if err != nil || !sameFile && !sameName {
		return o, false
	}
	latest, err := input.Config.ReadBytes(o.Copy)
	if err != nil {
		return o, false
	}
	switch now, err := input.Config.ReadBytes(path); {
	case errors.Is(err, fs.ErrNotExist):
		return o, sameFile || checkout.HasCommit(source.Inventory, i.Commit)
	case bytes.Equal(now, latest):
		return o, false
	}
	b, err := source.Bundle(n)
	if err != nil { // whoever needs the bundle reports that
		return o, false
	}
	stage := digestStage(b)
	return o, stage != i.Stage && slices.Contains(i.Replaced, stage)
}
