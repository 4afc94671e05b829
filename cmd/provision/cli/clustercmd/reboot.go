package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// rebootFlags are the flags of `provision upgrade` that a reboot and a change of configs have too.
var rebootFlags = []string{
	"max-unavailable", "canary", "order", "no-drain", "evict-bare-pods", "keep-emptydir", "no-health", "single-node", "bmc-rescue", "powercycle",
	"no-snapshot", "kubeconfig", "outside-window", "gate-timeout", "drain-timeout", "reboot-timeout", "verify-timeout", "accept-degraded-storage",
}

// RebootCommand returns `provision reboot`, which reboots nodes one at a time.
func RebootCommand(a *session.App) *cobra.Command {
	f := upgradeFlags{UpgradeRequest: api.UpgradeRequest{Reboot: true}}
	c := &cobra.Command{
		Use:   "reboot",
		Short: "Reboot the nodes of a running cluster one at a time, without losing quorum",
		Long: `reboot drains and reboots each selected node once: the workers first, and the etcd
leader last. It has the plan and the guards of an upgrade: holds, maintenance windows,
checks, hooks, and the health of etcd and Kubernetes before and after each node.

The first failure stops the job. provision resume continues it, and reboots no node twice.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (provision resume continues the job).`,
		Example: `  provision reboot --cluster k8s-prod --dry-run
  provision reboot --cluster k8s-prod --node node-04 --powercycle`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return upgrade(a, cmd, f) },
	}
	f.registerRollout(c, a, "reboot", rebootFlags)
	return c
}

// registerRollout adds the flags of a rollout without a version. what names it, and shared are its flags of `provision upgrade`.
func (f *upgradeFlags) registerRollout(c *cobra.Command, a *session.App, what string, shared []string) {
	f.shareFlags(c, shared)
	c.Flags().BoolVar(&f.Continue, "continue", false, "continue the unfinished "+what)
	c.Flags().BoolVar(&f.abandon, "abandon", false, "abandon the unfinished "+what+"; cordoned nodes stay cordoned")
	a.AddYes(c, "start the "+what+" without confirmation")
	c.Flags().BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the plan; nothing is touched")
	c.MarkFlagsMutuallyExclusive("continue", "abandon")
	c.MarkFlagsMutuallyExclusive("abandon", "dry-run")
}

// shareFlags gives a command some flags of `provision upgrade`.
func (f *upgradeFlags) shareFlags(c *cobra.Command, names []string) {
	all := &cobra.Command{}
	f.register(all)
	for _, name := range names {
		c.Flags().AddFlag(all.Flags().Lookup(name))
	}
}
