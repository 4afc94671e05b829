package statuscmd

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// HistoryCommand returns `provision history`, which lists the latest jobs of each cluster.
func HistoryCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "history",
		Short: "Show the latest jobs of each cluster",
		Long: `history shows when installations, upgrades, reboots and removals started, who requested
them, their outcome and their duration. COMMIT is the git commit of the inventory, with
-dirty for uncommitted changes. A second table has the data disks that they have wiped.
The state keeps the latest 50 per cluster.` + session.ExitOfState,
		Example: `  provision history --cluster k8s-prod
  provision history -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return history(cmd.Context(), a) },
	}
}

func history(ctx context.Context, a *session.App) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	past, err := session.AskDaemon(ctx, s, func(d session.Daemon) ([]store.Past, error) { return d.History(ctx, a.Flags.Cluster) })
	if err != nil {
		return err
	}
	if len(past) == 0 && a.Flags.Cluster != "" {
		if err := knownCluster(a, a.Flags.Cluster); err != nil {
			return err
		}
	}
	if s.AsJSON {
		return a.PrintJSON(past)
	}
	err = session.TableOf(a.Out, []string{"STARTED", "CLUSTER", "WHAT", "OUTCOME", "NODES", "FAILED", "HELD", "TOOK", "BY", "COMMIT", "MESSAGE"}, past, historyRow)
	printRows := func(heading []string, rows [][]string) {
		if err == nil && len(rows) > 0 {
			session.Say(a.Out, "\n")
			err = session.TableOf(a.Out, heading, rows, func(row []string) []string { return row })
		}
	}
	printRows([]string{"WIPED", "CLUSTER", "NODE", "DISK", "METHOD", "VERIFIED", "BY"}, wipedRows(past))
	printRows([]string{"NOT WIPED", "CLUSTER", "NODE", "DISK", "REASON", "COMMAND"}, skippedRows(past))
	return err
}

func skippedRows(past []store.Past) (rows [][]string) {
	for _, p := range past {
		if p.Wiped == nil {
			continue
		}
		for _, s := range p.Wiped.Skipped {
			rows = append(rows, []string{p.Started.Local().Format(time.DateTime), p.Cluster, s.Node, s.Disk.Name(), "it " + s.Reason, session.OrDash(s.Command)})
		}
	}
	return rows
}

func wipedRows(past []store.Past) (rows [][]string) {
	for _, p := range past {
		if p.Wiped == nil {
			continue
		}
		for _, w := range p.Wiped.Disks {
			verified := map[bool]string{true: "yes", false: "no"}[w.Verified]
			rows = append(rows, []string{w.Time.Local().Format(time.DateTime), p.Cluster, w.Node, w.Disk.Name(), w.Method, verified, session.OrDash(p.By)})
		}
	}
	return rows
}

func historyRow(p store.Past) []string {
	what := "install"
	if p.Upgrade || p.Kind != "" {
		what = p.What()
	}
	took := "-"
	if !p.Finished.IsZero() {
		took = wording.Span(p.Finished.Sub(p.Started))
	}
	return []string{
		p.Started.Local().Format(time.DateTime), p.Cluster, strings.TrimSpace(what + " " + p.Target), p.Outcome,
		strconv.Itoa(p.Nodes), strconv.Itoa(p.Failed), strconv.Itoa(p.Held), took, session.OrDash(p.By), commitCell(p.Commit), session.OrDash(p.Error),
	}
}

// commitCell is short, so that the error stays in sight. -o json has the whole texts.
func commitCell(c store.PastCommit) string {
	if c.Hash == "" {
		return "-"
	}
	hash := c.Short()
	if c.Dirty {
		hash += "-dirty"
	}
	return hash + " " + session.Cut(c.Subject, 40) + " (" + session.Cut(c.AuthorName(), 24) + ")"
}
