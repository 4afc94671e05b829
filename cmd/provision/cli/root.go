package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// version is the one that Main was given.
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
	exitInterrupted = 130 // interrupted; the same command continues the job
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
	command  *cobra.Command // nil until the command line is parsed
	rule     rule           // of the command
	ownArgs  []string       // its arguments, without the name of a cluster or node
	screen   screen
	pulls    pulls
	// interrupted is closed at the first signal, for work without a context. In tests it may be nil.
	interrupted <-chan struct{}
	warned      sync.Map // the warnings that were printed, by file or text
	// bmcs sends each BMC one request at a time, from whatever part of this process (I10).
	bmcs *bmc.Pool
	// loaded is the first configuration that the command has read, or nil.
	loaded atomic.Pointer[settings.File]
	// tolerated is nil unless the command goes on although the inventory has errors.
	tolerated atomic.Pointer[isolation.Inventory]
	// placedOut and placedErrOut are behind out and errOut, and stdout is behind placedOut.
	placedOut, placedErrOut placingWriter
	stdout                  checkedWriter
	// commit is nil unless the command reads a daemon's checkout in place of a clone.
	commit atomic.Pointer[daemonCommit]
	// cloneIsStale means that the operator's files lack a commit that the daemon has.
	cloneIsStale atomic.Bool
	// lostSecrets are the missing files that have a recovery copy. It is nil until the inventory has been read.
	lostSecrets atomic.Pointer[[]bundlefile.Outdated]
	// epilogue prints the last lines of a command that fails, after its error. It may be nil.
	epilogue func()
	// completing is set if a shell asks for completions.
	completing bool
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
	validates bool // secrets that are not available are left out
	noExec    bool // no program of the inventory is run
	compares  bool // plan also shows the rollouts
	logLevel  string
	noTUI     bool
	yes       bool
	dryRun    bool
	reinstall string
	// acceptDataLoss allows reinstalling control planes even if etcd loses its data.
	acceptDataLoss bool
	wipeVolumes    string
	wipeDataDisks  string
	outsideWindow  bool
	noDrain        bool
	evictBarePods  bool

	acceptDegradedStorage bool

	drainTimeout string
	kubeconfig   string
	allAtOnce    bool
	until        string
	// maxFailures is a number of nodes, or a percentage of them.
	maxFailures string
	// ignoreController allows another state than the daemon's, and another commit than the operator's.
	ignoreController bool
	// sudo means that the command line began with sudo.
	sudo bool
	// identity is the value of --identity, for printed commands.
	identity string
	// takesValue is nil unless printed commands need some of these flags.
	takesValue valueFlags
}

// Main runs the command line of this process, and returns its exit status. The first SIGINT or SIGTERM ends the
// command cleanly, and a second one kills the process.
func Main(linkedVersion string) int {
	version = linkedVersion
	sops.UseCallersKey()
	secret.BeforeDecrypting(sops.UseCallersKey)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return Run(ctx, os.Args[1:], Caller{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr, Terminal: isTerminal(os.Stdin), Sudo: os.Getenv("SUDO_USER") != ""})
}

// Caller is the person or the script that runs a command.
type Caller struct {
	In       io.Reader
	Out      io.Writer
	ErrOut   io.Writer
	Terminal bool // a person can answer questions
	Sudo     bool // the command line began with sudo
}

// Run executes a command line and returns its exit status. The end of the context interrupts it.
func Run(ctx context.Context, args []string, caller Caller) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &app{
		in: caller.In, stdout: checkedWriter{to: caller.Out, interrupt: cancel}, placedErrOut: placingWriter{to: caller.ErrOut}, terminal: caller.Terminal,
		flags: flags{sudo: caller.Sudo}, interrupted: ctx.Done(), bmcs: new(bmc.Pool),
		completing: slices.ContainsFunc(args, isCompletionRequest),
	}
	a.placedOut.to = &a.stdout
	a.out = wording.NewEscapingWriter(&a.placedOut)
	a.errOut = wording.NewEscapingWriter(&a.placedErrOut)
	root := rootCommand(a)
	root.SetArgs(args)
	defer a.restoreOwners()
	defer a.adviseOnLostSecrets()
	defer a.adviseTalosconfig()
	return a.finish(root.ExecuteContext(ctx))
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
	a.adviseOnMissingKey(err)
	if a.epilogue != nil {
		a.epilogue()
	}
	return status.status
}

func rootCommand(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "provision",
		Short: "Install Talos Linux on a fleet of bare-metal servers through their BMCs",
		Long: `provision installs Talos Linux on the servers of a YAML inventory, and keeps their
clusters in sync with it. The main command is provision install, which also runs if
you pass --cluster NAME without a command.

Name a cluster or nodes as the argument of a command, or with --cluster and --node. If
there is only one cluster, you can omit its name, unless you pass --yes.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (run the same command again to continue).`,
		Example: `  provision init
  provision plan k8s-prod
  provision install k8s-prod
  provision describe node-01`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       buildVersion(),
		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			a.command, a.rule = c, ruleOf(pathBelow(c))
			if err := cmp.Or(refuseEmptyArguments(c, args), refuseIdle(c), a.checkOutput()); err != nil {
				return err
			}
			a.stdout.noteCommand(pathBelow(c))
			a.resolveDaemonConfig()
			a.placeAdvice(c)
			a.keepReadOutOfGit(c.Context(), credentialsOfCall(c))
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.flags.cluster == "" {
				return usageError("name a command, such as install: `provision --help` lists them")
			}
			return a.provision(cmd.Context())
		},
	}
	root.SetVersionTemplate("provision {{.Version}}\n")
	p := root.PersistentFlags()
	p.StringVar(&a.flags.config, "config", "", "configuration file (default ./provision.yaml, then /etc/provision/provision.yaml)")
	p.StringVar(&a.flags.inventory, "inventory", "", "inventory directory (default ./nodes)")
	p.StringVar(&a.flags.state, "state", "", "state directory, or etcd://host:2379,… (default /var/lib/provision)")
	p.StringVar(&a.flags.server, "server", "", "use the daemon at this URL, such as https://provision.example:9090 (default the one on this host, if it is running)")
	p.StringVar(&a.flags.tokenFile, "token-file", "", "file with the token for --server")
	p.StringVar(&a.flags.cluster, "cluster", "", "cluster to work on")
	p.StringVarP(&a.flags.nodes, "node", "n", "", "only these nodes: node-01, node-[01-06,09], node-0*")
	p.StringVarP(&a.flags.selector, "selector", "l", "", "only nodes with these labels: role=worker, zone!=b, rack in (r1,r2)")
	p.StringVar(&a.flags.exclude, "exclude", "", "exclude these nodes, in the same syntax as --node")
	p.StringVarP(&a.flags.output, "output", "o", "table", "output: "+alternatives(sharedFormats))
	p.StringVar(&a.flags.logLevel, "log-level", "warn", "lowest level to log to standard error: debug, info, warn or error")
	p.BoolVar(&a.flags.noTUI, "no-tui", false, "print lines instead of the live board, even on a terminal")
	a.runFlags(root)
	a.addIgnoreController(root)
	root.AddCommand(demoCommand(a), initCommand(a), planCommand(a), installCommand(a), doctorCommand(a), statusCommand(a), describeCommand(a), inventoryCommand(a), assetsCommand(a), bmcCommand(a), consoleCommand(a), serveCommand(a), dashboardCommand(a), eventsCommand(a), historyCommand(a), watchCommand(a), stopCommand(a), suspendCommand(a), resumeCommand(a), reloadCommand(a), holdCommand(a), releaseCommand(a), stateCommand(a), clusterCommand(a), configCommand(a), upgradeCommand(a), rebootCommand(a), removeCommand(a), wipeCommand(a), healthzCommand(a), versionCommand(a), manCommand(), guardCommand(a))
	root.SetOut(a.out) // the completion command keeps the writer that it finds
	root.SetErr(a.errOut)
	root.InitDefaultCompletionCmd()
	root.SetUsageFunc(printUsage)
	guardLimits(root)
	a.applyRules(root)
	a.complete(root)
	a.suggest(root)
	return root
}

// group returns a command that only contains others. By itself, it prints its help.
func group(c *cobra.Command, children ...*cobra.Command) *cobra.Command {
	c.Args = cobra.NoArgs
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(children...)
	return c
}

func versionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Long: `version prints the version of provision. With -o json, it prints {"version": …}.

Exit status: 0 done.`,
		Example: `  provision version`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if a.printsData() {
				return a.printJSON(map[string]string{"version": buildVersion()})
			}
			return tell(a.out, "provision %s\n", buildVersion())
		},
	}
}
