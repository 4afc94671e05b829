// Command provision finds the machines of an inventory through their BMCs. It boots each of them once from the
// network into the right Talos Linux, and confirms the result over the Talos API.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/cmd/provision/shown"
)

// version is set by the linker (see Makefile). Without the Makefile, it is "dev".
var version = "dev"

// buildVersion returns the version. For a program from `go install` or `go build`, it is the one of the module.
func buildVersion() string {
	info, known := debug.ReadBuildInfo()
	if version != "dev" || !known || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return version
	}
	return info.Main.Version
}

// The exit statuses are stable, because scripts depend on them.
const (
	exitDone        = 0
	exitFailed      = 1   // a node failed
	exitUsage       = 2   // usage, configuration or inventory error
	exitRefused     = 3   // refused for safety
	exitInterrupted = 130 // interrupted; the same command continues the run
)

// exitHeading begins the last paragraph of a command's long text, which says what its exit statuses
// mean. Many commands have one of these paragraphs.
const (
	exitHeading   = "Exit status:"
	exitOfReading = "\n\n" + exitHeading + " 0 done; 2 usage, configuration or inventory error."
	exitOfState   = "\n\n" + exitHeading + ` 0 done; 1 the state or the daemon is unavailable; 2 usage, configuration
or inventory error.`
)

// statusError is an error with an exit status. If its message is empty, the command has printed the reason.
type statusError struct {
	status  int
	message string
}

func (e *statusError) Error() string { return e.message }

func usageError(format string, args ...any) error {
	return &statusError{exitUsage, fmt.Sprintf(format, args...)}
}

// app has what all commands share, such as their input and output, and the flags of root.
type app struct {
	in       io.Reader
	out      io.Writer
	errOut   io.Writer
	terminal bool // a person can answer questions
	flags    flags
	screen   screen
	pulls    pulls
	// interrupted is closed at the first signal, for work without a context. In tests it may be nil.
	interrupted <-chan struct{}
	warned      sync.Map // the warnings that were printed, by file or text
	// bmcs sends each BMC one request at a time, from whatever part of this process (I10).
	bmcs *bmc.Pool
	// loaded is the first configuration that the command has read, or nil.
	loaded atomic.Pointer[settings.File]
}

// flags has the flags of root. The environment and provision.yaml give the values of empty ones.
type flags struct {
	config    string
	inventory string
	state     string
	server    string
	tokenFile string
	cluster   string
	nodes     string
	selector  string
	exclude   string
	output    string
	markdown  bool // plan -o markdown
	yaml      bool // -o yaml
	logLevel  string
	noTUI     bool
	yes       bool
	dryRun    bool
	reinstall string
	// acceptDataLoss allows reinstalling control planes even if etcd loses its data.
	acceptDataLoss bool
	wipeVolumes    string
	allAtOnce      bool
	until          string
	// maxFailures is a number of nodes, or a percentage of them.
	maxFailures string
	// sudo means that the command line began with sudo.
	sudo bool
}

func main() {
	a := &app{in: os.Stdin, out: os.Stdout, errOut: os.Stderr, terminal: isTerminal(os.Stdin)}
	a.flags.sudo = os.Getenv("SUDO_USER") != ""
	os.Exit(run(os.Args[1:], a))
}

// run executes a command line and returns its exit status. The first SIGINT or SIGTERM ends it cleanly, and a
// second one kills the process.
func run(args []string, a *app) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go func() { <-ctx.Done(); stop() }()

	a.interrupted, a.bmcs = ctx.Done(), new(bmc.Pool)
	a.out, a.errOut = shown.NewWriter(a.out), shown.NewWriter(a.errOut)
	root := rootCommand(a)
	root.SetArgs(args)
	root.SetOut(a.out)
	root.SetErr(a.errOut)
	defer a.restoreOwners()
	return a.exitStatus(root.ExecuteContext(ctx))
}

// exitStatus prints an error and returns its exit status.
func (a *app) exitStatus(err error) int {
	if err == nil {
		return exitDone
	}
	var status *statusError
	if !errors.As(err, &status) {
		status = &statusError{exitUsage, err.Error()}
		if errors.Is(err, context.Canceled) {
			status = &statusError{exitInterrupted, "interrupted"}
		}
	}
	if status.message != "" {
		say(a.errOut, "provision: %s\n", lines(status.message))
	}
	return status.status
}

func rootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "provision --cluster NAME",
		Short: "Install Talos Linux on a fleet of bare-metal servers through their BMCs",
		Long: `provision reads a YAML inventory and speaks Redfish to the BMCs. It boots each node of
a cluster that is marked install: true once from the network, and confirms over the
Talos API that the right machine is up in maintenance mode. A node with a
machineConfig continues until it is installed and Ready. --until stops it earlier.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (run the same command again to continue).`,
		Example: `  provision plan --cluster k8s-prod
  provision --cluster k8s-prod
  provision --cluster k8s-prod --node 'node-[01-03]' --until maintenance --yes
  provision --cluster k8s-prod --reinstall node-02`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       buildVersion(),
		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			a.takeOutput(c)
			return cmp.Or(refuseEmptyArguments(c, args), refuseIdle(c, args))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.flags.cluster == "" {
				return usageError("name the cluster to provision: provision --cluster NAME (provision --help tells more)")
			}
			return a.provision(cmd.Context())
		},
	}
	root.SetVersionTemplate("provision {{.Version}}\n")
	p := root.PersistentFlags()
	p.StringVar(&a.flags.config, "config", "", "configuration file (default ./provision.yaml, then /etc/provision/provision.yaml)")
	p.StringVar(&a.flags.inventory, "inventory", "", "folder of the inventory (default ./nodes)")
	p.StringVar(&a.flags.state, "state", "", "folder of the state, or etcd://host:2379,… (default /var/lib/provision)")
	p.StringVar(&a.flags.server, "server", "", "use the daemon at this URL, such as https://provision.example:9090 (default the one on this host, if it runs)")
	p.StringVar(&a.flags.tokenFile, "token-file", "", "file with the token for --server")
	p.StringVar(&a.flags.cluster, "cluster", "", "cluster to work on")
	p.StringVar(&a.flags.nodes, "node", "", "only these nodes: node-01, node-[01-06,09], node-0*")
	p.StringVarP(&a.flags.selector, "selector", "l", "", "only nodes with these labels: role=worker, zone!=b, rack in (r1,r2)")
	p.StringVar(&a.flags.exclude, "exclude", "", "all but these nodes, written as for --node")
	p.StringVarP(&a.flags.output, "output", "o", "table", "output: table or json")
	p.StringVar(&a.flags.logLevel, "log-level", "warn", "lowest level to log to standard error: debug, info, warn or error")
	p.BoolVar(&a.flags.noTUI, "no-tui", false, "print lines instead of the live board, also on a terminal")
	a.runFlags(root)
	root.AddCommand(initCommand(a), planCommand(a), doctorCommand(a), statusCommand(a), describeCommand(a), inventoryCommand(a), assetsCommand(a), bmcCommand(a), consoleCommand(a), serveCommand(a), dashboardCommand(a), eventsCommand(a), historyCommand(a), watchCommand(a), stopCommand(a), reloadCommand(a), holdCommand(a), releaseCommand(a), stateCommand(a), clusterCommand(a), upgradeCommand(a), rebootCommand(a), removeCommand(a), healthzCommand(a), versionCommand(a), manCommand(), guardCommand(a))
	root.InitDefaultCompletionCmd()
	a.complete(root)
	a.suggest(root)
	guardLimits(root)
	return root
}

// group returns a command that only contains others. By itself, it prints its help.
func group(c *cobra.Command, children ...*cobra.Command) *cobra.Command {
	c.Args = cobra.NoArgs
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(children...)
	return c
}

const wipeVolumesUsage = "volumes of the user that may be LOST, by the names that the plan shows: archive,scratch"

// runFlags adds the flags that only a run has.
func (a *app) runFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&a.flags.yes, "yes", false, "power cycle machines without asking")
	f.StringVar(&a.flags.until, "until", "", "how far to take the nodes: maintenance, configured, installed or ready (default ready for a node with a machineConfig, otherwise maintenance)")
	f.StringVar(&a.flags.maxFailures, "max-failures", "", "power on no further node when this many nodes of the run have failed: 3 or 10% (default budgets.maxFailures)")
	f.BoolVar(&a.flags.dryRun, "dry-run", false, "only show what would happen to each node (= provision plan)")
	f.StringVar(&a.flags.reinstall, "reinstall", "", "nodes that may be WIPED and installed again although they run a configured Talos")
	f.BoolVar(&a.flags.acceptDataLoss, "accept-data-loss", false, "reinstall control planes even if the data of their cluster (etcd) may be LOST for good")
	f.StringVar(&a.flags.wipeVolumes, "wipe-volumes", "", wipeVolumesUsage)
	f.BoolVar(&a.flags.allAtOnce, "all-at-once", false, "power cycle machines that are on and silent without trying one of them first")
}

func versionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Long: `version prints the version of this program. With -o json, it prints {"version": …}.

Exit status: 0 done.`,
		Example: `  provision version`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if a.flags.output == "json" {
				return a.printJSON(map[string]string{"version": buildVersion()})
			}
			return tell(a.out, "provision %s\n", buildVersion())
		},
	}
}
