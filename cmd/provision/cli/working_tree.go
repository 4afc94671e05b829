package cli

import (
	"context"
	"errors"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// finishInterruptedWrites completes the files of a killed command, before this one reads them.
func (a *app) finishInterruptedWrites(ctx context.Context, dirs ...string) error {
	for _, dir := range dirs {
		written, err := fileset.Finish(ctx, dir)
		for _, file := range written {
			say(a.errOut, "wrote %s, which an interrupted command had left\n", rootForReports(file))
		}
		if err != nil {
			return &statusError{exitRefused, err.Error()}
		}
	}
	return nil
}

const workingTreeKey = "the working tree"

// warnOfWorkingTree names what would otherwise look like a fault of the nodes or of a patch.
func (a *app) warnOfWorkingTree(ctx context.Context, dir string, nodes []inventory.Node) {
	if _, warned := a.warned.LoadOrStore(workingTreeKey, true); warned {
		return
	}
	if fileset.IsUnfinished(dir) {
		say(a.errOut, "warning: `cluster init`, `cluster adopt` or `config migrate` has not written all of its files: run it again before you commit\n")
	}
	// The comparison may run sops, and a daemon's checkout is not the operator's to change.
	if a.flags.noExec || a.commit.Load() != nil {
		return
	}
	a.keepReadOutOfGit(ctx, credentialsOfNodes(dir, nodes))
	a.keepPatchesOutOfGit(ctx, dir, nodes)
	a.compareRecoveryCopies(ctx, dir, nodes)
}

// guardWorkingTree protects the operator's secrets for a command that leaves the inventory to a daemon.
func (s *session) guardWorkingTree(ctx context.Context) {
	if _, isDone := s.warned.Load(workingTreeKey); isDone || s.commit.Load() != nil {
		return
	}

	if tree, _, err := inventory.Load(s.config.Inventory); err == nil { // a laptop may have none
		s.warnOfWorkingTree(ctx, s.config.Inventory, tree.Nodes)
	}
}

// withWriteStatus gives the error of a write its exit status.
func withWriteStatus(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, protection.ErrExposed):
		return &statusError{exitRefused, err.Error()}
	}
	return &statusError{exitFailed, err.Error()}
}

// keepOutOfGit prepares the file of an --out flag for credentials.
func (a *app) keepOutOfGit(ctx context.Context, file string) error {
	if level := protection.Of(ctx, file, nil); level == protection.Tracked {
		return withWriteStatus(level.Check(ctx, file))
	}
	if err := gitignore.AddInProject(file); err != nil {
		say(a.errOut, "warning: %v\n", err)
	}
	if protection.Of(ctx, file, nil) == protection.Ignored {
		protection.Exclude(ctx, file)
	}
	return nil
}

// describeProtection returns the note that follows the name of a file.
func describeProtection(level protection.Level, recipients []string) string {
	switch {
	case len(recipients) > 0:
		return " (encrypted with sops for " + strings.Join(recipients, ", ") + ")"
	case level == protection.Filter:
		return " (encrypted by a git filter)"
	case level == protection.Ignored:
		return " (secret, ignored by git)"
	}
	return ""
}
