package session

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/internal/wording"
)

// limit is the kind of a flag that says which machines or cards a command works on, or how far.
type limit struct {
	list     bool // its values add up; otherwise it takes one
	optional bool // it selects no nodes, and the empty value means its default
}

// limitingFlags must not lose a value, because the command would do more than was asked (I16).
var limitingFlags = map[string]limit{
	"node": {list: true}, "exclude": {list: true}, "selector": {list: true},
	"reinstall": {list: true}, "canary": {list: true}, "control-planes": {list: true}, "bond-members": {list: true}, "wipe-volumes": {list: true},
	"cluster": {}, "until": {optional: true}, "system": {optional: true}, "bmc": {optional: true},
}

// limitingValue is the value of one of the limitingFlags.
type limitingValue struct {
	pflag.Value
	limit
	given []string
}

// Set refuses an empty value, which usually is a variable that a script has not set.
func (v *limitingValue) Set(text string) error {
	switch {
	case !v.optional && strings.Trim(text, ", \t\r\n") == "":
		return errors.New("the value is empty: pass one, or omit the flag")
	case slices.Contains(v.given, text):
		return nil
	case len(v.given) > 0 && !v.list:
		return fmt.Errorf("the flag is already set to %q: pass it only once", v.given[0])
	}
	v.given = append(v.given, text)
	return v.Value.Set(strings.Join(v.given, ","))
}

// GuardLimits applies the rules of limitingFlags to every command.
func GuardLimits(root *cobra.Command) {
	guard := func(f *pflag.Flag) {
		kind, limits := limitingFlags[f.Name]
		if _, guarded := f.Value.(*limitingValue); limits && !guarded {
			f.Value = &limitingValue{Value: f.Value, limit: kind}
		}
	}
	EachCommand(root, func(c *cobra.Command) {
		c.PersistentFlags().VisitAll(guard)
		c.Flags().VisitAll(guard)
	})
}

// refuseEmptyArguments returns an error for an empty argument, because an empty list of nodes would
// select all of them.
func refuseEmptyArguments(c *cobra.Command, args []string) error {
	if !c.Hidden && slices.ContainsFunc(args, func(arg string) bool { return strings.TrimSpace(arg) == "" }) {
		return UsageError("an argument of `%s` is empty; usage: %s", c.CommandPath(), c.UseLine())
	}
	return nil
}

// Propose returns a command line for the person to run next. The line keeps
// the flags of this one that limit the work or say where it is done, as far as that command takes
// them. It never repeats a permission such as --yes or --reinstall (I15).
func (f Flags) Propose(command string, args ...string) string {
	words := slices.Concat([]string{"provision"}, strings.Fields(command), args)
	selects := func(flag string) bool { return slices.Contains(RuleOf(command).Selects, flag) }
	for _, kept := range []struct {
		flag, value string
		taken       bool
	}{
		{"cluster", f.Cluster, selects("cluster")},
		{"node", f.Nodes, selects("node")},
		{"selector", f.Selector, selects("selector")},
		{"exclude", f.Exclude, selects("exclude")},
		{"until", f.Until, command == "install" || command == "plan"},
		{"max-failures", f.MaxFailures, command == "install"},
	} {
		if kept.taken && kept.value != "" {
			words = append(words, "--"+kept.flag, kept.value)
		}
	}
	return f.addSudo(wording.Command(append(words, f.Location()...)...))
}

// Location returns the flags that lead to the same inventory and the same daemon.
func (f Flags) Location() (words []string) {
	for _, given := range [][]string{{"--config", f.Config}, {"--inventory", f.Inventory}, {"--state", f.State}, {"--server", f.Server}, {"--token-file", f.TokenFile}} {
		hasLogin := strings.Contains(given[1], "://") && strings.Contains(given[1], "@") // I9
		if given[1] != "" && !hasLogin {
			words = append(words, given...)
		}
	}
	return words
}

// ResumeLine returns the command that continues a rollout. It needs no selection, because that is stored.
func (f Flags) ResumeLine() string {
	f.Exclude = ""
	return f.Propose("resume")
}
