package clustercmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// wholePlan is what `provision plan` shows: the installations, and how the running nodes differ.
type wholePlan struct {
	api.Plan
	// Condition is nil if there is no daemon, and the state has nothing to say.
	Condition *api.Condition `json:"condition,omitempty"`
	// Restore blocks the cluster.
	Restore    *api.UnfinishedRestore `json:"restore,omitempty"`
	Rollouts   []api.Rollout          `json:"rollouts,omitempty"`
	Uncompared []string               `json:"uncompared,omitempty"`
	// Pending are the nodes that have config keys without an effect yet.
	Pending []api.PendingNode `json:"pending,omitempty"`
	// Unmanaged are the members without a file.
	Unmanaged []api.UnmanagedMember `json:"unmanaged,omitempty"`
	// Suspensions keep a daemon from carrying the plan out by itself.
	Suspensions []api.Suspension `json:"suspensions,omitempty"`
	// Unlisted is what the working copy names, and a daemon must allow first.
	Unlisted []string `json:"unlisted,omitempty"`
	// Inventory is what the plan was made from.
	Inventory session.InventoryRead `json:"inventory,omitzero"`

	// Deleted are the nodes whose files an unmerged commit deletes.
	Deleted []string `json:"deleted,omitempty"`
	// Summary says in one line what the plan does.
	Summary string `json:"summary,omitempty"`

	compared  bool                // the running nodes were to be compared, which a dry run does not do
	inComment bool                // it is printed for a merge request
	diffs     []health.ConfigDiff // only for Markdown
}

// comparePlan adds the suspensions of the cluster and the differences of its running nodes to a plan. A failure does not
// spoil the plan, and stands in it.
func comparePlan(ctx context.Context, s *session.Session, d session.Daemon, p api.Plan) (wholePlan, error) {
	whole := wholePlan{Plan: p, Unlisted: findUnlisted(s)}
	var err error
	if whole.Suspensions, err = d.SuspensionsFor(ctx, p.Cluster); err != nil {
		whole.Uncompared = []string{"cannot tell whether the cluster is suspended: " + err.Error()}
	}
	if p.Count(api.ActionInstall, api.ActionFail) == len(p.Nodes) {
		return whole, nil
	}
	var c api.Comparison
	s.Meanwhile(func() string { return "comparing the running nodes with the inventory" }, func() {
		c, err = d.Compare(ctx, p.Cluster, s.Selection())
	})
	if err != nil {
		c.Unknown = []string{err.Error()}
	}
	whole.Uncompared = append(whole.Uncompared, c.Unknown...)
	if !s.Picks() && !s.CloneIsStale.Load() { // no selection can name them, and a pull may bring their files
		whole.Unmanaged = c.Unmanaged
	}
	whole.Pending, whole.Rollouts = c.Pending, c.Rollouts
	return whole, ctx.Err()
}

// rolloutLists describes each rollout of a plan by a heading and some lines.
func rolloutLists(p wholePlan) []session.Risk {
	lists := unlistedList(p)
	for _, r := range p.Rollouts {
		var lines []string
		for _, g := range session.Grouped(r.Nodes, func(n api.RolloutNode) string { return n.Change }, func(n api.RolloutNode) string { return n.Node }) {
			lines = append(lines, session.FoldNames(g.Names)+": "+g.Key)
		}
		lines = append(lines, r.Notes...)
		if r.Reboots > 0 {
			lines = append(lines, fmt.Sprintf("reboots: %d, in about %s", r.Reboots, minutesText(r.EstimatedMinutes)))
		}
		if r.Snapshot != "" && !p.inComment { // it is a path on the host that has planned
			lines = append(lines, "an etcd snapshot will be saved to "+r.Snapshot)
		}
		if !r.Opens.IsZero() {
			lines = append(lines, "the next maintenance window opens at "+whenOpens(r.Opens))
		}
		for i, o := range r.Obstacles {
			label := "BLOCKED: "
			if i < len(r.Findings) && r.Findings[i].LeavesOut {
				label = "left out: "
			}
			lines = append(lines, label+o)
		}
		lists = append(lists, session.Risk{Heading: rolloutHeading(p, r), Lines: lines})
	}
	lists = append(lists, unmanagedLists(p.Unmanaged)...)
	if len(p.Pending) > 0 {
		lists = append(lists, session.PendingList(p.Pending))
	}
	if len(p.Uncompared) > 0 {
		lists = append(lists, session.Risk{Heading: "This could not be compared with the inventory", Lines: p.Uncompared})
	}
	return lists
}

func printRollouts(w io.Writer, p wholePlan) {
	for _, list := range rolloutLists(p) {
		session.Say(w, "\n")
		session.SayList(w, list.Heading, list.Lines)
	}
}

// minutesText writes an estimate, which has no seconds.
func minutesText(minutes int) string {
	return strings.TrimSuffix((time.Duration(minutes) * time.Minute).String(), "0s")
}
