package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// upgradeFlags are the flags that only `provision upgrade` has.
type upgradeFlags struct {
	web.UpgradeRequest
	kubeconfig string
	abandon    bool
}

// timeFlag is the value of a flag for a duration. It writes the duration as text into a request, and 0
// as "", which means the time that provision.yaml sets.
type timeFlag struct{ text *string }

// Set implements pflag.Value.
func (f timeFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	*f.text = ""
	if d != 0 {
		*f.text = d.String()
	}
	return err
}

// String implements pflag.Value. The text is nil in the zero value, which pflag makes for the help text.
func (f timeFlag) String() string {
	if f.text == nil {
		return ""
	}
	return *f.text
}

// Type implements pflag.Value.
func (f timeFlag) Type() string { return "duration" }

func upgradeCommand(a *app) *cobra.Command {
	var f upgradeFlags
	c := &cobra.Command{
		Use:   "upgrade [--to vX.Y.Z | --kubernetes vX.Y.Z]",
		Short: "Take a running cluster to another version of Talos, node by node, without losing quorum",
		Long: `upgrade takes the nodes of a cluster to a version of Talos, and to the schematic that
the inventory names. It takes one node after the other: the workers first, and the etcd
leader last. It begins with a plan that shows every reason not to start. All nodes pull
their installers before the first node is touched. Then upgrade cordons and drains a
node, installs, reboots, and reads back what runs. It checks etcd and Kubernetes before
and after each node.

The first failure stops the run. --continue resumes it, even after this program was
killed. Give the other flags again with --continue; the target is kept.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (--continue carries the run on).`,
		Example: `  provision upgrade --cluster k8s-prod --dry-run
  provision upgrade --cluster k8s-prod --to v1.14.1 --canary node-02
  provision upgrade --cluster k8s-prod --continue --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.printsMarkdown() && !a.flags.dryRun {
				return usageError("-o markdown shows a plan: give --dry-run")
			}
			return a.upgrade(cmd.Context(), f)
		},
	}
	f.register(c)
	a.addYes(c, "do not ask before nodes are rebooted")
	c.Flags().BoolVar(&a.flags.dryRun, "dry-run", false, "only show the plan; nothing is touched")
	c.MarkFlagsMutuallyExclusive("abandon", "dry-run")
	return c
}

func (f *upgradeFlags) register(c *cobra.Command) {
	p := c.Flags()
	p.StringVar(&f.To, "to", "", "version of Talos to upgrade to (default the inventory's talosVersion)")
	p.StringVar(&f.ToKubernetes, "kubernetes", "", "version of Kubernetes to upgrade to, instead of Talos and without a reboot; inventory takes the kubernetesVersion of the inventory")
	p.StringVar(&f.Method, "method", cluster.MethodDisk, "disk: the node writes the new version and reboots; pxe: the node boots the new version from the network once, and that writes itself over the installation, for nodes whose old version cannot do it")
	p.BoolVar(&f.Stops, "stops", false, "take the newest patch of each minor version on the way, one after the other")
	p.BoolVar(&f.Downgrade, "downgrade", false, "allow a version of Talos that is older than what runs, as far as its installer accepts")
	p.StringVar(&f.Manifests, "manifests", "", "with --kubernetes, what happens to the objects that Talos keeps in the cluster: prune updates them and deletes old ones, apply deletes none, skip leaves all alone (default prune)")
	p.StringVar(&f.MaxUnavailable, "max-unavailable", "", "workers that may be unavailable at the same time: 2 or 25% (default upgrade.maxUnavailable)")
	p.StringVar(&f.Canary, "canary", "", "nodes that go first, each alone, in this order")
	p.StringVar(&f.Order, "order", "", "label whose value decides the order of the nodes")
	p.BoolVar(&f.NoDrain, "no-drain", false, "do not cordon and drain nodes, and do not use the Kubernetes API")
	p.BoolVar(&f.EvictBarePods, "evict-bare-pods", false, "also evict pods without a controller, which nothing creates again")
	p.BoolVar(&f.KeepEmptyDir, "keep-emptydir", false, "do not evict pods with emptyDir volumes, because the data in them would be lost")
	p.BoolVar(&f.NoHealth, "no-health", false, "skip the cluster's own health check")
	p.BoolVar(&f.SingleNode, "single-node", false, "accept that the cluster is unavailable while its only control plane reboots")
	p.BoolVar(&f.BMCRescue, "bmc-rescue", false, "power cycle a node once through its BMC if it does not come back")
	p.BoolVar(&f.PowerCycle, "powercycle", false, "reboot through the firmware instead of by kexec")
	p.StringVar(&f.API, "api", "", "API to upgrade with: lifecycle or legacy (default the right one for each node)")
	p.StringVar(&f.kubeconfig, "kubeconfig", "", "kubeconfig to use (default one that a control plane node gives)")
	p.StringVar(&f.KubernetesVersion, "running-kubernetes", "", "version of Kubernetes that the cluster runs, if no Kubernetes API can tell it")
	acceptAs(c, "kubernetes-version", "running-kubernetes")
	p.BoolVar(&f.OutsideWindow, "outside-window", false, "begin although no maintenance window is open")
	p.BoolVar(&f.Continue, "continue", false, "continue the unfinished upgrade")
	p.BoolVar(&f.abandon, "abandon", false, "end the unfinished upgrade where it is; cordoned nodes stay cordoned")
	for _, d := range []struct {
		target *string
		name   string
		what   string
	}{
		{&f.GateTimeout, "gate-timeout", "how long the cluster may take to become healthy before and after each node"},
		{&f.PullTimeout, "pull-timeout", "how long a node may take to pull one installer"},
		{&f.DrainTimeout, "drain-timeout", "how long a node may take to be drained"},
		{&f.InstallTimeout, "install-timeout", "how long an installer may run"},
		{&f.RebootTimeout, "reboot-timeout", "how long a node may take to reboot"},
		{&f.VerifyTimeout, "verify-timeout", "how long a node may take after its reboot until it is as it should be"},
	} {
		p.Var(timeFlag{d.target}, d.name, d.what+" (default that of provision.yaml)")
	}
	c.MarkFlagsMutuallyExclusive("continue", "abandon")
	c.MarkFlagsMutuallyExclusive("no-drain", "kubeconfig")
}

// upgrade plans an upgrade and, unless --dry-run is given, carries it out.
func (a *app) upgrade(ctx context.Context, f upgradeFlags) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	f.Cluster, f.Nodes, f.Selector, f.Exclude = a.flags.cluster, a.flags.nodes, a.flags.selector, a.flags.exclude
	duty := daemon.Works
	if f.Method == cluster.MethodPXE && !f.abandon {
		duty = daemon.Boots
	}
	n := need{duty: s.unlessDry(duty), read: func() error { return s.readNodes(f.Nodes) }, kubeconfig: f.kubeconfig, inUse: exitRefused}
	return s.withDaemon(ctx, n, func(ctx context.Context, d client) error {
		if f.abandon {
			return s.abandonUpgrade(ctx, d, f.UpgradeRequest)
		}
		s.tellInventory(ctx, d, f.Config)
		if r := f.UpgradeRequest; s.printsMarkdown() && !r.Continue && cmp.Or(r.To, r.ToKubernetes, r.Nodes, r.Selector) == "" {
			return s.commentUpgrades(ctx, d, r)
		}
		return s.runUpgrade(ctx, d, f.UpgradeRequest)
	})
}

// runUpgrade plans an upgrade, asks the person, and lets the daemon carry it out. With --dry-run, it only
// shows the plan.
func (s *session) runUpgrade(ctx context.Context, d client, r web.UpgradeRequest) error {
	s.tellLooking(d, "the nodes of "+r.Cluster)
	plan, digest, err := d.upgradePlan(ctx, r)
	kind, _ := r.Kind() // the daemon has refused two kinds
	switch {
	case err != nil:
		return err
	case kind != "" && string(plan.Software) != kind: // an older daemon would upgrade Talos instead
		return usageError("the daemon of this host does not know the %s: restart it with this version of the program", rollout.Of(kind).Noun)
	case s.flags.dryRun:
		return cmp.Or(s.tellUpgradePlan(plan), dryRunStatus(plan))
	case !plan.Opens.IsZero():
		if err := s.confirmOutsideWindow(ctx, plan); err != nil {
			return err
		}
		r.OutsideWindow = true
		return s.runUpgrade(ctx, d, r)
	}
	if err := s.confirmUpgrade(ctx, plan, r.Continue); err != nil {
		return err
	}
	r.Digest = digest
	info, err := d.StartUpgrade(ctx, r)
	if err != nil {
		return err
	}
	return s.showUpgrade(ctx, d, info, plan)
}

func (d client) upgradePlan(ctx context.Context, r web.UpgradeRequest) (plan upgrade.Plan, digest string, err error) {
	answer, err := d.PlanUpgrade(ctx, r)
	if err != nil {
		return plan, "", planError(ctx, err)
	}
	plan, err = decode[upgrade.Plan](answer.Plan)
	return plan, answer.Digest, err
}

// showUpgrade shows an upgrade until it ends, and then how it ended.
func (s *session) showUpgrade(ctx context.Context, d client, info web.UpgradeInfo, plan upgrade.Plan) error {
	var ended web.UpgradeInfo
	// The upgrade has claimed the whole cluster, and each boot from the network has a run ID of its own.
	events := web.StreamOptions{After: info.After, Cluster: info.Cluster}
	kind := rollout.Of(plan.Software)
	w := work{name: "the " + kind.Verb + " " + info.ID, events: events, wait: func(ctx context.Context) (err error) {
		ended, err = d.WaitUpgrade(ctx, info.Cluster, info.ID)
		return err
	}}
	v := viewOf(d, titleOf(plan.Cluster, plan.Software, plan.Target), time.Now(), upgradeRows(plan))
	if err := s.showing(ctx, v, func(ctx context.Context) error { return s.follow(ctx, d, w) }); err != nil {
		return err
	}
	if !s.asJSON {
		s.tellResult(ended, kind.Done)
	}
	return outcomeStatus(ended.Outcome, ended.Error, "carry the "+kind.Verb+" on with --continue")
}
