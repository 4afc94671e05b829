package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
)

// suggest adds the most likely correction to the errors about commands, arguments and flags, for root and all
// commands below it.
func suggest(a *session.App, root *cobra.Command) {
	root.SetFlagErrorFunc(flagError)
	session.EachCommand(root, func(c *cobra.Command) {
		check := c.Args
		if check == nil {
			return
		}
		c.Args = func(c *cobra.Command, args []string) error {
			err := check(c, args)
			switch {
			case err == nil:
				return nil
			case len(args) > 0 && c.HasAvailableSubCommands() && (session.IsGroup(c) || nearestCommand(c, args[0]) != ""):
				return unknownCommand(a, c, args[0])
			case len(args) > 0 && check(c, nil) == nil && check(c, args[:1]) != nil:
				return session.UsageError("%q takes no arguments, but was given %q: see `%s --help`", c.CommandPath(), args[0], c.CommandPath())
			}
			return session.UsageError("%s %v; usage: %s", session.PathBelow(c), err, c.UseLine())
		}
	})
}

// unknownCommand returns the error for a word that is not a command below c.
func unknownCommand(a *session.App, c *cobra.Command, word string) error {
	message := fmt.Sprintf("unknown command %q for %q", word, c.CommandPath())
	if near := nearestCommand(c, word); near != "" {
		return session.UsageError("%s: did you mean `%s`?", message, near)
	}
	if flag := selectingFlag(a, word); flag != "" && !c.HasParent() {
		return session.UsageError("%s: did you mean `provision install %s`?", message, flag)
	}
	return session.UsageError("%s: `%s --help` lists the commands", message, c.CommandPath())
}

// nearestCommand returns the command that a word most likely means, or "" if there is none. It is the closest one
// with exactly this name, or else a similar one below c. Cobra suggests commands too, but not the most
// similar one first: for `provision bmc power onn`, it would begin with "off".
func nearestCommand(c *cobra.Command, word string) string {
	var names []string
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() {
			names = append(names, child.Name())
		}
	}
	for _, other := range slices.Concat(c.Commands(), documented(c), documented(c.Root())) {
		if other.IsAvailableCommand() && strings.EqualFold(other.Name(), word) {
			return other.CommandPath()
		}
	}
	if near := inventory.Nearest(word, names); near != "" {
		return c.CommandPath() + " " + near
	}
	return ""
}

// selectingFlag returns the flag that selects the cluster or node with this name, or "" if there is none.
func selectingFlag(a *session.App, word string) string {
	names := a.Names()
	if slices.Contains(session.ClustersOf(names), word) {
		return "--cluster " + word
	}
	if slices.ContainsFunc(names, func(n inventory.Name) bool { return n.Node == word }) {
		return "--node " + word
	}
	return ""
}

// flagError returns the error for an unknown flag, or for a flag with a wrong value.
func flagError(c *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return session.UsageError("%v; see `%s --help`", err, c.CommandPath())
	}
	name := unknown.GetSpecifiedName()
	if short := unknown.GetSpecifiedShortnames(); short != "" {
		name, _, _ = strings.Cut(short, "=") // many people write -cluster for --cluster
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden || !c.HasParent() { // root hides the flags of install
			names = append(names, f.Name)
		}
	})
	if near := inventory.Nearest(name, names); near != "" && len(name) > 1 {
		return session.UsageError("%v: did you mean --%s?", err, near)
	}
	if others := commandsWith(c.Root(), name); len(others) > 0 {
		return session.UsageError("%v: it is a flag of `%s`", err, strings.Join(others, "`, `"))
	}
	return session.UsageError("%v: see `%s --help`", err, c.CommandPath())
}

// commandsWith returns the first few commands that have their own flag with this name.
func commandsWith(root *cobra.Command, flag string) []string {
	const shown = 3
	var paths []string
	for _, c := range documented(root) {
		if f := c.LocalFlags().Lookup(flag); f != nil && !f.Hidden && len(paths) < shown {
			paths = append(paths, c.CommandPath())
		}
	}
	return paths
}
