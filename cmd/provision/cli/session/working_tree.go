package session

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

const workingTreeKey = "the working tree"

// warnOfWorkingTree names what would otherwise look like a fault of the nodes or of a patch.
func warnOfWorkingTree(ctx context.Context, a *App, dir string, nodes []inventory.Node) {
	if _, warned := a.Warned.LoadOrStore(workingTreeKey, true); warned {
		return
	}
	if fileset.IsUnfinished(dir) {
		Say(a.ErrOut, "warning: `cluster init`, `cluster adopt` or `config migrate` has not written all of its files: run it again before you commit\n")
	}
	// The comparison may run sops, and a daemon's checkout is not the operator's to change.
	if a.Flags.NoExec || a.commit.Load() != nil {
		return
	}
	keepReadOutOfGit(ctx, a, credentialsOfNodes(dir, nodes))
	keepPatchesOutOfGit(ctx, a, dir, nodes)
	CompareRecoveryCopies(ctx, a, dir, nodes)
}

// GuardWorkingTree protects the operator's secrets for a command that leaves the inventory to a daemon.
func (s *Session) GuardWorkingTree(ctx context.Context) {
	if _, isDone := s.Warned.Load(workingTreeKey); isDone || s.commit.Load() != nil {
		return
	}

	if tree, _, err := inventory.Load(s.Config.Inventory); err == nil { // a laptop may have none
		warnOfWorkingTree(ctx, s.App, s.Config.Inventory, tree.Nodes)
	}
}

// WithWriteStatus gives the error of a write its exit status.
func WithWriteStatus(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, protection.ErrExposed):
		return ExitWith(ExitRefused, err.Error())
	}
	return ExitWith(ExitFailed, err.Error())
}
