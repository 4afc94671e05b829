package clustercmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// InstallCommand returns `provision install`, which installs Talos on the nodes that are marked for it.
func InstallCommand(a *session.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "install",
		Short: "Install Talos on the nodes of a cluster that are marked install: true",
		Long: `install finds each node that is marked install: true through its BMC, shows the plan,
and asks for confirmation. Then it network boots each machine once, and verifies over the
Talos API that the right machine is up in maintenance mode. A node with a machine
config continues until it is installed and Ready. --until stops it earlier.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (run the same command again to continue).`,
		Example: `  provision install --cluster k8s-prod
  provision install --cluster k8s-prod --node 'node-[01-03]' --until maintenance --yes
  provision install --cluster k8s-prod --reinstall node-02`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return Provision(cmd.Context(), a) },
	}
	RunFlags(a, c)
	return c
}

const wipeVolumesUsage = "volumes, directories and claims that may be LOST, by the names that the plan shows: archive,/var/lib/longhorn,shop/orders"

// RunFlags adds the flags that only a run has.
func RunFlags(a *session.App, cmd *cobra.Command) {
	f := cmd.Flags()
	a.AddYes(cmd, "power cycle machines without confirmation")
	f.StringVar(&a.Flags.Until, "until", "", "how far to take the nodes: maintenance, configured, installed or ready (default ready for a node with a machineConfig, otherwise maintenance)")
	f.StringVar(&a.Flags.MaxFailures, "max-failures", "", "stop powering on nodes once this many nodes of the job have failed: 3 or 10% (default budgets.maxFailures)")
	f.BoolVar(&a.Flags.DryRun, "dry-run", false, "only show what would happen to each node (= provision plan)")
	f.StringVar(&a.Flags.Reinstall, "reinstall", "", "nodes that may be WIPED and reinstalled even if they run a configured Talos")
	f.BoolVar(&a.Flags.AcceptDataLoss, "accept-data-loss", false, "reinstall control planes, or bootstrap an empty etcd, even if the cluster's etcd data may be permanently LOST")
	f.StringVar(&a.Flags.WipeVolumes, "wipe-volumes", "", wipeVolumesUsage)
	addWipeDataDisks(f, &a.Flags.WipeDataDisks, "with --reinstall: "+wipeDataDisksUsage)
	f.BoolVar(&a.Flags.AcceptDegradedStorage, "accept-degraded-storage", false, degradedStorageUsage)
	f.BoolVar(&a.Flags.OutsideWindow, "outside-window", false, "reinstall running nodes even if no maintenance window is open")
	f.BoolVar(&a.Flags.NoDrain, "no-drain", false, "reinstall running nodes without evicting their pods, and without the Kubernetes API")
	f.BoolVar(&a.Flags.EvictBarePods, "evict-bare-pods", false, "also evict pods without a controller, which are not recreated")
	f.Var(TimeFlag{&a.Flags.DrainTimeout}, "drain-timeout", "timeout for draining a running node (default from provision.yaml)")
	f.StringVar(&a.Flags.Kubeconfig, "kubeconfig", "", "kubeconfig for the drain (default from a control plane node)")
	f.BoolVar(&a.Flags.AllAtOnce, "all-at-once", false, "power cycle machines that are powered on but unreachable without trying a canary first")
}

// Provision plans a run and, unless --dry-run is given, carries it out.
func Provision(ctx context.Context, a *session.App) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	f := a.Flags
	if _, err := api.ParseGoal(f.Until); err != nil {
		return session.UsageError("--until: %v", err)
	}
	if _, err := lifecycle.ParseShare(f.MaxFailures); err != nil {
		return session.UsageError("--max-failures: %v", err)
	}
	request := api.RunRequest{
		Cluster: f.Cluster, Nodes: f.Nodes, Selector: f.Selector, Exclude: f.Exclude, OutsideWindow: f.OutsideWindow,
		Reinstall: f.Reinstall, AcceptDataLoss: f.AcceptDataLoss, WipeVolumes: f.WipeVolumes, AllAtOnce: f.AllAtOnce, Until: f.Until, MaxFailures: f.MaxFailures,
		NoDrain: f.NoDrain, EvictBarePods: f.EvictBarePods, DrainTimeout: f.DrainTimeout, WipeDataDisks: f.WipeDataDisks,
		AcceptDegradedStorage: f.AcceptDegradedStorage,
	}
	return installNodes(ctx, s, request)
}

func installNodes(ctx context.Context, s *session.Session, request api.RunRequest) error {
	f := s.Flags
	return s.WithInventory(ctx, session.Need{
		Duty: unlessDry(s, daemon.Boots), Read: func() error { return choose(s) }, Kubeconfig: f.Kubeconfig,
	}, func(ctx context.Context, d session.Daemon) error {
		if f.Compares || f.DryRun {
			var end func()
			ctx, end = memo.Share(ctx)
			defer end()
			defer s.TellAwaited(ctx, s.Selected)()
		}
		if f.Compares && !d.Own() {
			early := startComparison(ctx, d.DaemonAPI, request.Cluster, s.Selection())
			defer early.cancel()
			d.DaemonAPI = early
		}
		answer, err := plan(ctx, s, d, request)
		switch {
		case err != nil:
			return err
		case f.Compares:
			whole, err := comparePlan(ctx, s, d, answer.Plan)
			if err != nil {
				return err
			}
			whole.Inventory, whole.diffs, whole.compared = s.Judged, diffsForComment(ctx, s, d, whole), true
			return reportPlan(ctx, s, d, whole)
		case f.DryRun:
			return reportPlan(ctx, s, d, wholePlan{Plan: answer.Plan})
		}
		return runPlan(ctx, s, d, request, answer)
	})
}

// runPlan shows a plan, asks the person, and lets the daemon carry it out. If the plan has changed
// meanwhile, it shows the new one and asks again.
func runPlan(ctx context.Context, s *session.Session, d session.Daemon, request api.RunRequest, answer api.PlanAnswer) (err error) {
	if !s.AsJSON {
		if err := planTable(s.App, answer.Plan); err != nil {
			return err
		}
	}
	showsRisks := !s.AsJSON && session.TerminalOf(s.Out) != nil && len(troublesOf(answer.Plan.Nodes)) == 0
	if err := confirm(ctx, s, answer.Plan, showsRisks); err != nil {
		if planStatus(answer.Plan) != nil {
			return diagnoseFailure(ctx, s, d, err)
		}
		return err
	}
	var records []store.Node
	if answer.Plan.Resumes != "" {
		if records, err = d.Nodes(ctx, request.Cluster); err != nil {
			s.Log.Warn("the nodes are shown without the progress of the interrupted run", "error", err)
		}
	}
	request.Digest = answer.Digest
	var info api.RunInfo
	s.Meanwhile(func() string { return cmp.Or(planning(ctx, s, d), s.Pulls.Text()) }, func() { info, err = d.Start(ctx, request) })
	if failed, is := errors.AsType[*api.Error](err); is && failed.Plan != nil && !s.Flags.Yes {
		session.Say(s.ErrOut, "\nThe plan has changed. It is now:\n\n")
		return runPlan(ctx, s, d, request, *failed.Plan)
	}
	if err != nil {
		return err
	}
	err = showRun(ctx, s, d, info, plannedRows(answer.Plan, records))
	for _, n := range answer.Plan.Nodes {
		if n.DataWipe != nil {
			warnOfSkipped(s, n.DataWipe.Skipped)
		}
	}
	if err != nil {
		return diagnoseFailure(ctx, s, d, err)
	}
	warnOfLeftSuspensions(ctx, s, d)
	return reportSkippedReinstall(answer.Plan)
}

// reportSkippedReinstall keeps a script from taking a node for reinstalled that was no part of the job.
func reportSkippedReinstall(plan api.Plan) error {
	for _, n := range plan.Nodes {
		if n.Reinstall && n.Action == api.ActionSkip {
			return session.ExitWith(session.ExitRefused, n.Node+" was not reinstalled: "+n.Reason)
		}
	}
	return nil
}

// showRun shows a run until it ends, and then how it ended.
func showRun(ctx context.Context, s *session.Session, d session.Daemon, info api.RunInfo, rows []board.Node) error {
	var ended api.RunInfo
	w := work{name: "run " + info.ID, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		ended, err = d.Wait(ctx, info.ID)
		return err
	}}
	nodes := func(ctx context.Context) ([]store.Node, error) { return d.Nodes(ctx, info.Cluster) }
	err := s.Showing(ctx, viewOf(d, w.name+" of "+info.Cluster, info.Started, rows), func(ctx context.Context) error {
		polling, stop := context.WithCancel(ctx)
		defer stop()
		go statuscmd.FollowWork(polling, s, statuscmd.Watched{Holds: d.Holds, Nodes: nodes})
		return follow(ctx, s, d, w)
	})
	if err != nil {
		return err
	}
	return conclude(s, ended)
}

// conclude prints how a run ended, and returns an error with the exit status.
func conclude(s *session.Session, ended api.RunInfo) error {
	summary := install.Summary{Run: ended.ID}
	if r := ended.Summary; r != nil {
		summary.Done, summary.Failed, summary.Held, summary.Unfinished, summary.Skipped = r.Done, r.Failed, r.Held, r.Unfinished, r.Skipped
	}
	if !s.AsJSON {
		outcome{summary, s.Flags, ended.Finished.Sub(ended.Started), ended.Error != ""}.print(s.Out)
	}
	return runStatus(ended)
}

// runStatus returns an error with the exit status of a run.
func runStatus(ended api.RunInfo) error {
	switch summary := cmp.Or(ended.Summary, &api.RunSummary{}); {
	case ended.Stopped:
		return session.ExitWith(session.ExitInterrupted, "interrupted: run the same command again to continue")
	case ended.Error != "":
		return session.ExitWith(session.ExitFailed, ended.Error)
	case len(summary.Failed) > 0:
		return session.ExitWith(session.ExitFailed, "")
	case len(summary.Held) > 0:
		return session.ExitWith(session.ExitRefused, "")
	}
	return nil
}

// choose reads the inventory, selects the nodes of a run, and checks their machine configs.
func choose(s *session.Session) error {
	if err := s.ReadNodes(s.Flags.Nodes); err != nil {
		return err
	}
	if s.Flags.NoExec {
		if findings := allowlist.Programs(s.Config.Inventory, s.Tree.Nodes); len(findings) > 0 {
			s.PrintFindings(findings)
			return session.UsageError("the inventory needs programs: nothing was done")
		}
	}
	if err := checkConfigs(s); err != nil {
		return err
	}
	_, err := s.ChosenFrom(s.Tree, s.Flags.Reinstall) // a mistyped name is found before any port is opened
	return err
}

// checkConfigs checks the machine configs of the selected nodes, before the command contacts any
// machine.
func checkConfigs(s *session.Session) error {
	if s.Flags.Until == string(api.UntilMaintenance) {
		return nil
	}
	findings, err := session.CheckMachineConfigs(s.App, s.Config, session.ToInstall(s.Selected))
	if err != nil {
		return err
	}
	if s.PrintFindings(findings); findings.HasErrors() {
		return session.UsageError("the machine configs have errors: nothing was done")
	}
	return nil
}
