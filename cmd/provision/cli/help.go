package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/clustercmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// topic is a group of commands in the help, and a page of the reference.
type topic struct {
	page, title string
	names       []string
}

var topics = []topic{
	{"start", "Get started", []string{"demo", "init", "doctor", "plan", "install"}},
	{"inventory", "Inventory and boot files", []string{"inventory", "assets"}},
	{"clusters", "Clusters", []string{"cluster", "config", "upgrade", "reboot", "remove", "wipe", "stop", "suspend", "resume"}},
	{"status", "Status", []string{"status", "describe", "watch", "events", "history", "dashboard"}},
	{"machines", "Machines", []string{"bmc", "console", "hold", "release"}},
	{"service", "The service", []string{"serve", "reload", "healthz", "state"}},
	{"program", "Other", []string{"version", "completion", "help"}},
}

// commands returns those commands of the topic that root has.
func (t topic) commands(root *cobra.Command) []*cobra.Command {
	var commands []*cobra.Command
	for _, name := range t.names {
		if i := slices.IndexFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
			commands = append(commands, root.Commands()[i])
		}
	}
	return commands
}

// The headings of flags in the help.
const (
	ownHeading       = "Flags"
	timeoutHeading   = "Timeout Flags"
	selectionHeading = "Selection Flags"
	globalHeading    = "Global Flags"
)

// manyFlags is the most flags that the help shows in one list.
const manyFlags = 11

// flagGroups sort the less common flags of a command that has many. A name has the same group in every command.
var flagGroups = []struct {
	heading string
	names   []string
}{
	{"Network Flags", []string{"addresses", "bond", "bond-members", "dns", "gateway", "mtu", "vlan"}},
	{"Kubernetes Network Flags", []string{"cni", "kube-proxy", "pod-subnet", "service-subnet"}},
	{"Machine Config Flags", []string{"patches", "plain-key", "secret-key", "version-contract"}},
	{"BMC Login Flags", []string{"basic-auth", "bmc-password-file", "bmc-username", "ipmi-privilege", "password-command", "password-env", "password-file", "username"}},
	{"BMC Connection Flags", []string{"bmc-timeout", "ca-file", "fingerprint", "insecure", "legacy-tls", "port", "trace"}},
	{"Order Flags", []string{"all-at-once", "canary", "max-failures", "max-unavailable", "order"}},
	{"Drain Flags", []string{"evict-bare-pods", "keep-emptydir", "kubeconfig", "no-drain"}},
	{"Method Flags", []string{"api", "bmc-rescue", "manifests", "method", "powercycle"}},
	{"Unfinished Job Flags", []string{"abandon", "continue", "retry", "revert"}},
	{"Data Loss Flags", []string{"accept-data-loss", "no-save", "wipe-data-disks", "wipe-volumes"}},
	{"Override Flags", []string{
		"accept-degraded-storage", "accept-dhcp", "allow-breaking", "downgrade", "ignore-controller", "no-health", "no-snapshot", "outside-window",
		"running-kubernetes", "single-node", "skip-checks", "skip-hash-check",
	}},
}

// listHeadings returns the headings of flags in the order of the help.
func listHeadings() []string {
	headings := make([]string, 0, len(flagGroups))
	for _, group := range flagGroups {
		headings = append(headings, group.heading)
	}
	return slices.Concat([]string{ownHeading, selectionHeading}, headings, []string{timeoutHeading, globalHeading})
}

// findGroup returns the heading of a flag in a command that has many.
func findGroup(name string) string {
	for _, group := range flagGroups {
		if slices.Contains(group.names, name) {
			return group.heading
		}
	}
	return ownHeading
}

// findHeading returns the heading of a flag in a command that has few.
func findHeading(c *cobra.Command, f *pflag.Flag) string {
	_, isTimeout := f.Value.(clustercmd.TimeFlag)
	switch {
	case isTimeout:
		return timeoutHeading
	case slices.Contains(session.SelectionFlags, f.Name):
		return selectionHeading
	case f.Name == "help" || c.Root().PersistentFlags().Lookup(f.Name) != nil:
		return globalHeading
	}
	return ownHeading
}

// groupFlags returns the visible flags of a command by their headings.
func groupFlags(c *cobra.Command) map[string][]*pflag.Flag {
	groups := map[string][]*pflag.Flag{}
	for _, flags := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				heading := findHeading(c, f)
				groups[heading] = append(groups[heading], f)
			}
		})
	}
	own := groups[ownHeading]
	if len(own) <= manyFlags {
		return groups
	}
	delete(groups, ownHeading)
	for _, f := range own {
		heading := findGroup(f.Name)
		groups[heading] = append(groups[heading], f)
	}
	return groups
}

// flagsBelow returns the flags that the help of a command shows below a heading.
func flagsBelow(c *cobra.Command, heading string) *pflag.FlagSet {
	below := pflag.NewFlagSet(heading, pflag.ContinueOnError)
	for _, f := range groupFlags(c)[heading] {
		below.AddFlag(f)
	}
	return below
}

// plainValue hides that a flag is a switch, which pflag would mark with [=true|false] and a wider column.
type plainValue struct{ pflag.Value }

// formatFlags lists flags with their descriptions. With a width of 0, no line is wrapped.
func formatFlags(flags *pflag.FlagSet, width int) string {
	shown := pflag.NewFlagSet(flags.Name(), pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags

	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = plainValue{f.Value}
		}

		shown.AddFlag(&plain)
	})

	return shown.FlagUsagesWrapped(width)
}

// printUsage prints the part of a command's help that follows its long text.
func printUsage(c *cobra.Command) error {
	var text strings.Builder
	section := func(heading, body string) {
		if body != "" {
			fmt.Fprintf(&text, "\n%s:\n%s\n", heading, strings.TrimRight(body, "\n"))
		}
	}
	line := c.UseLine()
	if session.IsGroup(c) {
		line = c.CommandPath() + " COMMAND"
	}
	section("Usage", "  "+line)
	section("Examples", c.Example)
	if c.HasParent() {
		section("Available Commands", listCommands(c.Commands()))
	} else {
		for _, t := range topics {
			section(t.title, listCommands(t.commands(c)))
		}
	}
	for _, heading := range listHeadings() {
		section(heading, formatFlags(flagsBelow(c, heading), 0))
	}
	if session.IsGroup(c) {
		fmt.Fprintf(&text, "\n`%s --help` shows the flags of a command.\n", line)
	}
	_, err := fmt.Fprint(c.OutOrStderr(), text.String()[1:])
	return err
}

func listCommands(commands []*cobra.Command) string {
	var list strings.Builder
	for _, c := range commands {
		if !c.Hidden {
			fmt.Fprintf(&list, "  %-11s %s\n", c.Name(), c.Short)
		}
	}
	return list.String()
}
