package session

import (
	"strings"

	"github.com/spf13/cobra"
)

// EachCommand calls visit for a command and all commands below it.
func EachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		EachCommand(child, visit)
	}
}

// PathBelow returns the path of a command without the program's name, such as "inventory show".
func PathBelow(c *cobra.Command) string {
	_, below, _ := strings.Cut(c.CommandPath(), " ")
	return below
}

// Group returns a command that only contains others. By itself, it prints its help.
func Group(c *cobra.Command, children ...*cobra.Command) *cobra.Command {
	c.Args = cobra.NoArgs
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(children...)
	return c
}
