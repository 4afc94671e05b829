package clustercmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// The first characters of the lines of a diff that are no values.
const markNodes, markKey, markProblem = '#', '@', '!'

// diffLine is a line of a diff. Its mark is one of the above, or "-", "+" or a space for a value.
type diffLine struct {
	mark byte
	text string
}

// diffLines returns the differences of each group of nodes that have the same.
func diffLines(diffs []health.ConfigDiff) []diffLine {
	byName := make(map[string]health.ConfigDiff, len(diffs))
	sameness := func(d health.ConfigDiff) string {
		byName[d.Node] = d
		parts := append([]string{d.Refusal, d.Unknown}, d.NotCompared...)
		for _, c := range d.Changes {
			parts = append(append(parts, keyHeading(c.Key, nil)), c.Diff...)
		}
		return strings.Join(parts, "\n")
	}
	var all []diffLine
	for _, g := range session.Grouped(diffs, sameness, func(d health.ConfigDiff) string { return d.Node }) {
		d := byName[g.Names[0]]
		if len(d.Changes) == 0 && d.Refusal == "" && d.Unknown == "" && len(d.NotCompared) == 0 {
			continue
		}
		all = append(all, diffLine{markNodes, session.FoldNames(g.Names)})
		for i, c := range d.Changes {
			var setBy []string
			for _, name := range g.Names {
				setBy = append(setBy, byName[name].Changes[i].SetBy...)
			}
			all = append(all, diffLine{markKey, keyHeading(c.Key, setBy)})
			for _, line := range c.Diff {
				all = append(all, diffLine{line[0], line[1:]})
			}
		}
		if d.Refusal != "" {
			all = append(all, diffLine{markProblem, "REFUSED: " + d.Refusal})
		}
		if d.Unknown != "" {
			all = append(all, diffLine{markProblem, "not compared: " + d.Unknown})
		}
		if len(d.NotCompared) > 0 {
			all = append(all, diffLine{markProblem, "kept and not compared, because this version of provision cannot read it: " + strings.Join(d.NotCompared, ", ")})
		}
		if d.Hint != "" {
			all = append(all, diffLine{markProblem, "-> " + d.Hint})
		}
	}
	return all
}

// keyHeading names a key with its effect, and the first of its sources. Each node of a group may have its own.
func keyHeading(k compare.Key, setBy []string) string {
	const named = 3
	heading := k.String()
	if effect := string(k.Effect); effect != "" {
		if k.Breaks != "" {
			effect += " " + k.Breaks
		}
		if k.Needs != "" {
			effect += ", needs " + k.Needs
		}
		if k.Reboot && k.Effect != compare.EffectReboot {
			effect += ", needs a reboot"
		}
		heading += " (effect: " + effect + ")"
	}
	switch setBy = slices.Compact(slices.Sorted(slices.Values(setBy))); {
	case len(setBy) > named:
		return fmt.Sprintf("%s by %s and %d more", heading, strings.Join(setBy[:named], ", "), len(setBy)-named)
	case len(setBy) > 0:
		return heading + " by " + strings.Join(setBy, ", ")
	}
	return heading
}

// palette paints the lines of a diff on a terminal. The zero value leaves them plain.
type palette struct{ terminal io.Writer }

func paletteOf(w io.Writer) palette {
	if out := session.TerminalOf(w); out != nil && session.AllowsColor() && session.AbleTerm(os.Getenv("TERM")) {
		return palette{out}
	}
	return palette{}
}

// diffStyles are the colors of git diff.
var diffStyles = map[byte]ansi.Style{
	markNodes: ansi.Style{}.Bold(), markKey: ansi.Style{}.ForegroundColor(ansi.Cyan), markProblem: ansi.Style{}.ForegroundColor(ansi.Yellow),
	'-': ansi.Style{}.ForegroundColor(ansi.Red), '+': ansi.Style{}.ForegroundColor(ansi.Green),
}

// print writes colors to the terminal itself, because w would escape them.
func (p palette) print(w io.Writer, mark byte, text string) {
	if style, painted := diffStyles[mark]; painted && p.terminal != nil {
		_, _ = fmt.Fprintln(p.terminal, style.Styled(wording.EscapeLine(text)))
		return
	}
	session.Say(w, "%s\n", text)
}

// printDiffs prints the nodes with the same differences together.
func printDiffs(w io.Writer, diffs []health.ConfigDiff, p palette) {
	all := diffLines(diffs)
	for i, l := range all {
		switch l.mark {
		case markNodes:
			p.print(w, l.mark, l.text+":")
		case markKey, markProblem:
			p.print(w, l.mark, "  "+l.text)
		default:
			p.print(w, l.mark, "  "+string(l.mark)+" "+l.text)
		}
		if i == len(all)-1 || all[i+1].mark == markNodes {
			session.Say(w, "\n")
		}
	}
	var differ, reboots, unknown int
	for _, d := range diffs {
		switch {
		case d.Unknown != "":
			unknown++
		case d.Reboot:
			differ, reboots = differ+1, reboots+1
		case len(d.Keys) > 0:
			differ++
		}
	}
	session.Say(w, "%d in sync, %d to change, %d of them with a reboot, %d not compared\n", len(diffs)-differ-unknown, differ, reboots, unknown)
}

// refuseInvalid validates the configs that would change, because a diff of one that cannot be applied misleads.
func refuseInvalid(s *session.Session, diffs []health.ConfigDiff) error {
	changing := map[string]bool{}
	for _, d := range diffs {
		changing[d.Node] = len(d.Keys) > 0
	}
	nodes := slices.DeleteFunc(slices.Clone(s.Selected), func(n inventory.Node) bool { return !changing[n.Name] })
	if len(nodes) == 0 {
		return nil
	}
	findings, err := session.CheckMachineConfigs(s.App, s.Config, nodes)
	if findings = machineconfig.OfRunningNodes(findings); err != nil || len(findings) == 0 {
		return err
	}
	s.PrintFindings(findings)
	return session.UsageError("the machine configs have errors, so they cannot be applied")
}

// diffsForComment compares the machine configs of a plan in Markdown once more, for their values. The daemon's API has
// none, so that its tokens open no config, and a plan from another process has only keys.
func diffsForComment(ctx context.Context, s *session.Session, d session.Daemon, p wholePlan) (diffs []health.ConfigDiff) {
	configures := func(r api.Rollout) bool { return kinds.Of(r.Kind).Configures }
	if !s.PrintsMarkdown() || !d.Own() || !slices.ContainsFunc(p.Rollouts, configures) {
		return nil
	}
	r, err := health.Open(p.Cluster, s.Selected, session.ConfigsOf(&s.Config))
	if err == nil {
		if known, err := d.Machines(ctx); err == nil { // otherwise, a removed node is only not compared
			r.SetMachines(known)
		}
		s.Meanwhile(func() string { return "comparing the machine configs" }, func() { diffs, err = r.Diff(ctx, func() {}) })
	}
	if err != nil {
		session.Say(s.ErrOut, "warning: the plan omits machine config values: %v\n", err)
	}
	return slices.DeleteFunc(diffs, func(d health.ConfigDiff) bool { return len(d.Changes) == 0 }) // the plan names those that were not compared
}

// writeDiffBlock writes the differences as a block of code, until the text has reached the limit. Its fence is longer than
// any run of backticks in it, so no value can end it.
func writeDiffBlock(text *strings.Builder, diffs []health.ConfigDiff, limit int) {
	const widest, mostPerKey, frame = 300, 200, 1000
	all := diffLines(diffs)
	if len(all) == 0 {
		return
	}
	var block strings.Builder
	left, ofKey, isFull := 0, 0, false
	for _, l := range all {
		line := string(l.mark) + " " + l.text
		if ofKey++; l.mark == markKey {
			line = "@@ " + l.text + " @@"
		}
		if strings.ContainsRune("#@!", rune(l.mark)) {
			ofKey = 0
		}
		line = wording.Clip(wording.EscapeLine(line), widest)
		switch isFull = isFull || text.Len()+block.Len()+len(line)+frame > limit; {
		case isFull || ofKey > mostPerKey+1:
			left++
		case ofKey > mostPerKey: // one long manifest must not push the other keys out
			left++
			block.WriteString("! the rest of this key is omitted\n")
		default:
			block.WriteString(line + "\n")
		}
	}
	fence := "```"
	for strings.Contains(block.String(), fence) {
		fence += "`"
	}
	text.WriteString("\n**Machine configs** (`-` running, `+` inventory)\n\n" + fence + "diff\n" + block.String() + fence + "\n")
	if left > 0 {
		session.Say(text, "\n… and %d more lines: `provision config diff` shows them all.\n", left)
	}
}
