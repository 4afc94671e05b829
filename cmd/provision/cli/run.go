package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/board"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func installCommand(a *app) *cobra.Command {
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
		RunE: func(cmd *cobra.Command, _ []string) error { return a.provision(cmd.Context()) },
	}
	a.runFlags(c)
	return c
}

const wipeVolumesUsage = "volumes, directories and claims that may be LOST, by the names that the plan shows: archive,/var/lib/longhorn,shop/orders"

// runFlags adds the flags that only a run has.
func (a *app) runFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	a.addYes(cmd, "power cycle machines without confirmation")
	f.StringVar(&a.flags.until, "until", "", "how far to take the nodes: maintenance, configured, installed or ready (default ready for a node with a machineConfig, otherwise maintenance)")
	f.StringVar(&a.flags.maxFailures, "max-failures", "", "stop powering on nodes once this many nodes of the job have failed: 3 or 10% (default budgets.maxFailures)")
	f.BoolVar(&a.flags.dryRun, "dry-run", false, "only show what would happen to each node (= provision plan)")
	f.StringVar(&a.flags.reinstall, "reinstall", "", "nodes that may be WIPED and reinstalled even if they run a configured Talos")
	f.BoolVar(&a.flags.acceptDataLoss, "accept-data-loss", false, "reinstall control planes, or bootstrap an empty etcd, even if the cluster's etcd data may be permanently LOST")
	f.StringVar(&a.flags.wipeVolumes, "wipe-volumes", "", wipeVolumesUsage)
	addWipeDataDisks(f, &a.flags.wipeDataDisks, "with --reinstall: "+wipeDataDisksUsage)
	f.BoolVar(&a.flags.acceptDegradedStorage, "accept-degraded-storage", false, degradedStorageUsage)
	f.BoolVar(&a.flags.outsideWindow, "outside-window", false, "reinstall running nodes even if no maintenance window is open")
	f.BoolVar(&a.flags.noDrain, "no-drain", false, "reinstall running nodes without evicting their pods, and without the Kubernetes API")
	f.BoolVar(&a.flags.evictBarePods, "evict-bare-pods", false, "also evict pods without a controller, which are not recreated")
	f.Var(timeFlag{&a.flags.drainTimeout}, "drain-timeout", "timeout for draining a running node (default from provision.yaml)")
	f.StringVar(&a.flags.kubeconfig, "kubeconfig", "", "kubeconfig for the drain (default from a control plane node)")
	f.BoolVar(&a.flags.allAtOnce, "all-at-once", false, "power cycle machines that are powered on but unreachable without trying a canary first")
}

// provision plans a run and, unless --dry-run is given, carries it out.
func (a *app) provision(ctx context.Context) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	f := a.flags
	if _, err := api.ParseGoal(f.until); err != nil {
		return usageError("--until: %v", err)
	}
	if _, err := lifecycle.ParseShare(f.maxFailures); err != nil {
		return usageError("--max-failures: %v", err)
	}
	request := api.RunRequest{
		Cluster: f.cluster, Nodes: f.nodes, Selector: f.selector, Exclude: f.exclude, OutsideWindow: f.outsideWindow,
		Reinstall: f.reinstall, AcceptDataLoss: f.acceptDataLoss, WipeVolumes: f.wipeVolumes, AllAtOnce: f.allAtOnce, Until: f.until, MaxFailures: f.maxFailures,
		NoDrain: f.noDrain, EvictBarePods: f.evictBarePods, DrainTimeout: f.drainTimeout, WipeDataDisks: f.wipeDataDisks,
		AcceptDegradedStorage: f.acceptDegradedStorage,
	}
	return s.install(ctx, request)
}

func (s *session) install(ctx context.Context, request api.RunRequest) error {
	f := s.flags
	return s.withInventory(ctx, need{duty: s.unlessDry(daemon.Boots), read: s.choose, kubeconfig: f.kubeconfig}, func(ctx context.Context, d daemonClient) error {
		if f.compares || f.dryRun {
			ctx = memo.RememberDials(ctx)
		}
		if f.compares && !d.own() {
			early := startComparison(ctx, d.daemonAPI, request.Cluster)
			defer early.cancel()
			d.daemonAPI = early
		}
		answer, err := s.plan(ctx, d, request)
		switch {
		case err != nil:
			return err
		case f.compares:
			whole, err := s.compare(ctx, d, answer.Plan)
			if err != nil {
				return err
			}
			whole.Inventory, whole.diffs, whole.compared = s.judged, s.diffsForComment(ctx, d, whole), true
			return s.reportPlan(ctx, d, whole)
		case f.dryRun:
			return s.reportPlan(ctx, d, wholePlan{Plan: answer.Plan})
		}
		return s.runPlan(ctx, d, request, answer)
	})
}

// runPlan shows a plan, asks the person, and lets the daemon carry it out. If the plan has changed
// meanwhile, it shows the new one and asks again.
func (s *session) runPlan(ctx context.Context, d daemonClient, request api.RunRequest, answer api.PlanAnswer) (err error) {
	if !s.asJSON {
		if err := s.planTable(answer.Plan); err != nil {
			return err
		}
	}
	showsRisks := !s.asJSON && terminalOf(s.out) != nil && len(troublesOf(answer.Plan.Nodes)) == 0
	if err := s.confirm(ctx, answer.Plan, showsRisks); err != nil {
		if planStatus(answer.Plan) != nil {
			return s.diagnoseFailure(ctx, d, err)
		}
		return err
	}
	var records []store.Node
	if answer.Plan.Resumes != "" {
		if records, err = d.Nodes(ctx, request.Cluster); err != nil {
			s.log.Warn("the nodes are shown without the progress of the interrupted run", "error", err)
		}
	}
	request.Digest = answer.Digest
	var info api.RunInfo
	s.meanwhile(func() string { return cmp.Or(s.planning(ctx, d), s.pulls.text()) }, func() { info, err = d.Start(ctx, request) })
	if failed, is := errors.AsType[*api.Error](err); is && failed.Plan != nil && !s.flags.yes {
		say(s.errOut, "\nThe plan has changed. It is now:\n\n")
		return s.runPlan(ctx, d, request, *failed.Plan)
	}
	if err != nil {
		return err
	}
	err = s.showRun(ctx, d, info, plannedRows(answer.Plan, records))
	for _, n := range answer.Plan.Nodes {
		if n.DataWipe != nil {
			s.warnOfSkipped(n.DataWipe.Skipped)
		}
	}
	if err != nil {
		return s.diagnoseFailure(ctx, d, err)
	}
	s.warnOfLeftSuspensions(ctx, d)
	return reportSkippedReinstall(answer.Plan)
}

// reportSkippedReinstall keeps a script from taking a node for reinstalled that was no part of the job.
func reportSkippedReinstall(plan api.Plan) error {
	for _, n := range plan.Nodes {
		if n.Reinstall && n.Action == api.ActionSkip {
			return &statusError{exitRefused, n.Node + " was not reinstalled: " + n.Reason}
		}
	}
	return nil
}

// showRun shows a run until it ends, and then how it ended.
func (s *session) showRun(ctx context.Context, d daemonClient, info api.RunInfo, rows []board.Node) error {
	var ended api.RunInfo
	w := work{name: "run " + info.ID, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		ended, err = d.Wait(ctx, info.ID)
		return err
	}}
	nodes := func(ctx context.Context) ([]store.Node, error) { return d.Nodes(ctx, info.Cluster) }
	err := s.showing(ctx, viewOf(d, w.name+" of "+info.Cluster, info.Started, rows), func(ctx context.Context) error {
		polling, stop := context.WithCancel(ctx)
		defer stop()
		go s.followWork(polling, watched{holds: d.Holds, nodes: nodes})
		return s.follow(ctx, d, w)
	})
	if err != nil {
		return err
	}
	return s.conclude(ended)
}

// conclude prints how a run ended, and returns an error with the exit status.
func (s *session) conclude(ended api.RunInfo) error {
	summary := install.Summary{Run: ended.ID}
	if r := ended.Summary; r != nil {
		summary.Done, summary.Failed, summary.Held, summary.Unfinished, summary.Skipped = r.Done, r.Failed, r.Held, r.Unfinished, r.Skipped
	}
	if !s.asJSON {
		outcome{summary, s.flags, ended.Finished.Sub(ended.Started), ended.Error != ""}.print(s.out)
	}
	return runStatus(ended)
}

// runStatus returns an error with the exit status of a run.
func runStatus(ended api.RunInfo) error {
	switch summary := cmp.Or(ended.Summary, &api.RunSummary{}); {
	case ended.Stopped:
		return &statusError{exitInterrupted, "interrupted: run the same command again to continue"}
	case ended.Error != "":
		return &statusError{exitFailed, ended.Error}
	case len(summary.Failed) > 0:
		return &statusError{status: exitFailed}
	case len(summary.Held) > 0:
		return &statusError{status: exitRefused}
	}
	return nil
}
