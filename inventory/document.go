package inventory

import (
	"cmp"
	"errors"
	"fmt"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
)

func at(node *yaml.Node, rule Rule, field, message, hint string) Finding {
	return Finding{Rule: rule, Line: node.Line, Column: node.Column, Field: field, Message: message, Hint: hint}
}

// resolve follows an alias. One level is enough, because an alias cannot refer to an alias.
func resolve(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode && node.Alias != nil {
		return node.Alias
	}
	return node
}

func isNull(node *yaml.Node) bool {
	return node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null"
}

// describe says what was found instead of the expected value.
func describe(node *yaml.Node) string {
	switch node.Kind {
	case yaml.SequenceNode:
		return "a list"
	case yaml.MappingNode:
		return "a mapping"
	default:
		return fmt.Sprintf("the string %q", wording.Excerpt(node.Value))
	}
}

// inputRules has the rule for each cause of the reader's errors.
var inputRules = map[error]Rule{
	input.ErrTooLarge: RuleTooLarge, input.ErrNotText: RuleNotUTF8, input.ErrSyntax: RuleSyntax, input.ErrLimit: RuleAliases,
}

// inputFinding converts an error of the reader.
func inputFinding(err error) Finding {
	e, _ := errors.AsType[*input.Error](err)
	return Finding{Rule: cmp.Or(inputRules[e.Cause], RuleUnreadable), Line: max(e.Line, 1), Message: "the file " + e.Problem, Hint: e.Hint}
}
