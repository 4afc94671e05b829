package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// upgradeFlags are the flags that only `provision upgrade` has.
type upgradeFlags struct {
	api.UpgradeRequest
	kubeconfig string
	abandon    bool
}

// TimeFlag is the value of a flag for a duration. It writes the duration as text into a request, and 0
// as "", which means the time that provision.yaml sets.
type TimeFlag struct{ text *string }

// Set implements pflag.Value.
func (f TimeFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	*f.text = ""
	if d != 0 {
		*f.text = d.String()
	}
	return err
}

// String implements pflag.Value. The text is nil in the zero value, which pflag makes for the help text.
func (f TimeFlag) String() string {
	if f.text == nil {
		return ""
	}
	return *f.text
}

// Type implements pflag.Value.
func (f TimeFlag) Type() string { return "duration" }

// UpgradeCommand returns `provision upgrade`, which rolls out a version of Talos or Kubernetes.
func UpgradeCommand(a *session.App) *cobra.Command {
	var f upgradeFlags
	c := &cobra.Command{
		Use:   "upgrade [--to vX.Y.Z | --kubernetes vX.Y.Z]",
		Short: "Upgrade Talos or Kubernetes on a running cluster, node by node, without losing quorum",
		Long: `upgrade moves the nodes of a cluster to a Talos version, and to the schematic in
the inventory. It upgrades one node at a time: the workers first, and the etcd
leader last. It first shows a plan with everything that blocks it. All nodes pull
their installers before the first node is touched. Then upgrade cordons and drains a
node, installs, reboots, and verifies the result. It checks etcd and Kubernetes before
and after each node.

The first failure stops the job. provision resume continues it, even after provision was
killed. --continue does so with other flags: only the target is kept, and a flag that
cannot take effect is refused.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (provision resume continues the job).`,
		Example: `  provision upgrade --cluster k8s-prod --dry-run
  provision upgrade --cluster k8s-prod --to v1.14.1 --canary node-02`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.PrintsMarkdown() && !a.Flags.DryRun {
				return session.UsageError("-o markdown shows a plan: use --dry-run")
			}
			return upgrade(a, cmd, f)
		},
	}
	f.register(c)
	a.AddYes(c, "reboot nodes without confirmation")
	c.Flags().BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the plan; nothing is touched")
	c.MarkFlagsMutuallyExclusive("abandon", "dry-run")
	return c
}

func (f *upgradeFlags) register(c *cobra.Command) {
	p := c.Flags()
	p.StringVar(&f.To, "to", "", "Talos version to upgrade to (default the inventory's talosVersion)")
	p.StringVar(&f.ToKubernetes, "kubernetes", "", "Kubernetes version to upgrade to, instead of Talos and without a reboot; the value inventory selects the inventory's kubernetesVersion")
	p.StringVar(&f.Method, "method", cluster.MethodDisk, "disk: the node writes the new version and reboots; pxe: the node boots the new version from the network once, and installs it from there, for nodes whose old version cannot upgrade itself")
	p.BoolVar(&f.Stops, "stops", false, "upgrade through the intermediate versions: the latest patch of each minor version")
	p.BoolVar(&f.Downgrade, "downgrade", false, "allow a Talos version that is older than the running version, as far as its installer accepts")
	p.StringVar(&f.Manifests, "manifests", "", "with --kubernetes, how to sync the Talos bootstrap manifests: prune applies them and deletes obsolete objects, apply deletes nothing, skip changes nothing (default prune)")
	p.StringVar(&f.MaxUnavailable, "max-unavailable", "", "workers that may be unavailable at the same time: 2 or 25% (default upgrade.maxUnavailable)")
	p.StringVar(&f.Canary, "canary", "", "nodes that go first, one at a time, in this order")
	p.StringVar(&f.Order, "order", "", "label whose value decides the order of the nodes")
	p.BoolVar(&f.NoDrain, "no-drain", false, "do not cordon and drain nodes, and do not use the Kubernetes API")
	p.BoolVar(&f.EvictBarePods, "evict-bare-pods", false, "also evict pods without a controller, which are not recreated")
	p.BoolVar(&f.KeepEmptyDir, "keep-emptydir", false, "do not evict pods with emptyDir volumes, because the data in them would be lost")
	p.BoolVar(&f.NoHealth, "no-health", false, "skip Talos' own health check, and ignore failing controllers and diagnostics")
	p.BoolVar(&f.NoSnapshot, "no-snapshot", false, noSnapshotUsage)
	p.BoolVar(&f.SingleNode, "single-node", false, "accept that the cluster is unavailable while its only control plane reboots")
	p.BoolVar(&f.BMCRescue, "bmc-rescue", false, "power cycle a node once through its BMC if it does not come back")
	p.BoolVar(&f.PowerCycle, "powercycle", false, "reboot through the firmware instead of by kexec")
	p.StringVar(&f.API, "api", "", "API to upgrade with: lifecycle or legacy (default the right one for each node)")
	p.StringVar(&f.kubeconfig, "kubeconfig", "", "kubeconfig to use (default: fetched from a control plane node)")
	p.StringVar(&f.KubernetesVersion, "running-kubernetes", "", "Kubernetes version that the cluster runs, if the Kubernetes API cannot be queried")
	p.BoolVar(&f.AcceptDegradedStorage, "accept-degraded-storage", false, degradedStorageUsage)
	p.BoolVar(&f.OutsideWindow, "outside-window", false, "start even if no maintenance window is open")
	p.BoolVar(&f.Continue, "continue", false, "continue the unfinished upgrade")
	p.BoolVar(&f.abandon, "abandon", false, "abandon the unfinished upgrade; cordoned nodes stay cordoned")
	for _, d := range []struct {
		target *string
		name   string
		what   string
	}{
		{&f.GateTimeout, "gate-timeout", "timeout for the cluster to become healthy before and after each node"},
		{&f.PullTimeout, "pull-timeout", "timeout for pulling one image"},
		{&f.DrainTimeout, "drain-timeout", "timeout for draining a node"},
		{&f.InstallTimeout, "install-timeout", "timeout for the installer"},
		{&f.RebootTimeout, "reboot-timeout", "timeout for a node to reboot"},
		{&f.VerifyTimeout, "verify-timeout", "timeout for a node to become ready after its change"},
	} {
		p.Var(TimeFlag{d.target}, d.name, d.what+" (default from provision.yaml)")
	}
	c.MarkFlagsMutuallyExclusive("continue", "abandon")
	c.MarkFlagsMutuallyExclusive("no-drain", "kubeconfig")
}

// upgrade plans an upgrade and, unless --dry-run is given, carries it out.
func upgrade(a *session.App, cmd *cobra.Command, f upgradeFlags) error {
	ctx := cmd.Context()
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	f.Cluster, f.Nodes, f.Selector, f.Exclude = a.Flags.Cluster, a.Flags.Nodes, a.Flags.Selector, a.Flags.Exclude
	duty := dutyOf(f.UpgradeRequest)
	if f.abandon {
		duty = daemon.Works
	}
	n := session.Need{Duty: unlessDry(s, duty), Read: func() error { return s.ReadNodes(f.Nodes) }, Kubeconfig: f.kubeconfig, InUse: session.ExitRefused}
	if f.abandon {
		return s.WithDaemon(ctx, n, func(ctx context.Context, d session.Daemon) error { return abandonUpgrade(ctx, s, d, f.UpgradeRequest) })
	}
	return s.WithInventory(ctx, n, func(ctx context.Context, d session.Daemon) error {
		if f.Config && d.Own() && !s.Flags.DryRun {
			s.TellFolder()
		}
		if r := f.UpgradeRequest; s.PrintsMarkdown() && !r.Continue && cmp.Or(r.To, r.ToKubernetes, r.Nodes, r.Selector) == "" {
			return commentUpgrades(ctx, s, d, r)
		}
		return runJob(ctx, s, d, &rolloutJob{s: s, d: d, request: f.UpgradeRequest, flags: givenFlags(cmd)})
	})
}

func dutyOf(r api.UpgradeRequest) daemon.Duty {
	if r.Method == cluster.MethodPXE {
		return daemon.Boots
	}
	return daemon.Works
}

// rolloutJob is the jobCommand of an upgrade, a config change or a reboot.
type rolloutJob struct {
	s       *session.Session
	d       session.Daemon
	request api.UpgradeRequest
	flags   []string // those that the operator has given
	// awaitsWindow leaves a closed maintenance window to the daemon.
	awaitsWindow bool
	planned      rollout.Plan
	approved     bool // for an earlier attempt
	ended        api.UpgradeInfo
}

func (j *rolloutJob) subject() string { return "the nodes of " + j.request.Cluster }

// plan plans a second time if the operator wants to begin outside of the maintenance windows.
func (j *rolloutJob) plan(ctx context.Context) (err error) {
	r := &j.request
	var answer api.UpgradePlanAnswer
	j.planned, answer, err = readUpgradePlan(ctx, j.d, *r)
	r.Digest, j.approved = answer.Digest, answer.Approved
	if err == nil && r.Continue {
		err = checkContinueFlags(j.planned, j.flags)
	}
	switch {
	case err != nil:
		return err
	case j.s.Flags.DryRun || j.planned.Opens.IsZero() || j.awaitsWindow:
		return nil
	}
	if err := confirmOutsideWindow(ctx, j.s, j.planned); err != nil {
		return err
	}
	r.OutsideWindow, r.Digest = true, ""
	tellLooking(j.s, j.subject())
	return j.plan(ctx)
}

func (j *rolloutJob) review() error {
	if err := tellUpgradePlan(j.s, j.planned); err != nil || j.s.Flags.DryRun {
		return cmp.Or(err, dryRunStatus(j.planned))
	}
	err := cluster.Admit(j.planned, j.request.Continue)
	if _, refused := errors.AsType[live.Refused](err); refused {
		return session.ExitWith(session.ExitRefused, err.Error())
	}
	return session.WebStatus(err)
}

func (j *rolloutJob) confirm(ctx context.Context) error { return confirmPlan(ctx, j.s, j.planned) }

func (j *rolloutJob) start(ctx context.Context) (work, error) {
	info, err := j.d.StartUpgrade(ctx, j.request)
	plan := j.planned
	return work{
		name: "the " + kinds.Of(plan.Software).Noun + " " + info.ID,
		// The upgrade has claimed the whole cluster, and each boot from the network has a run ID of its own.
		events: api.StreamOptions{After: info.After, Cluster: info.Cluster},
		board:  new(viewOf(j.d, titleOf(plan.Cluster, plan.Software, plan.Target), time.Now(), upgradeRows(plan))),
		wait: func(ctx context.Context) (err error) {
			j.ended, err = j.d.WaitUpgrade(ctx, info.Cluster, info.ID)
			return err
		},
	}, err
}

func (j *rolloutJob) report() error {
	kind := kinds.Of(j.planned.Software)
	message := j.ended.Error
	if !j.s.AsJSON {
		tellResult(j.s, j.ended, kind.Done)
		for _, n := range j.ended.Nodes {
			message = strings.TrimSuffix(message, ": "+n.Error) // the result has just shown it
			if lifecycle.State(n.State) == lifecycle.Held {
				message = strings.Replace(message, n.Node+" "+n.Error, n.Node, 1)
			}
		}
	}
	return outcomeStatus(j.ended.Outcome, message, "continue the "+kind.Noun+" with `"+j.s.Flags.ResumeLine()+"`")
}

func readUpgradePlan(ctx context.Context, d session.Daemon, r api.UpgradeRequest) (plan rollout.Plan, answer api.UpgradePlanAnswer, err error) {
	if answer, err = d.PlanUpgrade(ctx, r); err != nil {
		return plan, answer, planError(ctx, err)
	}
	plan, err = decode[rollout.Plan](answer.Plan)
	return plan, answer, err
}

// decode converts a part of a daemon's answer, which is plain JSON, to its own type.
func decode[T any](answer any) (value T, err error) {
	raw, err := json.Marshal(answer)
	if err == nil {
		err = json.Unmarshal(raw, &value)
	}
	if err != nil {
		return value, fmt.Errorf("read the daemon's response: %w; the CLI and the daemon may have different versions", err)
	}
	return value, nil
}
