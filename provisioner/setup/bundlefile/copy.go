package bundlefile

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// A recovery copy outlives `git checkout` and `git clean`. Each cluster has a directory with one copy for each set of keys, so that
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
	// Inventory is the folder that last got new secrets. Endpoint recognises a clone of it, if there was no commit yet.
	Inventory string `json:"inventory,omitempty"`
	Endpoint  string `json:"endpoint,omitempty"`
	// Checkouts has the files of each inventory folder. They are kept apart, because one may be outdated, or only a trial.
	Checkouts map[string]checkoutFiles `json:"checkouts,omitempty"`
}

type checkoutFiles struct {
	// Bundle is an absolute path, or "" for whole configs.
	Bundle string `json:"bundle,omitempty"`
	// Digest recognises a bundle that has no copy, without a decryption.
	Digest string `json:"digest,omitempty"`
	// Others are the cluster's other files with secrets, relative to the inventory.
	Others []string `json:"others,omitempty"`
}

func (i *index) knows(folder string) bool {
	_, isKnown := i.Checkouts[folder]

	return isKnown
}

func (i *index) setFiles(folder string, files checkoutFiles) {
	if i.Checkouts == nil {
		i.Checkouts = map[string]checkoutFiles{}
	}

	i.Checkouts[folder] = files
}

// hasReplaced reports whether a rotation by this user has left the keys of a bundle behind.
func (i *index) hasReplaced(b *rotation.Bundle) bool {
	stage := digestStage(b)

	return stage != i.Stage && slices.Contains(i.Replaced, stage)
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

// UserFolder returns where this user keeps what outlasts a command. It is relative if the user has no such directory.
func UserFolder() string {
	state := cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(sops.UserHome(), ".local", "state"))
	return filepath.Join(state, "provision")
}

func copiesRoot() string { return filepath.Join(UserFolder(), "secrets") }

// HasSecondCopy reports whether the stored keys would outlive this host. The home directory of a CI job ends with the job,
// so only a push or XDG_STATE_HOME counts there (I25).
func (f *File) HasSecondCopy() bool {
	isHomeLasting := os.Getenv("CI") == "" || os.Getenv("XDG_STATE_HOME") != ""
	return isHomeLasting || checkout.IsPushed(f.Path, f.stored)
}

// copies is the directory with the recovery copies of one cluster.
type copies struct {
	dir string
	index
}

// digestID tells clusters apart, because other sites may have one of the same name.
func digestID(b *rotation.Bundle) string { return digestOf([]byte(b.Cluster.ID))[:8] }

// openCopies returns the copies of a cluster whose files are in a folder. There may be none yet.
func openCopies(cluster, folder string, keys *rotation.Bundle) (*copies, error) {
	root := copiesRoot()
	top := checkout.Top(folder)
	if !filepath.IsAbs(root) || top != "" && checkout.Top(root) == top {
		return nil, fmt.Errorf("the new keys need a recovery copy, and %s is no safe place for it: %s", root, copyHint)
	}

	dir := filepath.Join(root, cluster, digestID(keys))

	return &copies{dir, readIndex(dir)}, nil
}

func (c *copies) cluster() string { return filepath.Base(filepath.Dir(c.dir)) }

func (c *copies) path(name string) string { return filepath.Join(c.dir, name) }

// save writes some copies by their names, and then the index that refers to them.
func (c *copies) save(contents map[string][]byte) error {
	system.CreateOwned(c.dir, 0o700)
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}

	// A home directory may become a repository later.
	if err := c.write(".gitignore", []byte("*\n")); err != nil {
		return err
	}

	for name, content := range contents {
		if err := c.write(name, content); err != nil {
			return err
		}
	}

	text, err := json.Marshal(c.index)
	if err != nil {
		return err
	}

	if err := c.write(indexFile, text); err != nil {
		return err
	}

	return system.RestoreOwner(c.dir, "*")
}

// chooseCopy returns the path for the recovery copy of the bundle's next content.
func (f *File) chooseCopy(next *rotation.Bundle) (string, error) {
	c, err := openCopies(f.cluster, filepath.Dir(f.Path), next)
	if err != nil {
		return "", err
	}
	var began time.Time
	if state := cmp.Or(next.Rotation, f.Bundle.Rotation); state != nil {
		began = state.Started
	} else if len(next.Retired) > 0 {
		began = next.Retired[len(next.Retired)-1].Time
	}
	return c.path(began.UTC().Format("20060102T150405.000Z") + ".yaml"), nil
}

func (f *File) saveCopy(path string, next *rotation.Bundle, stored []byte) error {
	dir := filepath.Dir(path)
	c := &copies{dir, readIndex(dir)}
	c.Latest, c.Stage = filepath.Base(path), digestStage(next)
	c.Bundle, c.Commit = checkout.Resolved(f.Path), checkout.Head(filepath.Dir(f.Path))
	if digest := digestStage(f.Bundle); !slices.Contains(c.Replaced, digest) {
		c.Replaced = append(c.Replaced, digest)
	}
	return c.save(map[string][]byte{c.Latest: stored})
}

// write replaces one file atomically. It takes no lock, because commands in several checkouts may run at once.
func (c *copies) write(name string, content []byte) error {
	if old, err := os.ReadFile(c.path(name)); err == nil && bytes.Equal(old, content) {
		return nil
	}

	if err := renameio.WriteFile(c.path(name), content, 0o600, renameio.WithTempDir(c.dir)); err != nil {
		return err
	}

	return fileset.SyncDir(c.dir)
}
