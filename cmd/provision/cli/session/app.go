package session

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

// App has what all commands share, such as their input and output, and the flags of root.
type App struct {
	In       io.Reader
	Out      io.Writer
	ErrOut   io.Writer
	Terminal bool // a person can answer questions
	Flags    Flags
	command  *cobra.Command // nil until the command line is parsed
	Rule     rule           // of the command
	ownArgs  []string       // its arguments, without the name of a cluster or node
	Screen   Screen
	Pulls    pulls
	// interrupted is closed at the first signal, for work without a context. In tests it may be nil.
	interrupted <-chan struct{}
	Warned      sync.Map // the warnings that were printed, by file or text
	// BMCs sends each BMC one request at a time, from whatever part of this process (I10).
	BMCs *bmc.Pool
	// Loaded is the first configuration that the command has read, or nil.
	Loaded atomic.Pointer[settings.File]
	// Tolerated is nil unless the command goes on although the inventory has errors.
	Tolerated atomic.Pointer[isolation.Inventory]
	// placedOut and placedErrOut are behind Out and ErrOut, and Stdout is behind placedOut.
	placedOut, placedErrOut placingWriter
	Stdout                  checkedWriter
	// commit is nil unless the command reads a daemon's checkout in place of a clone.
	commit atomic.Pointer[DaemonCommit]
	// CloneIsStale means that the operator's files lack a commit that the daemon has.
	CloneIsStale atomic.Bool
	// lostSecrets are the missing files that have a recovery copy. It is nil until the inventory has been read.
	lostSecrets atomic.Pointer[[]bundlefile.Outdated]
	// Epilogue prints the last lines of a command that fails, after its error. It may be nil.
	Epilogue func()
	// Completing is set if a shell asks for completions.
	Completing bool
	began      time.Time
}

// Flags has the flags of root. The environment and provision.yaml give the values of empty ones.
type Flags struct {
	Config    string
	Inventory string
	State     string
	Server    string
	TokenFile string
	Cluster   string
	Nodes     string
	Selector  string
	Exclude   string
	Output    string
	Validates bool // secrets that are not available are left out
	NoExec    bool // no program of the inventory is run
	Compares  bool // plan also shows the rollouts
	LogLevel  string
	NoTUI     bool
	Yes       bool
	DryRun    bool
	Reinstall string
	// AcceptDataLoss allows reinstalling control planes even if etcd loses its data.
	AcceptDataLoss bool
	WipeVolumes    string
	WipeDataDisks  string
	OutsideWindow  bool
	NoDrain        bool
	EvictBarePods  bool

	AcceptDegradedStorage bool

	DrainTimeout string
	Kubeconfig   string
	AllAtOnce    bool
	Until        string
	// MaxFailures is a number of nodes, or a percentage of them.
	MaxFailures string
	// ignoreController allows another state than the daemon's, and another commit than the operator's.
	ignoreController bool
	// Sudo means that the command line began with sudo.
	Sudo bool
	// Identity is the value of --identity, for printed commands.
	Identity string
	// TakesValue is nil unless printed commands need some of these flags.
	TakesValue valueFlags
}

// Caller is the person or the script that runs a command.
type Caller struct {
	In       io.Reader
	Out      io.Writer
	ErrOut   io.Writer
	Terminal bool // a person can answer questions
	Sudo     bool // the command line began with sudo
}

// NewApp returns the app for one command line. It calls cancel if its output is closed.
func NewApp(ctx context.Context, args []string, caller Caller, cancel context.CancelFunc) *App {
	a := &App{
		In: caller.In, Stdout: checkedWriter{to: caller.Out, interrupt: cancel}, placedErrOut: placingWriter{to: caller.ErrOut}, Terminal: caller.Terminal,
		Flags: Flags{Sudo: caller.Sudo}, interrupted: ctx.Done(), BMCs: new(bmc.Pool),
		Completing: slices.ContainsFunc(args, isCompletionRequest), began: time.Now(),
	}
	a.placedOut.to = &a.Stdout
	a.Out = wording.NewEscapingWriter(&a.placedOut)
	a.ErrOut = wording.NewEscapingWriter(&a.placedErrOut)
	a.BMCs.Rejections.File = a.locateRejections
	return a
}

// Execute runs the command line that root has, and returns its exit status.
func (a *App) Execute(ctx context.Context, root *cobra.Command) int {
	defer RestoreOwners(a)
	defer adviseOnLostSecrets(a)
	defer a.adviseTalosconfig()
	return finish(a, root.ExecuteContext(ctx))
}

// Begin checks the command line, and prepares the output. It comes before every command.
func (a *App) Begin(c *cobra.Command, args []string) error {
	a.command, a.Rule = c, RuleOf(PathBelow(c))
	if err := cmp.Or(refuseEmptyArguments(c, args), RefuseIdle(c), a.CheckOutput()); err != nil {
		return err
	}
	a.Stdout.noteCommand(PathBelow(c))
	resolveDaemonConfig(a)
	a.placeAdvice(c)
	keepReadOutOfGit(c.Context(), a, credentialsOfCall(c))
	return nil
}
