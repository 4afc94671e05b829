package machineconfig

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// Problem is an error in the machine config of a node, with the place in the inventory that names
// the file. It contains no values of the config.
type Problem struct {
	Node    string // "cluster/name"
	Finding inventory.Finding
	cause   error
	located bool // the finding is at the line of a patch
	line    int  // of the cause in the file that the finding names, or 0
}

// Error returns "CLUSTER/NAME: machineConfig (FILE:LINE): message; hint".
func (p *Problem) Error() string {
	text := fmt.Sprintf("%s: %s (%s:%d): %s", p.Node, p.Finding.Field, p.Finding.File, p.Finding.Line, p.Finding.Message)
	if p.Finding.Hint != "" {
		text += "; " + p.Finding.Hint
	}
	return text
}

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.cause }

func problem(n inventory.Node, field string, rule inventory.Rule, hint, format string, args ...any) *Problem {
	cause := fmt.Errorf(format, args...)
	f := findingAt(n, field, inventory.Error, rule, cause.Error(), hint)
	return &Problem{Node: n.ID(), Finding: f, cause: cause}
}

func findingAt(n inventory.Node, field string, severity inventory.Severity, rule inventory.Rule, message, hint string) inventory.Finding {
	o := n.Origin(field)
	if o.File == "" {
		o = inventory.Origin{File: n.File, Line: 1, Column: 1}
	}
	return inventory.Finding{
		Severity: severity, Rule: rule, File: o.File, Line: o.Line, Column: o.Column, Field: field, Message: message, Hint: hint,
	}
}

// syntaxProblem returns an error about the text of a file, with the line that err may have.
func (p Part) syntaxProblem(n inventory.Node, rule inventory.Rule, err error) error {
	found := problem(n, p.field, rule, hintOf(err), "%s: %w", filePlace(p.File, err), bare(err))
	if at, has := errors.AsType[atLine](err); has && !p.Protected { // decrypted text has other lines
		found.line = at.line
	}
	return found
}

// moveInto moves a syntaxProblem from the inventory to its line in the file, if that is in the repository.
func moveInto(file string, err error) error {
	if p, is := errors.AsType[*Problem](err); is && p.line > 0 && file != "" {
		p.Finding.File, p.Finding.Line, p.Finding.Column, p.located = file, p.line, 0, true
	}
	return err
}

// filePlace returns "file:line" if the error has a line, and the file otherwise.
func filePlace(file string, err error) string {
	var at atLine
	if errors.As(err, &at) {
		return fmt.Sprintf("%s:%d", file, at.line)
	}
	return file
}

// bare removes the line from an error, because filePlace shows it.
func bare(err error) error {
	var at atLine
	if errors.As(err, &at) {
		return errors.New(at.message)
	}
	return err
}

// hinted is an error with a hint.
type hinted struct {
	error
	hint string
}

func (h hinted) Unwrap() error { return h.error }

func hintOf(err error) string {
	var h hinted
	if errors.As(err, &h) {
		return h.hint
	}
	return ""
}

// inputRules has the rule for each cause of the reader's errors, except those about the file as a whole.
var inputRules = map[error]inventory.Rule{
	input.ErrNotText: inventory.RuleConfigSyntax, input.ErrEncrypted: inventory.RuleConfigSecret, input.ErrLimit: inventory.RuleConfigLimit,
}

// inputProblem converts an error of the reader.
func inputProblem(n inventory.Node, field string, err error) *Problem {
	e, isInput := errors.AsType[*input.Error](err)
	if !isInput {
		return problem(n, field, inventory.RuleConfigFile, unreadHint(err), "%w", err)
	}
	hint := cmp.Or(e.Hint, unreadHint(err))
	if errors.Is(e, input.ErrEncrypted) && field != "dataFiles" {
		hint += ", or use an exec: command that prints it"
	}
	found := problem(n, field, cmp.Or(inputRules[e.Cause], inventory.RuleConfigFile), hint, "%s", e.Message())
	found.cause = e
	return found
}
