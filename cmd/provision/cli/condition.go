package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// conditions returns those of a cluster, or of all.
func (s *session) conditions(ctx context.Context, d daemonClient, cluster string) ([]api.Condition, error) {
	all, err := d.Conditions(ctx, cluster)

	return s.adaptConditions(d, all), err
}

func (s *session) adaptConditions(d daemonClient, all []api.Condition) []api.Condition {
	for i := range all {
		if d.own() && s.cloneIsStale.Load() { // the remedies would follow from outdated files
			all[i] = adviseOnlyPull(all[i])
		}
		if s.asJSON || s.printsMarkdown() { // for a terminal, formatStep does more
			all[i] = all[i].Via(s.flags.location()...)
		}
	}

	// Without a daemon, a line that has nothing to report would be on every screen.
	return slices.DeleteFunc(all, func(c api.Condition) bool { return d.own() && len(c.Blockers) == 0 && c.Running == "" })
}

// condition returns that of one cluster, or nil.
func (s *session) condition(ctx context.Context, d daemonClient, cluster string) (*api.Condition, error) {
	all, err := s.conditions(ctx, d, cluster)
	if len(all) == 0 {
		return nil, err
	}
	return &all[0], err
}

// diagnose is condition after a new probe. A daemon that this token may only read gives its last one.
func (s *session) diagnose(ctx context.Context, d daemonClient, cluster string) (*api.Condition, error) {
	var (
		c   api.Condition
		err error
	)

	s.meanwhile(func() string { return "probing the nodes of " + cluster }, func() { c, err = d.Diagnose(ctx, cluster) })
	if err != nil {
		s.log.Info("the nodes were not probed again", "error", err)

		return s.condition(ctx, d, cluster)
	}

	if all := s.adaptConditions(d, []api.Condition{c}); len(all) > 0 {
		return &all[0], nil
	}

	return nil, nil
}

// diagnoseFailure lets a job that was refused or has failed end with the condition of its cluster. It returns err.
func (s *session) diagnoseFailure(ctx context.Context, d daemonClient, err error) error {
	status, isStatus := errors.AsType[*statusError](err)
	hasFailed := isStatus && (status.status == exitFailed || status.status == exitRefused)
	if !hasFailed || s.asJSON || s.printsMarkdown() || ctx.Err() != nil {
		return err
	}

	c, _ := s.diagnose(ctx, d, s.flags.cluster) // the error of the job is what matters
	if c == nil || len(c.Blockers) == 0 || c.Blockers[0].Cause == causes.RolloutPending {
		return err
	}

	s.epilogue = func() {
		say(s.errOut, "\n")
		s.printConditions(s.errOut, *c)
	}

	return err
}

const (
	hintPrefix = "  -> "
	// stepIndent puts a line below the text of a step.
	stepIndent = "      "
)

// formatStep returns the command of a step as this operator has to type it.
func (s *session) formatStep(step advice.Step) string {
	switch {
	case step.RunsProgram("git"):
		return s.enterClone(step.String())
	case step.Command == nil:
		return s.flags.placeStored(step.String())
	}

	line := s.flags.formatCommand(*step.Command)
	if step.Runs(advice.PowerOn) {
		line += s.describePowerOnAtDaemon(*step.Command)
	}

	return line
}

// conditionList words a condition for terminals and comments.
func conditionList(c api.Condition, formatStep func(advice.Step) string) risk {
	list := risk{heading: c.Headline()}
	if !c.Since.IsZero() {
		list.heading += ", since " + c.Since.Local().Format(time.DateTime)
	}

	list.lines = slices.DeleteFunc([]string{c.Running, c.Message}, func(text string) bool { return text == "" })
	for _, section := range condition.Arrange(c) {
		list.lines = append(list.lines, listSection(section, formatStep)...)
	}
	list.lines = append(list.lines, backlog.DescribeDaemonWork(c.Work)...)

	return list
}

func listSection(section condition.Section, formatStep func(advice.Step) string) []string {
	facts := slices.Clone(section.Facts)
	if len(facts) > 0 && !section.Seen.IsZero() {
		facts[0] += " (seen " + age(section.Seen, time.Now()) + " ago)"
	}

	list := []string{section.Title}
	for _, fact := range facts {
		for line := range strings.Lines(fact) {
			list = append(list, "  "+strings.TrimRight(line, "\n"))
		}
	}
	for _, note := range section.Notes {
		list = append(list, hintPrefix+note)
	}

	for _, entry := range section.Entries {
		texts := slices.Clone(entry.Work)
		if command := formatStep(entry.Step); command != "" {
			texts = append(texts, strings.Split(command, "\n")...)
		}

		if entry.IsAlternative() {
			list = append(list, entry.Label+":")
		} else {
			list = append(list, entry.Label+": "+texts[0])
			texts = texts[1:]
		}

		for _, text := range texts {
			list = append(list, stepIndent+strings.TrimSpace(text))
		}
	}

	return list
}

// printConditions ends with an empty line, unless there are none.
func (s *session) printConditions(w io.Writer, all ...api.Condition) {
	for i, c := range all {
		list := conditionList(c, s.formatStep)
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
func (s *session) tellCondition(ctx context.Context, d daemonClient) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the daemon of another command ends with its work
	defer cancel()
	if c, _ := s.condition(ctx, d, s.flags.cluster); c != nil && c.Status != api.ConditionUnknown {
		s.printConditions(s.errOut, *c)
	}
}

// adviseFromToday returns the hint that the last job has left on a node, or "" if the condition has newer advice.
func adviseFromToday(n store.Node, h api.NodeHealth, c api.Condition, history []store.Past) string {
	_, hasCause := condition.FindCause(c, n.Name)
	isRepeated := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool {
		hasHint := b.Cause == causes.InstallFailed && b.Step.Text == n.Hint

		return (b.Code == api.BlockerRolloutFailed || hasHint) && slices.Contains(b.Nodes, n.Name)
	})
	if hasCause || isRepeated || n.Hint == "" || condition.IsOvercome(n, h, c) {
		return ""
	}

	isOpen := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool { return b.Run == n.Run })
	hasEnded := slices.ContainsFunc(history, func(past store.Past) bool {
		return past.ID == n.Run && past.Upgrade && past.Outcome != store.PastRunning
	})
	if hasEnded && !isOpen && n.State == string(lifecycle.Failed) {
		return "its rollout has ended: " + advice.Plan.Of(n.Cluster).Inline() + " shows what is left to do"
	}

	return n.Hint
}

// withAdviceOfToday leaves the nodes only those hints that the conditions neither have nor outdate.
func (f fleetStatus) withAdviceOfToday(nodes []heldNode) []heldNode {
	conditions := make(map[string]api.Condition, len(f.conditions))
	for _, c := range f.conditions {
		conditions[c.Cluster] = c
	}

	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		c := conditions[n.Cluster]
		nodes[i].Hint = adviseFromToday(n.Node, n.Health, c, f.history)

		if condition.ExplainsHealth(c) {
			nodes[i].Health.Hint = ""
		}
		if _, hasCause := condition.FindCause(c, n.Name); hasCause {
			nodes[i].StaleEtcd = nil
		}
	}

	return nodes
}

// writeCondition adds a condition to a comment. It leaves out one that only repeats the rollouts of the plan.
func writeCondition(text *strings.Builder, c *api.Condition) {
	if c == nil || c.Status == api.ConditionOutOfSync {
		return
	}
	list := conditionList(*c, advice.Step.String)
	say(text, "\n**%s**\n", escapeMarkdown(list.heading))
	items := make([]string, 0, len(list.lines))
	for _, line := range list.lines {
		switch hint, isHint := strings.CutPrefix(line, hintPrefix); {
		case isHint:
			items = append(items, "  → "+escapeMarkdown(hint)+"\n")
		case strings.HasPrefix(line, " "):
			items = append(items, "  "+escapeMarkdown(strings.TrimSpace(line))+"\n")
		default:
			items = append(items, "- "+escapeMarkdown(line)+"\n")
		}
	}
	writeBounded(text, "\n", items, maxMarkdown/4)
}
