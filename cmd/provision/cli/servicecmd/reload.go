package servicecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// reloadPace is the interval at which the daemon is asked whether it has read its inventory.
const reloadPace = 500 * time.Millisecond

// ReloadCommand returns `provision reload`, which has the daemon read its inventory now.
func ReloadCommand(a *session.App) *cobra.Command {
	var commit string
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "reload [--commit HASH]",
		Short: "Reload the daemon's inventory, and show which one is in use",
		Long: `reload makes a daemon read its inventory directory or branch immediately, and
waits until this is done. With --commit, it waits until the daemon uses that commit.
Subsequent commands use that inventory.

Exit status: 0 done; 1 no daemon responds, it rejects the inventory, or the wait for
the commit timed out; 2 usage or configuration error.`,
		Example: `  provision reload
  provision reload --commit 4f2a9c1e8b7d6a5f4e3d2c1b0a9f8e7d6c5b4a39 --timeout 2m`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return requestReload(cmd.Context(), a, commit, timeout) },
	}
	c.Flags().StringVar(&commit, "commit", "", "wait until this commit is in use, for a daemon that follows a git branch")
	c.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "how long to wait for it")
	return c
}

func requestReload(ctx context.Context, a *session.App, commit string, timeout time.Duration) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	s.GuardWorkingTree(ctx)
	remote, err := s.RunningDaemon(ctx)
	if err != nil {
		return err
	}
	defer remote.Close()
	if err := remote.Reload(ctx); err != nil {
		return session.WebStatus(err)
	}
	info, err := awaitReload(ctx, remote, commit, timeout)
	if err != nil {
		return err
	}
	if s.AsJSON {
		return a.PrintJSON(info)
	}
	session.Say(a.Out, "%s: %s in %s, %d marked install: true, from %s\n", info.Generation, english.Plural(info.Nodes, "node", ""), english.Plural(info.Clusters, "cluster", ""), info.Install, info.Source)
	if drift := info.Settings; drift != nil {
		session.Say(a.ErrOut, "warning: %s: %s\n", drift.Text(), drift.Remedy)
	}
	return nil
}

// awaitReload waits until the daemon has read its inventory and uses a commit. If commit is empty, it accepts any.
func awaitReload(ctx context.Context, remote *client.Client, commit string, timeout time.Duration) (api.InventoryInfo, error) {
	late := time.After(timeout)
	tick := time.NewTicker(reloadPace)
	defer tick.Stop()
	for {
		info, err := remote.Inventory(ctx)
		switch {
		case err != nil:
			return info, session.WebStatus(err)
		case info.Generation == commit:
			return info, nil
		case commit != "" && info.Commit == nil:
			return info, session.UsageError("the daemon's inventory is %s, which is not a git branch: omit --commit", info.Source)
		case info.Looking:
		case info.Refused != nil && (commit == "" || info.Refused.Generation == commit):
			return info, session.ExitWith(session.ExitFailed, fmt.Sprintf("the daemon rejected %s, and continues with %s: %s",
				cmp.Or(info.Refused.Generation, "the latest inventory"), info.Generation, RefusalReason(*info.Refused)))
		case commit == "":
			return info, nil
		}
		select {
		case <-ctx.Done():
			return info, ctx.Err()
		case <-late:
			if commit == "" {
				return info, session.ExitWith(session.ExitFailed,
					fmt.Sprintf("timed out after %s: the daemon is still reading %s; its log shows what it is waiting for", timeout, info.Source))
			}
			return info, session.ExitWith(session.ExitFailed, fmt.Sprintf("timed out after %s: the daemon uses %s, not %s; check that this commit is the head of the branch that the daemon follows", timeout, info.Generation, commit))
		case <-tick.C:
		}
	}
}

// RefusalReason returns the reason why the daemon does not use an inventory.
func RefusalReason(r api.Refusal) string {
	if len(r.Findings) == 0 {
		return r.Error
	}
	lines := make([]string, 0, len(r.Findings))
	for _, f := range r.Findings {
		lines = append(lines, f.String())
	}
	return "\n" + strings.Join(lines, "\n")
}
