package clustercmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

const noSnapshotUsage = "take no etcd snapshot first, for a change that cannot wait for the backup storage"

const degradedStorageUsage = "start although Rook, Longhorn, Piraeus or CloudNativePG lacks copies of data now"

// givenFlags returns the names of the flags on the command line.
func givenFlags(cmd *cobra.Command) (names []string) {
	cmd.Flags().Visit(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// checkContinueFlags refuses the flags that the unfinished rollout would ignore. Only the plan tells its kind, because
// `provision upgrade --continue` resumes every kind.
func checkContinueFlags(plan rollout.Plan, given []string) error {
	kind := kinds.Of(plan.Software)
	if ignored := slices.DeleteFunc(slices.Clone(given), func(name string) bool { return !kind.Ignores(name) }); len(ignored) > 0 {
		return session.UsageError("--%s would have no effect on the %s: omit it", strings.Join(ignored, ", --"), titleOf(plan.Cluster, plan.Software, plan.Target))
	}
	for _, f := range plan.Findings {
		if f.Code == finding.CodeStillExcluded && (slices.Contains(given, "node") || slices.Contains(given, "selector")) {
			return session.UsageError("--node and --selector cannot add nodes with --continue, and %s: %s", f.Text, f.Hint)
		}
	}
	return nil
}
