package startcmd

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/system"
)

// demos are the demos that fleetsim has. The first one is the default.
var demos = []string{"install", "dashboard", "ready", "upgrade"}

// DemoCommand returns `provision demo`, which runs the program against emulated servers.
func DemoCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "demo [DEMO]",
		Short: "Try provision with emulated servers, without root",
		Long: `demo starts emulated servers on loopback addresses, and runs provision against them.
It uses none of your files, and removes its own at the end. DEMO is one of these:

  install    boots twelve servers into Talos' maintenance mode (the default)
  dashboard  does the same through a daemon, whose dashboard is open until Ctrl-C
  ready      takes two clusters from powered off to Ready
  upgrade    upgrades a running cluster by two minor Talos versions

The emulator is the fleetsim binary, which must be in the same directory as provision.
Arguments after -- are passed to it. With -- --help, it lists them.

Exit status: 0 done; 1 the demo failed; 2 usage error, or fleetsim is missing;
130 interrupted.`,
		Example: `  provision demo
  provision demo dashboard
  provision demo -- --nodes 40 --faults bmc-auth=0.1`,
		ValidArgs: demos,
		Args:      cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if cmp.Or(a.Flags.Config, a.Flags.Inventory, a.Flags.State, a.Flags.Server) != "" {
				return session.UsageError("the demo has its own configuration, inventory and state: omit --config, --inventory, --state and --server")
			}
			names, flags := aroundDash(c, args)
			name := cmp.Or(strings.Join(names, " "), demos[0])
			if !slices.Contains(demos, name) {
				return session.UsageError("unknown demo %q: choose one of %s", name, strings.Join(demos, ", "))
			}
			return startDemo(name, flags)
		},
	}
}

// aroundDash returns the arguments before and after "--".
func aroundDash(c *cobra.Command, args []string) (before, after []string) {
	if dash := c.ArgsLenAtDash(); dash >= 0 {
		return args[:dash], args[dash:]
	}
	return args, nil
}

// startDemo replaces this process by fleetsim. The emulator is a program of its own, because it links every
// type of Kubernetes, which the program that runs as a service should not carry.
func startDemo(name string, flags []string) error {
	if system.CanBoot() != nil {
		return session.UsageError("the demo boots emulated machines, which needs Linux: run it on a Linux host or in a virtual machine")
	}
	self, err := os.Executable()
	if err != nil {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("find the provision binary: %v", err))
	}
	emulator := filepath.Join(filepath.Dir(self), "fleetsim")
	if _, err := exec.LookPath(emulator); err != nil {
		return session.UsageError("the demo needs the emulator %s: copy it there from the release archive, or install both binaries with `go install ./cmd/...` in a clone", emulator)
	}
	err = syscall.Exec(emulator, append([]string{emulator, "demo", self, name}, flags...), os.Environ()) //nolint:gosec // it is installed with this program
	return session.ExitWith(session.ExitFailed, fmt.Sprintf("start the emulator %s: %v", emulator, err))
}
