package machinecmd

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

// ConsoleCommand returns `provision console`, which leads to a node's console through its BMC.
func ConsoleCommand(a *session.App) *cobra.Command {
	var open bool
	c := &cobra.Command{
		Use:   "console",
		Short: "Show how to open a node's console through its BMC, or open it",
		Long: `console queries a node's BMC for the machine's serial and graphical consoles. For
each, it prints the command or the link that opens it. If one is disabled on
the BMC, console also prints the command that enables it. It prints no password: each
command prompts for the BMC password. console changes nothing.

Exit status: 0 done; 1 a BMC failed; 2 usage, configuration or inventory error;
130 interrupted.`,
		Example: `  provision console node-03 --cluster k8s-prod
  provision console node-03 --cluster k8s-prod --open`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := &bmcCommands{App: a, changed: func(string) bool { return false }}
			show := b.printConsoles
			if open {
				show = func(r *bmcRun) error { return b.openConsole(cmd.Context(), r) }
			}
			return b.run(cmd.Context(), outofband.Consoles(), show)
		},
	}
	c.Flags().BoolVar(&open, "open", false, "open the first text console, with ssh or ipmitool")
	return c
}

// consoleAccess says how a person opens a console.
type consoleAccess struct {
	bmc.Console
	// Command opens it in a terminal, Link in a browser.
	Command string `json:"command,omitempty"`
	Link    string `json:"link,omitempty"`
	// SwitchOnCommand switches the console on. It is empty if the console is on already.
	SwitchOnCommand string `json:"switchOnCommand,omitempty"`

	words []string // Command, not quoted
}

// consolesOf returns how each console of a machine is opened.
func consolesOf(m *outofband.Machine) []consoleAccess {
	all := make([]consoleAccess, 0, len(m.Consoles))
	for _, c := range m.Consoles {
		all = append(all, accessTo(c, m.URL, m.Target))
	}
	return all
}

// accessTo returns the commands for a console. The BMC is at the URL.
func accessTo(c bmc.Console, at *url.URL, t outofband.Target) consoleAccess {
	access := consoleAccess{Console: c}
	user := t.BMC.Username
	switch {
	case c.Graphical:
		access.Link = at.String() + "/"
	case c.Via == "SSH":
		access.words = []string{"ssh", "-p", strconv.Itoa(cmp.Or(c.Port, 22)), user + "@" + at.Hostname()}
	case c.Via == "IPMI":
		access.words = []string{"ipmitool", "-I", "lanplus", "-H", at.Hostname(), "-p", strconv.Itoa(cmp.Or(c.Port, 623)), "-U", user}
		if level := t.BMC.IPMIPrivilege; level != "" { // ipmitool's default is administrator
			access.words = append(access.words, "-L", strings.ToUpper(level))
		}
		access.words = append(access.words, "-a", "sol", "activate")
		access.Leave = "~." // ipmitool(1), ESCAPE SEQUENCES
	default:
		access.words = []string{strings.ToLower(c.Via), at.Hostname(), strconv.Itoa(cmp.Or(c.Port, 23))}
	}
	access.Command = wording.Command(access.words...)
	if c.SwitchOn != nil {
		words := []string{"curl", "-u", user, "-X", "PATCH", "-H", "Content-Type: application/json", "-H", "If-Match: *", "-d", c.SwitchOn.Body, at.String() + c.SwitchOn.Path}
		key, isPinned := bmcaddr.ParseFingerprint(t.BMC.Fingerprint)
		switch {
		case isPinned: // curl checks the key in spite of -k
			words = slices.Insert(words, 1, "-k", "--pinnedpubkey", "sha256//"+base64.StdEncoding.EncodeToString(key[:]))
		case t.BMC.Insecure:
			words = slices.Insert(words, 1, "-k")
		case t.BMC.CAFile != "":
			words = slices.Insert(words, 1, "--cacert", t.BMC.CAFile)
		}
		access.SwitchOnCommand = wording.Command(words...)
	}
	return access
}

// printConsoles prints how to open each console of each machine.
func (c *bmcCommands) printConsoles(r *bmcRun) error {
	if r.asJSON {
		type node struct {
			Cluster  string          `json:"cluster,omitempty"`
			Node     string          `json:"node,omitempty"`
			Address  string          `json:"address"`
			Consoles []consoleAccess `json:"consoles"`
			Error    string          `json:"error,omitempty"`
		}
		all := make([]node, 0, len(r.Machines))
		for _, m := range r.Machines {
			all = append(all, node{m.Result.Cluster, m.Result.Node, m.Result.Address, consolesOf(m), m.Result.Error})
		}
		return printDocuments(c.App, all)
	}
	for i, m := range r.Machines {
		if i > 0 {
			session.Say(c.Out, "\n")
		}
		if m.Result.Outcome == outofband.Done {
			c.printAccess(m)
		}
	}
	c.printErrors(r)
	return nil
}

func (c *bmcCommands) printAccess(m *outofband.Machine) {
	if len(m.Consoles) == 0 {
		session.Say(c.Out, "%s: its BMC reports no console by Redfish. Look for one in the BMC's web interface: %s\n", m.Name(), m.BMC.Address)
		return
	}
	serial := false
	for _, access := range consolesOf(m) {
		what, state := "serial console, via "+access.Via, ""
		if access.Graphical {
			what = "graphical console, in a browser"
		}
		if !access.Enabled {
			state = " (DISABLED on the BMC)"
		}
		session.Say(c.Out, "%s: %s%s\n  %s%s\n", m.Name(), what, state, access.Command, access.Link)
		if access.Enter != "" {
			session.Say(c.Out, "  log in, then type: %s\n", access.Enter)
		}
		if access.Leave != "" && access.Enabled {
			session.Say(c.Out, "  to exit: %s\n", access.Leave)
		}
		if access.SwitchOnCommand != "" {
			session.Say(c.Out, "  to enable it: %s\n", access.SwitchOnCommand)
		}
		serial = serial || !access.Graphical
	}
	if args := m.Node.KernelArgs; serial && !strings.Contains(args, "console=ttyS") && !strings.Contains(args, "console=ttyAMA") {
		session.Say(c.Out, "\nThe serial console shows only the firmware. For Talos, add console=ttyS0 to the kernelArgs of %s, or ttyS1 if the BIOS uses it.\n", m.Name())
	}
}

// openConsole runs ssh or ipmitool in this terminal.
func (c *bmcCommands) openConsole(ctx context.Context, r *bmcRun) error {
	if len(r.Machines) != 1 {
		return session.UsageError("--open opens the console of one node, but %d are selected", len(r.Machines))
	}
	m := r.Machines[0]
	if m.Result.Outcome != outofband.Done {
		c.printErrors(r)
		return nil
	}
	i := slices.IndexFunc(consolesOf(m), func(w consoleAccess) bool { return w.Enabled && len(w.words) > 0 })
	if i < 0 {
		c.printAccess(m)
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("open the console of %s: no text console is enabled on its BMC", m.Name()))
	}
	access := consolesOf(m)[i]
	session.Say(c.ErrOut, "%s\n", access.Command)
	for _, hint := range []struct{ before, what string }{{"log in, then type: ", access.Enter}, {"to exit: ", access.Leave}} {
		if hint.what != "" {
			session.Say(c.ErrOut, "  %s%s\n", hint.before, hint.what)
		}
	}
	command := exec.CommandContext(ctx, access.words[0], access.words[1:]...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := command.Run()
	if errors.Is(err, exec.ErrNotFound) {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("open the console of %s: install %s on this host", m.Name(), access.words[0]))
	}
	var ended *exec.ExitError
	if errors.As(err, &ended) {
		return session.ExitWith(session.ExitFailed, "") // ssh or ipmitool has printed the reason
	}
	return err
}
