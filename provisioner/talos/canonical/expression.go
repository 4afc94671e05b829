package canonical

import (
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/parser"
	taloscel "github.com/siderolabs/talos/pkg/machinery/cel"
)

// matching returns the items for which a selector is true.
func matching[T any](selector taloscel.Expression, env *cel.Env, items []T, variables func(T) map[string]any) (found []T, err error) {
	if len(items) == 0 || selector.IsZero() {
		return nil, nil
	}
	if err := selector.ParseBool(env); err != nil {
		return nil, err
	}
	for _, item := range items {
		matches, err := selector.EvalBool(env, variables(item))
		if err != nil {
			return nil, err
		}
		if matches {
			found = append(found, item)
		}
	}
	return found, nil
}

// conditions splits a selector at && and returns the parts sorted, each in one spelling. A text that
// cannot be parsed is one part.
func conditions(selector string, env *cel.Env) (parts []string) {
	parsed, issues := env.Parse(selector)
	if issues.Err() != nil {
		return []string{selector}
	}
	tree := parsed.NativeRep()
	for queue := []ast.Expr{tree.Expr()}; len(queue) > 0; queue = queue[1:] {
		if call := queue[0].AsCall(); call.FunctionName() == operators.LogicalAnd {
			queue = append(queue, call.Args()...)
			continue
		}
		text, err := parser.Unparse(plainCondition(queue[0]), tree.SourceInfo(), parser.WrapOnColumn(1<<30))
		if err != nil {
			return []string{selector}
		}
		if name := queue[0].AsCall().FunctionName(); name == operators.LogicalOr || name == operators.Conditional {
			text = "(" + text + ")"
		}
		parts = append(parts, text)
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// plainCondition spells both "A" == x and glob("A", x) as x == "A".
func plainCondition(e ast.Expr) ast.Expr {
	call := e.AsCall()
	if len(call.Args()) != 2 {
		return e
	}
	literal, isText := call.Args()[0].AsLiteral().(types.String)
	if isText && (call.FunctionName() == operators.Equals || call.FunctionName() == "glob" && !strings.Contains(string(literal), "*")) {
		return ast.NewExprFactory().NewCall(e.ID(), operators.Equals, call.Args()[1], call.Args()[0])
	}
	return e
}

func joinConditions(parts []string) string { return strings.Join(parts, " && ") }
