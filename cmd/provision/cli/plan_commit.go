package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
)

// planCommit shows the daemon's plan of a commit that is not merged.
func (a *app) planCommit(cmd *cobra.Command, commit string) error {
	ofRun := []string{
		"until", "reinstall", "accept-data-loss", "accept-degraded-storage", "wipe-volumes", "wipe-data-disks", "outside-window",
		"no-drain", "evict-bare-pods", "kubeconfig", "all-at-once",
	}
	if a.flags.nodes+a.flags.selector+a.flags.exclude != "" || slices.ContainsFunc(ofRun, cmd.Flags().Changed) {
		return usageError("--commit plans a whole cluster as a merge would change it: omit the flags that select nodes or plan a job")
	}
	ctx := cmd.Context()
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	remote, err := s.runningDaemon(ctx)
	if err != nil {
		return err
	}
	defer remote.Close()
	return webStatus(s.reportCommit(ctx, daemonClient{remote, remote}, commit))
}

func (s *session) reportCommit(ctx context.Context, d daemonClient, commit string) error {
	var answer api.CommitPlan
	var err error
	s.tellLooking("the nodes of " + s.flags.cluster)
	s.meanwhile(func() string { return "comparing the running nodes with the commit" }, func() { answer, err = d.remote.PlanCommit(ctx, s.flags.cluster, commit) })
	if err != nil {
		return err
	}
	whole, err := s.compare(ctx, d, api.Plan{Cluster: answer.Cluster, Nodes: []api.PlanNode{}}) // without nodes, it only says what blocks the cluster
	if err != nil {
		return err
	}
	for _, name := range answer.Install {
		whole.Nodes = append(whole.Nodes, api.PlanNode{
			Cluster: answer.Cluster, Node: name, Action: api.ActionInstall, Reason: "marked install: true, and not known to be installed; its BMC was not asked",
		})
	}
	whole.Rollouts, whole.Deleted, whole.Uncompared = answer.Rollouts, answer.Deleted, append(whole.Uncompared, answer.Unknown...)
	whole.Inventory, whole.compared = inventoryRead{Commit: answer.Commit, Daemon: true, Unmerged: true}, true
	return s.reportPlan(ctx, d, whole)
}

// deletedList names the nodes whose files a commit deletes.
func deletedList(p wholePlan) []risk {
	if len(p.Deleted) == 0 {
		return nil
	}
	return []risk{{"These nodes lose their files, but a merge does not remove them from the cluster", []string{foldNames(p.Deleted)}}}
}
