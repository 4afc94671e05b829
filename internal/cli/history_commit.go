package cli

import (
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/setup/checkout"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/store"
)

// checkedOut returns the commit of an inventory in a git checkout. It is dirty if a file of the inventory or of the
// cluster's machine configs differs from it. Ignored files do not count, because secrets are such files.
func checkedOut(g source.Generation, cluster string) store.PastCommit {
	folder := checkout.Resolved(g.Folder)
	commit, found := checkout.HeadCommit(folder)
	if !found || g.Tree == nil {
		return store.PastCommit{}
	}
	top := checkout.Top(folder)
	files, err := checkout.Differing(folder, commit.Hash, configPaths(folder, g.Tree, cluster))
	dirty := err != nil || slices.ContainsFunc(files, func(file string) bool { return !machineconfig.GitIgnores(filepath.Join(top, file)) })
	return store.PastCommit{Hash: commit.Hash, Author: commit.Author, Subject: commit.Subject, Dirty: dirty}
}
