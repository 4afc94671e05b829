package session

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// Conditions returns those of a cluster, or of all. Without a daemon, it omits those that have nothing to report.
func (s *Session) Conditions(ctx context.Context, d Daemon, cluster string) ([]api.Condition, error) {
	all, err := s.AllConditions(ctx, d, cluster)

	return omitQuiet(d, all), err
}

// AllConditions omits none.
func (s *Session) AllConditions(ctx context.Context, d Daemon, cluster string) ([]api.Condition, error) {
	all, err := d.Conditions(ctx, cluster)

	return s.adaptConditions(d, all), err
}

func (s *Session) adaptConditions(d Daemon, all []api.Condition) []api.Condition {
	for i := range all {
		if d.Own() && s.CloneIsStale.Load() { // the remedies would follow from outdated files
			all[i] = adviseOnlyPull(all[i])
		}
		if s.AsJSON || s.PrintsMarkdown() { // for a terminal, formatStep does more
			all[i] = all[i].Via(s.Flags.Location()...)
		}
	}

	return all
}

// omitQuiet keeps a line that has nothing to report off every screen of a host without a daemon.
func omitQuiet(d Daemon, all []api.Condition) []api.Condition {
	return slices.DeleteFunc(all, func(c api.Condition) bool { return d.Own() && len(c.Blockers) == 0 && c.Running == "" })
}

// Condition returns that of one cluster, or nil.
func (s *Session) Condition(ctx context.Context, d Daemon, cluster string) (*api.Condition, error) {
	all, err := s.Conditions(ctx, d, cluster)
	if len(all) == 0 {
		return nil, err
	}
	return &all[0], err
}

// Diagnose is condition after a new probe. A daemon that this token may only read gives its last one.
func (s *Session) Diagnose(ctx context.Context, d Daemon, cluster string) (*api.Condition, error) {
	var (
		c   api.Condition
		err error
	)

	s.Meanwhile(func() string { return "probing the nodes of " + cluster }, func() { c, err = d.Diagnose(ctx, cluster) })
	if err != nil {
		s.Log.Info("the nodes were not probed again", "error", err)

		return s.Condition(ctx, d, cluster)
	}

	if all := omitQuiet(d, s.adaptConditions(d, []api.Condition{c})); len(all) > 0 {
		return &all[0], nil
	}

	return nil, nil
}

const (
	// HintPrefix begins the line with the remedy for a problem.
	HintPrefix = "  -> "
	// stepIndent puts a line below the text of a step.
	stepIndent = "      "
)

// formatStep returns the command of a step as this operator has to type it.
func (s *Session) formatStep(step advice.Step) string {
	switch {
	case step.RunsProgram("git"):
		return enterClone(s.App, step.String())
	case step.Command == nil:
		return s.Flags.placeStored(step.String())
	}

	line := s.Flags.formatCommand(*step.Command)
	if step.Runs(advice.PowerOn) {
		line += s.describePowerOnAtDaemon(*step.Command)
	}

	return line
}

// ConditionList words a condition for terminals and comments.
func ConditionList(c api.Condition, formatStep func(advice.Step) string) Risk {
	list := Risk{Heading: c.Headline()}
	if !c.Since.IsZero() {
		list.Heading += ", since " + c.Since.Local().Format(time.DateTime)
	}

	list.Lines = slices.DeleteFunc([]string{c.Running, c.Message}, func(text string) bool { return text == "" })
	for _, section := range condition.Arrange(c) {
		list.Lines = append(list.Lines, listSection(section, formatStep)...)
	}
	list.Lines = append(list.Lines, backlog.DescribeDaemonWork(c.Work)...)

	return list
}

func listSection(section condition.Section, formatStep func(advice.Step) string) []string {
	facts := slices.Clone(section.Facts)
	if len(facts) > 0 && !section.Seen.IsZero() {
		facts[0] += " (seen " + Age(section.Seen, time.Now()) + " ago)"
	}

	list := []string{section.Title}
	for _, fact := range facts {
		for line := range strings.Lines(fact) {
			list = append(list, "  "+strings.TrimRight(line, "\n"))
		}
	}
	for _, note := range section.Notes {
		list = append(list, HintPrefix+note)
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

// PrintConditions ends with an empty line, unless there are none.
func (s *Session) PrintConditions(w io.Writer, all ...api.Condition) {
	for i, c := range all {
		list := ConditionList(c, s.formatStep)
		if len(list.Lines) == 0 {
			Say(w, "%s\n", list.Heading)
		} else {
			SayList(w, list.Heading, list.Lines)
		}
		if len(list.Lines) > 0 || i == len(all)-1 {
			Say(w, "\n")
		}
	}
}

// Risk is a part of a plan that a person must read before saying yes. The table, the Markdown and the
// question all show the same ones.
type Risk struct {
	Heading string
	Lines   []string
}
