package session

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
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

// placeAdvice has all text for people pass through PlaceCommand.
func (a *App) placeAdvice(c *cobra.Command) {
	printsHelp := IsGroup(c) && c.HasParent()
	if printsHelp || PathBelow(c) == "serve" { // the daemon's log is read elsewhere
		return
	}
	identity := findIdentityFlag(c)
	if len(a.Flags.Location()) == 0 && !a.Flags.Sudo && identity == "" {
		return
	}
	a.Flags.TakesValue = ListValueFlags(c.Root())
	reader := a.Flags
	reader.Identity = identity
	place := func(text string) string { return advice.EditInline(text, reader.PlaceCommand) }
	a.placedErrOut.place.Store(&place)
	isTable := reader.Output == "table" || reader.Output == "wide"
	forPeople := isTable && a.Rule.Formats != nil && !slices.Contains(dataCommands, PathBelow(c))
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

// PlaceCommand adds what this command line has needed and the recommended one needs too.
func (f Flags) PlaceCommand(line string) string {
	words := strings.Fields(line)
	r := RuleOf(strings.Join(words[1:], " "))
	if f.isOnlyNamed(words[1:], r) || line == "provision serve" { // the daemon has settings of its own
		return line
	}
	for flag := range slices.Chunk(f.Location(), 2) {
		if r.works(strings.TrimPrefix(flag[0], "--")) && !slices.Contains(words, flag[0]) {
			line += " " + wording.Command(flag...)
		}
	}
	if f.Identity != "" && advice.Runs(line, advice.Restore) && !slices.Contains(words, "--identity") {
		line += " " + wording.Command("--identity", f.Identity)
	}
	return f.addSudo(line)
}

// formatCommand is PlaceCommand for a command that is still a value.
func (f Flags) formatCommand(c advice.Command) string {
	r := RuleOf(string(c.Verb))
	for flag := range slices.Chunk(f.Location(), 2) {
		if r.works(strings.TrimPrefix(flag[0], "--")) {
			c = c.With(flag...)
		}
	}
	if c.Verb == advice.Restore {
		c = c.WithValue("--identity", f.Identity)
	}

	if f.Sudo && (c.Verb == advice.Install || c.Verb == advice.Resume) {
		return "sudo " + c.String()
	}

	return c.String()
}

// placeStored is PlaceCommand for a stored command, which may be that of another program.
func (f Flags) placeStored(line string) string {
	if !strings.HasPrefix(line, "provision ") {
		return line
	}

	return f.PlaceCommand(line)
}

// isOnlyNamed reports whether a sentence mentions a command or one of its flags, without the values that it needs.
func (f Flags) isOnlyNamed(args []string, r rule) bool {
	if slices.Contains(args, "--cluster") {
		return false
	}
	return f.TakesValue.endsWithout(args) || r.Argument == ANode || r.Argument == SomeNodes
}

// valueFlags says whether a flag needs a value, by the path of its command and its name, such as "upgrade --to".
type valueFlags map[string]bool

// ListValueFlags returns the flags of all commands.
func ListValueFlags(root *cobra.Command) valueFlags {
	all := valueFlags{}

	EachCommand(root, func(c *cobra.Command) {
		note := func(f *pflag.Flag) {
			all[PathBelow(c)+" --"+f.Name] = f.NoOptDefVal == ""
			if f.Shorthand != "" {
				all[PathBelow(c)+" -"+f.Shorthand] = f.NoOptDefVal == ""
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
func (f Flags) addSudo(line string) string {
	mayBoot := advice.Runs(line, advice.Install) || advice.Runs(line, advice.Resume)
	if f.Sudo && mayBoot {
		return "sudo " + line
	}
	return line
}
