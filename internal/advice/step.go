package advice

import (
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// StepCode says what kind of work a step is. The codes are part of the API.
type StepCode string

// The codes of steps.
const (
	// StepRun is a command that changes something.
	StepRun StepCode = "run"
	// StepInspect is a command that shows which of the alternatives applies.
	StepInspect StepCode = "inspect"
	// StepWait is a command that ends when the cluster has recovered by itself.
	StepWait StepCode = "wait"
	// StepByHand is work that no command does. A command in such a step follows that work.
	StepByHand StepCode = "by-hand"
)

// Step is one thing that an operator can do. It has at most one of Command, Programs and Line.
type Step struct {
	Code StepCode `json:"code"`
	// When is the case in which an alternative applies, such as "if it will not come back".
	When string `json:"when,omitempty"`
	// Text says what to do or to check before the command.
	Text    string   `json:"text,omitempty"`
	Command *Command `json:"command,omitempty"`
	// Programs are the words of other programs, such as git. Each runs if the previous one has succeeded.
	Programs [][]string `json:"programs,omitempty"`
	// Line is a command that was stored or received as text.
	Line string `json:"line,omitempty"`
}

// Run returns the step that runs the command.
func (c Command) Run() Step { return Step{Code: StepRun, Command: &c} }

// RunPrograms returns the step that runs other programs in turn.
func RunPrograms(programs ...[]string) Step { return Step{Code: StepRun, Programs: programs} }

// RunLine returns the step for a command that only exists as text.
func RunLine(line string) Step { return Step{Code: StepRun, Line: line} }

// ByHand returns a step without a command.
func ByHand(text string) Step { return Step{Code: StepByHand, Text: text} }

// As returns the step with another code.
func (s Step) As(code StepCode) Step {
	s.Code = code

	return s
}

// If returns the step as an alternative.
func (s Step) If(when string) Step {
	s.When = when

	return s
}

// Noting returns the step with what to know or check before it.
func (s Step) Noting(text string) Step {
	s.Text = text

	return s
}

// After returns the step as the end of some work by hand.
func (s Step) After(work string) Step { return s.As(StepByHand).Noting(work) }

// Runs reports whether the step has a command of provision with a verb.
func (s Step) Runs(v Verb) bool { return s.Command != nil && s.Command.Verb == v }

// RunsProgram reports whether the step begins with another program.
func (s Step) RunsProgram(name string) bool { return len(s.Programs) > 0 && s.Programs[0][0] == name }

// Via returns the step with flags at the end of its command of provision, such as those that lead to a daemon.
func (s Step) Via(flags ...string) Step {
	switch {
	case len(flags) == 0:
	case s.Command != nil:
		s.Command = new(s.Command.With(flags...))
	case strings.HasPrefix(s.Line, "provision "):
		s.Line += " " + wording.Command(flags...)
	}

	return s
}

// String returns the command line, quoted for a shell, or "" if the step has none.
func (s Step) String() string {
	if s.Command != nil {
		return s.Command.String()
	}

	lines := make([]string, 0, len(s.Programs))
	for _, words := range s.Programs {
		lines = append(lines, wording.Command(words...))
	}

	return s.Line + strings.Join(lines, " && ")
}

// Sentence returns the step as a part of a hint.
func (s Step) Sentence() string {
	command := s.String()
	if command != "" {
		command = "run `" + command + "`"
	}

	text := JoinHints(s.Text, command)
	if s.When == "" {
		return text
	}

	return s.When + ", " + text
}

// JoinHints returns one hint with the parts that are not empty.
func JoinHints(parts ...string) string {
	var kept []string

	for _, part := range parts {
		if part != "" {
			kept = append(kept, part)
		}
	}

	return strings.Join(kept, "; ")
}

// BreakLines lays a hint out with one clause, and at most one command, in a line.
func BreakLines(hint string) (lines []string) {
	var (
		start      int
		isInCode   bool
		commandEnd int // of the last command in this line, or 0
	)

	for i := range len(hint) {
		switch {
		case hint[i] == '`' && isInCode:
			isInCode = false
			commandEnd = i + 1
		case hint[i] == '`':
			isInCode = true

			if commandEnd > 0 {
				commandEnd += len(hint[commandEnd:i]) - len(strings.TrimLeft(hint[commandEnd:i], ",.:"))
				lines = append(lines, strings.TrimSpace(hint[start:commandEnd]))
				start = commandEnd
			}
		case !isInCode && strings.HasPrefix(hint[i:], "; "):
			lines = append(lines, strings.TrimSpace(hint[start:i]))
			start = i + 1
			commandEnd = 0
		}
	}

	if rest := strings.TrimSpace(hint[start:]); rest != "" {
		lines = append(lines, rest)
	}

	return lines
}
