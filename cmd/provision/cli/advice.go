package cli

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/internal/advice"
)

// This file makes printed commands work where they are read. Hints come as text from a daemon or the state, which know
// neither the reader's flags nor sudo.

// dataCommands print a document, even without -o.
var dataCommands = []string{"cluster kubeconfig", "config render", "inventory render", "inventory show"}

// placingWriter completes the commands in what it writes, once the command line is parsed.
type placingWriter struct {
	to    io.Writer
	place atomic.Pointer[func(string) string]
	// advisedTalosctl means that a command of talosctl has been written.
	advisedTalosctl atomic.Bool
}

func (w *placingWriter) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte("`talosctl ")) {
		w.advisedTalosctl.Store(true)
	}
	place := w.place.Load()
	if place == nil {
		return w.to.Write(text)
	}
	if _, err := io.WriteString(w.to, (*place)(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// placeAdvice has all text for people pass through placeCommand.
func (a *app) placeAdvice(c *cobra.Command) {
	printsHelp := isGroup(c) && c.HasParent()
	if printsHelp || pathBelow(c) == "serve" { // the daemon's log is read elsewhere
		return
	}
	identity := findIdentityFlag(c)
	if len(a.flags.location()) == 0 && !a.flags.sudo && identity == "" {
		return
	}
	a.flags.takesValue = listValueFlags(c.Root())
	reader := a.flags
	reader.identity = identity
	place := func(text string) string { return advice.EditInline(text, reader.placeCommand) }
	a.placedErrOut.place.Store(&place)
	isTable := reader.output == "table" || reader.output == "wide"
	forPeople := isTable && a.rule.formats != nil && !slices.Contains(dataCommands, pathBelow(c))
	if forPeople {
		a.placedOut.place.Store(&place)
	}
}

func findIdentityFlag(c *cobra.Command) string {
	if flag := c.Flags().Lookup("identity"); flag != nil {
		return flag.Value.String()
	}
	return ""
}

// placeCommand adds what this command line has needed and the recommended one needs too.
func (f flags) placeCommand(line string) string {
	words := strings.Fields(line)
	r := ruleOf(strings.Join(words[1:], " "))
	if f.isOnlyNamed(words[1:], r) || line == "provision serve" { // the daemon has settings of its own
		return line
	}
	for flag := range slices.Chunk(f.location(), 2) {
		if r.works(strings.TrimPrefix(flag[0], "--")) && !slices.Contains(words, flag[0]) {
			line += " " + quotedWords(flag)
		}
	}
	if f.identity != "" && advice.Runs(line, advice.Restore) && !slices.Contains(words, "--identity") {
		line += " " + quotedWords([]string{"--identity", f.identity})
	}
	return f.addSudo(line)
}

// formatCommand is placeCommand for a command that is still a value.
func (f flags) formatCommand(c advice.Command) string {
	r := ruleOf(string(c.Verb))
	for flag := range slices.Chunk(f.location(), 2) {
		if r.works(strings.TrimPrefix(flag[0], "--")) {
			c = c.With(flag...)
		}
	}
	if c.Verb == advice.Restore {
		c = c.WithValue("--identity", f.identity)
	}

	if f.sudo && (c.Verb == advice.Install || c.Verb == advice.Resume) {
		return "sudo " + c.String()
	}

	return c.String()
}

// placeStored is placeCommand for a stored command, which may be that of another program.
func (f flags) placeStored(line string) string {
	if !strings.HasPrefix(line, "provision ") {
		return line
	}

	return f.placeCommand(line)
}

// isOnlyNamed reports whether a sentence mentions a command or one of its flags, without the values that it needs.
func (f flags) isOnlyNamed(args []string, r rule) bool {
	if slices.Contains(args, "--cluster") {
		return false
	}
	return f.takesValue.endsWithout(args) || r.argument == aNode || r.argument == someNodes
}

// valueFlags says whether a flag needs a value, by the path of its command and its name, such as "upgrade --to".
type valueFlags map[string]bool

// listValueFlags returns the flags of all commands.
func listValueFlags(root *cobra.Command) valueFlags {
	all := valueFlags{}

	eachCommand(root, func(c *cobra.Command) {
		note := func(f *pflag.Flag) {
			all[pathBelow(c)+" --"+f.Name] = f.NoOptDefVal == ""
			if f.Shorthand != "" {
				all[pathBelow(c)+" -"+f.Shorthand] = f.NoOptDefVal == ""
			}
		}

		c.InheritedFlags().VisitAll(note)
		c.LocalFlags().VisitAll(note)
	})

	return all
}

// endsWithout reports whether a command line ends with a flag that lacks its value.
func (v valueFlags) endsWithout(args []string) bool {
	for pathEnd := len(args) - 1; pathEnd >= 0; pathEnd-- {
		if needsValue, isFlag := v[strings.Join(args[:pathEnd], " ")+" "+args[len(args)-1]]; isFlag {
			return needsValue
		}
	}

	return false
}

// addSudo is for the commands that may open the ports of the boot services.
func (f flags) addSudo(line string) string {
	mayBoot := advice.Runs(line, advice.Install) || advice.Runs(line, advice.Resume)
	if f.sudo && mayBoot {
		return "sudo " + line
	}
	return line
}

// Selection is what a command line names.
type Selection struct{ Command, Cluster, Nodes string }

// Parse checks a command line as Run does, and runs nothing.
func Parse(args []string) (Selection, error) {
	a := &app{}
	c, rest, err := rootCommand(a).Find(args)
	if err != nil {
		return Selection{}, err
	}
	c.InitDefaultHelpFlag()
	if err := c.ParseFlags(rest); err != nil {
		return Selection{}, err
	}
	positional := c.Flags().Args()
	for _, err := range []error{c.ValidateArgs(positional), c.ValidateFlagGroups(), refuseIdle(c)} {
		if err != nil {
			return Selection{}, err
		}
	}
	named := Selection{Command: pathBelow(c), Cluster: a.flags.cluster, Nodes: a.flags.nodes}
	if len(positional) == 0 {
		return named, nil
	}
	switch ruleOf(named.Command).argument {
	case aCluster:
		named.Cluster = positional[0]
	case aNode, someNodes, anyNodes:
		named.Nodes = positional[0]
	default:
	}
	return named, nil
}
