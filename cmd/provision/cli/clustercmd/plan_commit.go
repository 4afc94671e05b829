package clustercmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// planCommit shows the daemon's plan of a commit that is not merged.
func planCommit(a *session.App, cmd *cobra.Command, commit string) error {
	ofRun := []string{
		"until", "reinstall", "accept-data-loss", "accept-degraded-storage", "wipe-volumes", "wipe-data-disks", "outside-window",
		"no-drain", "evict-bare-pods", "kubeconfig", "all-at-once",
	}
	if a.Flags.Nodes+a.Flags.Selector+a.Flags.Exclude != "" || slices.ContainsFunc(ofRun, cmd.Flags().Changed) {
		return session.UsageError("--commit plans a whole cluster as a merge would change it: omit the flags that select nodes or plan a job")
	}
	ctx := cmd.Context()
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	remote, err := s.RunningDaemon(ctx)
	if err != nil {
		return err
	}
	defer remote.Close()
	return session.WebStatus(reportCommit(ctx, s, session.Daemon{DaemonAPI: remote, Remote: remote}, commit))
}

func reportCommit(ctx context.Context, s *session.Session, d session.Daemon, commit string) error {
	var answer api.CommitPlan
	var err error
	tellLooking(s, "the nodes of "+s.Flags.Cluster)
	s.Meanwhile(func() string { return "comparing the running nodes with the commit" }, func() { answer, err = d.Remote.PlanCommit(ctx, s.Flags.Cluster, commit) })
	if err != nil {
		return err
	}
	whole, err := comparePlan(ctx, s, d, api.Plan{Cluster: answer.Cluster, Nodes: []api.PlanNode{}}) // without nodes, it only says what blocks the cluster
	if err != nil {
		return err
	}
	for _, name := range answer.Install {
		whole.Nodes = append(whole.Nodes, api.PlanNode{
			Cluster: answer.Cluster, Node: name, Action: api.ActionInstall, Reason: "marked install: true, and not known to be installed; its BMC was not asked",
		})
	}
	whole.Rollouts, whole.Deleted, whole.Uncompared = answer.Rollouts, answer.Deleted, append(whole.Uncompared, answer.Unknown...)
	whole.Inventory, whole.compared = session.InventoryRead{Commit: answer.Commit, Daemon: true, Unmerged: true}, true
	return reportPlan(ctx, s, d, whole)
}

// deletedList names the nodes whose files a commit deletes.
func deletedList(p wholePlan) []session.Risk {
	if len(p.Deleted) == 0 {
		return nil
	}
	return []session.Risk{{Heading: "These nodes lose their files, but a merge does not remove them from the cluster", Lines: []string{session.FoldNames(p.Deleted)}}}
}
