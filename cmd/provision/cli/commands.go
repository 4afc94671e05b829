package cli

import (
	"slices"

	"github.com/spf13/cobra"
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
	eachCommand(rootCommand(&app{}), func(c *cobra.Command) {
		if !c.Runnable() || c.Name() == guardCommandName {
			return
		}
		r := ruleOf(pathBelow(c))
		commands = append(commands, Command{
			Command: c, Path: pathBelow(c), Formats: r.formats, IsGroup: isGroup(c), SelectsCluster: slices.Contains(r.selects, "cluster"),
			TakesNode: r.argument == aNode, TakesClusterOrNodes: r.argument == clusterOrNodes,
		})
	})
	return commands
}
