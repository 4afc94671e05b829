package condition

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file arranges the blockers for people, so that the terminal and the dashboard show the same parts.

// Section is one blocker.
type Section struct {
	api.Blocker

	// Title is the cause in one line, and Facts support it.
	Title string
	Facts []string
	// Raw is the error that Facts stand in for, or "".
	Raw string
	// Notes say what to know before the first entry.
	Notes   []string
	Entries []Entry
}

// Entry is one step with its label. It has work by hand, a command, or both.
type Entry struct {
	Label string
	Work  []string
	Step  advice.Step
}

// The labels that are not the case of an alternative.
const (
	labelNext  = "next"
	labelThen  = "then"
	labelLater = "later"
)

// IsAlternative reports whether the label of the entry names a case.
func (e Entry) IsAlternative() bool {
	return !slices.Contains([]string{labelNext, labelThen, labelLater}, e.Label)
}

// Arrange returns a section for each blocker. Only the first has a next step, and no command is repeated.
func Arrange(c api.Condition) []Section {
	sections := make([]Section, 0, len(c.Blockers))
	isShown := map[string]bool{}

	for i, b := range c.Blockers {
		label := labelLater
		if i == 0 {
			label = labelNext
		}

		s := arrangeBlocker(b, label)
		if i == 0 && c.Unprobed && b.Cause != causes.InventoryRejected {
			s.referToHealth(c.Cluster)
		}

		s.Entries = slices.DeleteFunc(s.Entries, func(e Entry) bool {
			command := e.Step.String()
			isRepeated := command != "" && isShown[command] && len(e.Work) == 0
			isShown[command] = true

			return isRepeated
		})
		sections = append(sections, s)
	}

	return sections
}

func arrangeBlocker(b api.Blocker, label string) Section {
	s := Section{Blocker: b, Title: cmp.Or(b.Summary, b.Message), Facts: b.Evidence, Raw: b.Detail}
	if len(s.Facts) == 0 && b.Detail != "" || b.Cause == causes.RolloutFailed && b.Detail != "" {
		s.Facts = append([]string{b.Detail}, b.Evidence...)
		s.Raw = ""
	}

	describesOne := b.Cause == causes.HealthRule || b.Cause == causes.RolloutFailed
	if describesOne && len(b.Nodes) > 1 {
		s.Title += " (likewise " + wording.FoldNames(b.Nodes[1:]) + ")"
	}

	text := advice.BreakLines(b.Step.Text)
	if b.Step.Code == advice.StepByHand {
		s.add(Entry{Label: label, Work: text})
		s.add(Entry{Label: labelThen, Step: b.Step})
	} else {
		s.Notes = text
		s.add(Entry{Label: label, Step: b.Step})
	}

	for _, step := range b.Instead {
		s.add(Entry{Label: step.When, Work: advice.BreakLines(step.Text), Step: step})
	}

	return s
}

func (s *Section) add(e Entry) {
	if len(e.Work) > 0 || e.Step.String() != "" {
		s.Entries = append(s.Entries, e)
	}
}

// referToHealth makes the next step an alternative, because the state does not show a node that is down.
func (s *Section) referToHealth(cluster string) {
	if len(s.Entries) > 0 {
		s.Entries[0].Label = "if no node is down"
	}

	check := Entry{Label: labelNext, Step: advice.Health.Of(cluster).Run().As(advice.StepInspect)}
	s.Entries = slices.Insert(s.Entries, 0, check)
}

// FindCause returns the blocker that says why the machine of a node does not work. Stored advice is outdated beside it.
func FindCause(c api.Condition, node string) (_ api.Blocker, found bool) {
	i := slices.IndexFunc(c.Blockers, func(b api.Blocker) bool { return isAboutOutage(b) && slices.Contains(b.Nodes, node) })
	if i < 0 {
		return api.Blocker{}, false
	}

	return c.Blockers[i], true
}

// isAboutOutage is false for a warning about a node that works, which may have the same cause.
func isAboutOutage(b api.Blocker) bool { return b.Cause.IsOfMachines() && b.Code != api.BlockerWarning }

// ExplainsHealth reports whether a condition has the remedies for the unhealthy nodes, so that their own hints would only repeat
// or contradict it.
func ExplainsHealth(c api.Condition) bool {
	return slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool {
		return isAboutOutage(b) || slices.Contains(causesOfHealth, b.Cause)
	})
}

var causesOfHealth = []causes.Cause{
	causes.HealthRule, causes.RestoreUnfinished, causes.JobUnfinished, causes.InstallFailed, causes.NotInstalled,
	causes.NeverSeen,
}

// WriteHint returns all steps of a blocker as one text.
func WriteHint(b api.Blocker) string {
	return diagnosis.Diagnosis{Next: b.Step, Instead: b.Instead}.Hint()
}
