package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/cluster/backlog"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// conditions returns those of a cluster, or of all. Their commands reach the daemon in the way that this one has.
func (s *session) conditions(ctx context.Context, d client, cluster string) ([]web.Condition, error) {
	all, err := d.Conditions(ctx, cluster)
	for i := range all {
		if d.own() && s.cloneIsStale.Load() { // the remedies would follow from outdated files
			all[i] = adviseOnlyPull(all[i])
		}
		elsewhere := s.describePowerOnAtDaemon(all[i])
		all[i] = all[i].Via(s.flags.location()...)
		if !s.asJSON {
			all[i].Next = s.enterClone(s.flags.addSudo(all[i].Next)) + elsewhere
		}
	}
	// Without a daemon, nothing is probed. A line that only says so would be on every screen.
	return slices.DeleteFunc(all, func(c web.Condition) bool { return d.own() && c.Status == web.ConditionUnknown }), err
}

// condition returns that of one cluster, or nil.
func (s *session) condition(ctx context.Context, d client, cluster string) (*web.Condition, error) {
	all, err := s.conditions(ctx, d, cluster)
	if len(all) == 0 {
		return nil, err
	}
	return &all[0], err
}

const hintPrefix = "  -> "

// conditionList words a condition for terminals and comments.
func conditionList(c web.Condition) risk {
	list := risk{heading: c.Headline()}
	if !c.Since.IsZero() {
		list.heading += ", since " + c.Since.Local().Format(time.DateTime)
	}
	list.lines = slices.DeleteFunc([]string{c.Running, c.Message}, func(text string) bool { return text == "" })
	for _, b := range c.Blockers {
		text := b.Message
		if len(b.Nodes) > 1 && (b.Code == web.BlockerUnhealthy || b.Code == web.BlockerRolloutFailed) { // it describes the first one
			text += " (likewise " + foldNames(b.Nodes[1:]) + ")"
		}
		list.lines = append(list.lines, text)
		if b.Code == web.BlockerSettings && c.Next != "" { // its command is long
			b.Hint = strings.Replace(b.Hint, "`"+c.Next+"`", "the next command on the daemon's host", 1)
		}
		if b.Hint != "" {
			list.lines = append(list.lines, hintPrefix+b.Hint)
		}
	}
	list.lines = append(list.lines, backlog.DescribeDaemonWork(c.Work)...)
	if c.Next != "" {
		list.lines = append(list.lines, strings.Split("next: "+c.Next, "\n")...)
	}
	return list
}

// printConditions ends with an empty line, unless there are none.
func printConditions(w io.Writer, all ...web.Condition) {
	for i, c := range all {
		list := conditionList(c)
		if len(list.lines) == 0 {
			say(w, "%s\n", list.heading)
		} else {
			sayList(w, list.heading, list.lines)
		}
		if len(list.lines) > 0 || i == len(all)-1 {
			say(w, "\n")
		}
	}
}

// tellCondition ends a command that has changed the condition of its cluster. The command has succeeded even if that cannot be read.
func (s *session) tellCondition(ctx context.Context, d client) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the daemon of another command ends with its work
	defer cancel()
	if c, _ := s.condition(ctx, d, s.flags.cluster); c != nil && c.Status != web.ConditionUnknown {
		printConditions(s.errOut, *c)
	}
}

// withoutHintsOf removes the hints of the nodes whose failure a condition explains.
func withoutHintsOf(all []web.Condition, nodes []heldNode) []heldNode {
	nodes = slices.Clone(nodes)
	for _, c := range all {
		for _, b := range c.Blockers {
			for i, n := range nodes {
				if b.Code == web.BlockerRolloutFailed && n.Cluster == c.Cluster && slices.Contains(b.Nodes, n.Name) {
					nodes[i].Hint = ""
				}
				isListed := b.Code == web.BlockerUnhealthy && n.Cluster == c.Cluster && slices.Contains(b.Nodes, n.Name)
				if isListed && withoutOwn(n.Health.Hint, n.Name) == withoutOwn(b.Hint, b.Nodes[0]) {
					nodes[i].Health.Hint = ""
				}
			}
		}
	}
	return nodes
}

// withoutEndedHints replaces the advice that a node got when it failed in a rollout that has ended since.
func withoutEndedHints(now fleetStatus, nodes []heldNode) []heldNode {
	ended := map[string]bool{}
	for _, past := range now.history {
		ended[past.ID] = past.Upgrade && past.Outcome != store.PastRunning
	}
	for _, c := range now.conditions {
		for _, b := range c.Blockers {
			delete(ended, b.Run)
		}
	}
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		if ended[n.Run] && n.State == string(lifecycle.Failed) && n.Hint != "" {
			nodes[i].Hint = "its rollout has ended: " + advice.Plan.Of(n.Cluster).Inline() + " shows what is left to do"
		}
	}
	return nodes
}

// writeCondition adds a condition to a comment. It leaves out one that only repeats the rollouts of the plan.
func writeCondition(text *strings.Builder, c *web.Condition) {
	if c == nil || c.Status == web.ConditionOutOfSync {
		return
	}
	list := conditionList(*c)
	say(text, "\n**%s**\n", escapeMarkdown(list.heading))
	items := make([]string, 0, len(list.lines))
	for _, line := range list.lines {
		if hint, is := strings.CutPrefix(line, hintPrefix); is {
			items = append(items, "  → "+escapeMarkdown(hint)+"\n")
		} else {
			items = append(items, "- "+escapeMarkdown(line)+"\n")
		}
	}
	writeBounded(text, "\n", items, maxMarkdown/4)
}

// omitObstacles removes the blockers that a plan lists below its rollouts.
func omitObstacles(c web.Condition, rollouts []web.Rollout) web.Condition {
	c.Blockers = slices.Clone(c.Blockers)
	for _, r := range rollouts {
		for _, o := range r.Findings {
			c.Blockers = slices.DeleteFunc(c.Blockers, func(b web.Blocker) bool {
				isObstacle := b.Code == web.BlockerRolloutBlocked || b.Code == web.BlockerOutOfSync
				return isObstacle && b.Reason == o.Code && strings.HasSuffix(b.Message, o.Text)
			})
		}
	}
	return c
}
