package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// DefragCommand returns `provision cluster defrag`, which defragments etcd one member at a time.
func DefragCommand(a *session.App) *cobra.Command {
	f := upgradeFlags{UpgradeRequest: api.UpgradeRequest{Defrag: true}}
	c := &cobra.Command{
		Use:   "defrag",
		Short: "Defragment etcd one member at a time, and disarm NOSPACE",
		Long: `defrag frees the unused space in the database of each etcd member, the leader last.
It has the plan and the guards of an upgrade, and drains and reboots nothing.

If etcd has raised NOSPACE, only its quorum is checked, and the alarm is disarmed when
every member has room. If the data itself is too large, defrag is refused.

Exit status: 0 done; 1 a member failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted.`,
		Example: `  provision cluster defrag k8s-prod --dry-run
  provision cluster defrag k8s-prod --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return upgrade(a, cmd, f) },
	}
	f.registerRollout(c, a, "defragmentation", []string{"no-drain", "no-health", "no-snapshot", "kubeconfig", "outside-window", "gate-timeout", "verify-timeout"})
	c.Flags().Lookup("no-drain").Usage = "do not use the Kubernetes API"
	return c
}
