package clustercmd

import (
	"cmp"
	"os"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// findUnlisted returns what the working copy adds to the needs of the branch that a daemon follows. The daemon's allowlist is
// not in the repository, but `serve config` made it from that branch. It returns nothing if the clone lacks the branch.
func findUnlisted(s *session.Session) []string {
	git, folder := s.Config.Serve.Git, checkout.Resolved(s.Config.Inventory)
	if len(git.VerifyKeys) > 0 || checkout.Top(folder) == "" {
		return nil
	}
	dir, err := os.MkdirTemp("", "provision-branch-")
	if err != nil {
		s.Log.Warn("cannot compare the inventory's commands with those of its branch", "error", err)
		return nil
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, branch := range []string{cmp.Or(git.Branch, "HEAD"), source.DefaultBranch, "master"} {
		if checkout.Export(folder, "refs/remotes/origin/"+branch, dir) != nil {
			continue
		}
		before, _, errBefore := inventory.Load(dir)
		after, _, errAfter := inventory.Load(folder)
		if errBefore != nil || errAfter != nil {
			return nil
		}
		return allowlist.Needed(dir, dir, "", before.Nodes).With(git.Allow).Added(checkout.Top(folder), folder, after.Nodes)
	}
	return nil
}

func unlistedList(p wholePlan) []session.Risk {
	if len(p.Unlisted) == 0 {
		return nil
	}
	return []session.Risk{{Heading: "A daemon will reject this commit until its serve.git.allow lists these. After the merge, `provision reload` prints how to allow them", Lines: p.Unlisted}}
}
