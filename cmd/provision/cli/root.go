package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/clustercmd"
	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/machinecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/startcmd"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// Main runs the command line of this process, and returns its exit status. The first SIGINT or SIGTERM ends the
// command cleanly, and a second one kills the process.
func Main(linkedVersion string) int {
	session.Version = linkedVersion
	sops.UseCallersKey()
	secret.BeforeDecrypting(sops.UseCallersKey)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return Run(ctx, os.Args[1:], session.Caller{
		In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr, Terminal: session.IsTerminal(os.Stdin), Sudo: os.Getenv("SUDO_USER") != "",
	})
}

// Run executes a command line and returns its exit status. The end of the context interrupts it.
func Run(ctx context.Context, args []string, caller session.Caller) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := session.NewApp(ctx, args, caller, cancel)
	root := rootCommand(a)
	root.SetArgs(args)
	return a.Execute(ctx, root)
}

func rootCommand(a *session.App) *cobra.Command {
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
		Args:              cobra.NoArgs,
		SilenceUsage:      true,
		SilenceErrors:     true,
		Version:           session.BuildVersion(),
		PersistentPreRunE: a.Begin,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.Flags.Cluster == "" {
				return session.UsageError("name a command, such as install: `provision --help` lists them")
			}
			return clustercmd.Provision(cmd.Context(), a)
		},
	}
	root.SetVersionTemplate("provision {{.Version}}\n")
	p := root.PersistentFlags()
	p.StringVar(&a.Flags.Config, "config", "", "configuration file (default ./provision.yaml, then /etc/provision/provision.yaml)")
	p.StringVar(&a.Flags.Inventory, "inventory", "", "inventory directory (default ./nodes)")
	p.StringVar(&a.Flags.State, "state", "", "state directory, or etcd://host:2379,… (default /var/lib/provision)")
	p.StringVar(&a.Flags.Server, "server", "", "use the daemon at this URL, such as https://provision.example:9090 (default the one on this host, if it is running)")
	p.StringVar(&a.Flags.TokenFile, "token-file", "", "file with the token for --server")
	p.StringVar(&a.Flags.Cluster, "cluster", "", "cluster to work on")
	p.StringVarP(&a.Flags.Nodes, "node", "n", "", "only these nodes: node-01, node-[01-06,09], node-0*")
	p.StringVarP(&a.Flags.Selector, "selector", "l", "", "only nodes with these labels: role=worker, zone!=b, rack in (r1,r2)")
	p.StringVar(&a.Flags.Exclude, "exclude", "", "exclude these nodes, in the same syntax as --node")
	p.StringVarP(&a.Flags.Output, "output", "o", "table", "output: "+session.Alternatives(session.SharedFormats))
	p.StringVar(&a.Flags.LogLevel, "log-level", "warn", "lowest level to log to standard error: debug, info, warn or error")
	p.BoolVar(&a.Flags.NoTUI, "no-tui", false, "print lines instead of the live board, even on a terminal")
	clustercmd.RunFlags(a, root)
	a.AddIgnoreController(root)
	root.AddCommand(startcmd.DemoCommand(a), startcmd.InitCommand(a), startcmd.DoctorCommand(a), clustercmd.PlanCommand(a), clustercmd.InstallCommand(a))
	root.AddCommand(inventorycmd.InventoryCommand(a), inventorycmd.AssetsCommand(a))
	root.AddCommand(clusterCommand(a), configCommand(a),
		clustercmd.UpgradeCommand(a), clustercmd.RebootCommand(a), clustercmd.RemoveCommand(a), clustercmd.WipeCommand(a))
	root.AddCommand(clustercmd.StopCommand(a), clustercmd.SuspendCommand(a), clustercmd.ResumeCommand(a))
	root.AddCommand(statuscmd.StatusCommand(a), statuscmd.DescribeCommand(a), statuscmd.WatchCommand(a),
		statuscmd.EventsCommand(a), statuscmd.HistoryCommand(a), statuscmd.DashboardCommand(a))
	root.AddCommand(machinecmd.BMCCommand(a), machinecmd.ConsoleCommand(a), machinecmd.HoldCommand(a), machinecmd.ReleaseCommand(a))
	root.AddCommand(servicecmd.ServeCommand(a), servicecmd.ReloadCommand(a), servicecmd.HealthzCommand(a), servicecmd.StateCommand(a))
	root.AddCommand(versionCommand(a), manCommand(), session.GuardCommand(a))
	root.SetOut(a.Out) // the completion command keeps the writer that it finds
	root.SetErr(a.ErrOut)
	root.InitDefaultCompletionCmd()
	root.SetUsageFunc(printUsage)
	session.GuardLimits(root)
	a.ApplyRules(root)
	complete(a, root)
	suggest(a, root)
	return root
}

func versionCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Long: `version prints the version of provision. With -o json, it prints {"version": …}.

Exit status: 0 done.`,
		Example: `  provision version`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if a.PrintsData() {
				return a.PrintJSON(map[string]string{"version": session.BuildVersion()})
			}
			return session.Tell(a.Out, "provision %s\n", session.BuildVersion())
		},
	}
}
