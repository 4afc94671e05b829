package machineconfig

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	syntax "text/template/parse"
)

// The library either fails at every missing key, or at none. So a template is rewritten: the arguments of the functions
// that exist for missing values are looked up by optionalName, and what it prints passes presentName.
const optionalName, presentName = "_optional", "_present"

var takeMissing = []string{"default", "coalesce", "empty", "required"}

// optional returns the value below some keys, or nil.
func optional(value any, keys ...string) any {
	for _, key := range keys {
		m, _ := anyMap(value)
		value = m[key]
	}
	return value
}

// present keeps "<no value>" out of a config. index gives that for a missing key.
func present(line int, value any) (any, error) {
	if value == nil {
		return nil, hinted{atLine{line, "it prints a value that is not set"}, "set the value, or give it a default"}
	}
	return value, nil
}

// refusal is the error of fail and required.
type refusal string

func (r refusal) Error() string { return string(r) }

func required(message string, value any) (any, error) {
	if value == nil || value == "" {
		return nil, refusal(message)
	}
	return value, nil
}

// checkPrinted passes what an action prints to present.
func checkPrinted(action *syntax.ActionNode) error {
	if len(action.Pipe.Decl) > 0 {
		return nil
	}
	check, err := call(presentName, strconv.Itoa(action.Line))
	if err == nil {
		action.Pipe.Cmds = append(action.Pipe.Cmds, check.Pipe.Cmds...)
	}
	return err
}

// allowMissing rewrites a pipeline and those in it.
func allowMissing(pipe *syntax.PipeNode) (err error) {
	if pipe == nil {
		return nil
	}
	for i, command := range pipe.Cmds {
		for _, arg := range command.Args {
			if chain, is := arg.(*syntax.ChainNode); is {
				arg = chain.Node
			}
			inner, _ := arg.(*syntax.PipeNode)
			err = errors.Join(err, allowMissing(inner))
		}
		markSproutCall(pipe, i)
		if name, is := command.Args[0].(*syntax.IdentifierNode); !is || !slices.Contains(takeMissing, name.Ident) {
			continue
		}
		err = errors.Join(err, makeOptional(command.Args[1:]))
		if i == 1 && len(pipe.Cmds[0].Args) == 1 {
			err = errors.Join(err, makeOptional(pipe.Cmds[0].Args))
		}
	}
	return err
}

// makeOptional replaces each .a.b among some arguments by (_optional . "a" "b").
func makeOptional(args []syntax.Node) error {
	for i, arg := range args {
		var root syntax.Node
		var keys []string
		switch n := arg.(type) {
		case *syntax.FieldNode:
			root, keys = &syntax.DotNode{NodeType: syntax.NodeDot, Pos: n.Pos}, n.Ident
		case *syntax.VariableNode:
			variable := *n
			root, keys, variable.Ident = &variable, n.Ident[1:], n.Ident[:1]
		case *syntax.ChainNode:
			root, keys = n.Node, n.Field
		case *syntax.PipeNode:
			if len(n.Cmds) == 1 && len(n.Cmds[0].Args) == 1 {
				if err := makeOptional(n.Cmds[0].Args); err != nil {
					return err
				}
			}
		}
		if len(keys) == 0 {
			continue
		}
		lookup, err := call(optionalName, ".")
		if err != nil {
			return err
		}
		command := lookup.Pipe.Cmds[0]
		command.Args[1] = root
		for _, key := range keys {
			command.Args = append(command.Args, &syntax.StringNode{NodeType: syntax.NodeString, Quoted: strconv.Quote(key), Text: key})
		}
		args[i] = lookup.Pipe
	}
	return nil
}

// call returns a call of a function as the parser would make it.
func call(function, argument string) (*syntax.ActionNode, error) {
	trees, err := syntax.Parse(function, fmt.Sprintf("{{%s %s}}", function, argument), "", "", map[string]any{function: true})
	if err != nil {
		return nil, err
	}
	return trees[function].Root.Nodes[0].(*syntax.ActionNode), nil //nolint:forcetypeassert // the text is one action
}
