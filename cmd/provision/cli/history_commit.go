package cli

import (
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// checkedOut returns the commit of an inventory in a git checkout.
func checkedOut(g source.Generation, cluster string) store.PastCommit {
	folder := checkout.Resolved(g.Folder)
	commit, found := checkout.HeadCommit(folder)
	if !found || g.Tree == nil {
		return store.PastCommit{}
	}
	files, err := findChangedFiles(folder, commit.Hash, g.Tree, cluster)
	return store.PastCommit{Hash: commit.Hash, Author: commit.Author, Subject: commit.Subject, Dirty: err != nil || len(files) > 0}
}
