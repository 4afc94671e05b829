package maintenance

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"

	"github.com/talos-provision/provision/internal/wording"
)

// Expression is a condition in CEL (https://cel.dev) on an object of Kubernetes.
type Expression string

// parts are the parts of an object by which an expression can begin.
func parts() []string {
	return []string{"apiVersion", "kind", "metadata", "spec", "status", "data", "object"}
}

const (
	// maxCost bounds an expression that is evaluated: far more than any that a person writes needs.
	maxCost = 10_000_000
	// maxShown bounds what is told of one value.
	maxShown = 120
)

// environment knows the parts of an object, of any type, and what CEL itself has.
var environment = sync.OnceValues(func() (*cel.Env, error) {
	env, err := cel.NewEnv(cel.OptionalTypes(), cel.CrossTypeNumericComparisons(true))
	for _, part := range parts() {
		if err == nil {
			env, err = env.Extend(cel.Variable(part, cel.DynType))
		}
	}
	return env, err
})

// UnmarshalText implements encoding.TextUnmarshaler. It compiles the expression, so that a mistake is
// reported before an upgrade begins.
func (e *Expression) UnmarshalText(text []byte) error {
	*e = Expression(text)
	_, _, err := e.compile()
	return err
}

func (e Expression) compile() (*cel.Ast, cel.Program, error) {
	env, err := environment()
	if err != nil {
		return nil, nil, err
	}
	compiled, issues := env.Compile(string(e))
	if issues.Err() != nil {
		first := issues.Errors()[0]
		return nil, nil, fmt.Errorf("%q has an error at character %d, %s: write a condition on a field of the object, such as status.phase == \"Ready\"",
			e, first.Location.Column()+1, strings.ReplaceAll(first.Message, "\n", " "))
	}
	if t := compiled.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, nil, fmt.Errorf("%q returns a value of type %s: write a condition, which is true or false", e, t)
	}
	program, err := env.Program(compiled, cel.EvalOptions(cel.OptTrackState), cel.CostLimit(maxCost), cel.InterruptCheckFrequency(100))
	return compiled, program, err
}

// Condition is an expression that is ready for many objects.
type Condition struct {
	Expression
	compiled *cel.Ast
	program  cel.Program
}

// Condition compiles the expression.
func (e Expression) Condition() (Condition, error) {
	compiled, program, err := e.compile()
	return Condition{e, compiled, program}, err
}

// Holds returns nil if the condition is true for an object. If not, the error has the values that it saw.
func (c Condition) Holds(ctx context.Context, object map[string]any) error {
	input := map[string]any{"object": object}
	for _, part := range parts() {
		if value, there := object[part]; there {
			input[part] = value
		} else if part != "object" {
			input[part] = map[string]any{}
		}
	}
	result, details, err := c.program.ContextEval(ctx, input)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("%s cannot be evaluated: %w", c.Expression, err)
	case result == types.True:
		return nil
	case result != types.False:
		return fmt.Errorf("%s is neither true nor false", c.Expression)
	}
	values := seen(c.compiled, details)
	if len(values) == 0 {
		return fmt.Errorf("%s is false", c.Expression)
	}
	return fmt.Errorf("%s is false: %s", c.Expression, strings.Join(values, ", "))
}

// seen are the values of the object's fields that the expression has looked at, but for lists and mappings.
func seen(compiled *cel.Ast, details *cel.EvalDetails) []string {
	var seen []string
	ast.PostOrderVisit(compiled.NativeRep().Expr(), ast.NewExprVisitor(func(x ast.Expr) {
		path := pathOf(x)
		value, evaluated := details.State().Value(x.ID())
		if path == "" || !evaluated {
			return
		}
		var text string
		switch value := value.(type) {
		case types.String:
			text = fmt.Sprintf("%q", Shortened(string(value)))
		case types.Bool, types.Int, types.Double:
			text = fmt.Sprint(value)
		default:
			return
		}
		if text = path + " is " + text; !slices.Contains(seen, text) {
			seen = append(seen, text)
		}
	}))
	return seen
}

// pathOf is such as status.ceph.health; "" for what is no field of the object.
func pathOf(x ast.Expr) string {
	if x.Kind() == ast.IdentKind && slices.Contains(parts(), x.AsIdent()) {
		return x.AsIdent()
	}
	if x.Kind() != ast.SelectKind || x.AsSelect().IsTestOnly() {
		return ""
	}
	above := pathOf(x.AsSelect().Operand())
	if above == "" {
		return ""
	}
	return above + "." + x.AsSelect().FieldName()
}

// Shortened is the beginning of a long text.
func Shortened(text string) string {
	return wording.Clip(text, maxShown)
}
