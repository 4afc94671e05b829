package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// Command says what a command accepts. With it, the fleet tests try a rule on every command, also on a new one.
type Command struct {
	*cobra.Command
	Path           string   // without the program's name
	Formats        []string // values of -o
	IsGroup        bool
	SelectsCluster bool
	// These say what its argument names.
	TakesNode           bool
	TakesClusterOrNodes bool
}

// ListCommands returns the commands that a user can run.
func ListCommands() []Command {
	var commands []Command
	session.EachCommand(rootCommand(&session.App{}), func(c *cobra.Command) {
		if !c.Runnable() || c.Name() == session.GuardCommandName {
			return
		}
		r := session.RuleOf(session.PathBelow(c))
		commands = append(commands, Command{
			Command: c, Path: session.PathBelow(c), Formats: r.Formats, IsGroup: session.IsGroup(c), SelectsCluster: slices.Contains(r.Selects, "cluster"),
			TakesNode: r.Argument == session.ANode, TakesClusterOrNodes: r.Argument == session.ClusterOrNodes,
		})
	})
	return commands
}

// Selection is what a command line names.
type Selection struct{ Command, Cluster, Nodes string }

// Parse checks a command line as Run does, and runs nothing.
func Parse(args []string) (Selection, error) {
	a := &session.App{}
	c, rest, err := rootCommand(a).Find(args)
	if err != nil {
		return Selection{}, err
	}
	c.InitDefaultHelpFlag()
	if err := c.ParseFlags(rest); err != nil {
		return Selection{}, err
	}
	positional := c.Flags().Args()
	for _, err := range []error{c.ValidateArgs(positional), c.ValidateFlagGroups(), session.RefuseIdle(c)} {
		if err != nil {
			return Selection{}, err
		}
	}
	named := Selection{Command: session.PathBelow(c), Cluster: a.Flags.Cluster, Nodes: a.Flags.Nodes}
	if len(positional) == 0 {
		return named, nil
	}
	switch session.RuleOf(named.Command).Argument {
	case session.ACluster:
		named.Cluster = positional[0]
	case session.ANode, session.SomeNodes, session.AnyNodes:
		named.Nodes = positional[0]
	default:
	}
	return named, nil
}
