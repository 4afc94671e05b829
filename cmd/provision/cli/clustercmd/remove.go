package clustercmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/machinecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
)

// removeFlags are the flags that only `provision remove` has.
type removeFlags struct {
	api.RemovalRequest
	kubeconfig string
}

// RemoveCommand returns `provision remove`, which takes a node out of its cluster.
func RemoveCommand(a *session.App) *cobra.Command {
	var f removeFlags
	c := &cobra.Command{
		Use:   "remove",
		Short: "Remove a node from its cluster: drain it, remove its etcd member, wipe it and power it off",
		Long: `remove permanently removes one node from its cluster. It shows a plan and asks for
confirmation. Then it cordons and drains the node, and removes it from etcd if it is a
control plane. Talos wipes every disk with a system volume, and powers the machine off.
The plan names these disks and their volumes. remove checks the power at the BMC, and
deletes the Node object. It never removes a control plane that etcd needs for its quorum.
The windows, checks and hooks of upgrades also protect a node that still works.
If it was interrupted, run it again to continue.

With --to-maintenance, Talos wipes only STATE, EPHEMERAL and the partitions ETCD, KUBELET,
CRI and LOG. The node keeps Talos and its user volumes, and reboots into maintenance mode.
From there it is installed without a BMC or a network boot.

With --wipe-data-disks, it also wipes all local disks without a system volume, as
` + "`provision wipe`" + ` does. A disk that is still in use after the drain is wiped by the reset,
with the method fast and unverified. With --to-maintenance, each is wiped and verified there.
The plan, the result and the history name each disk that is left out, such as a USB disk.

Use --dead for a node that will not come back. remove then checks that the node does not
respond, and powers its machine off through the BMC. To reinstall a node under its
own name, use ` + "`provision install --reinstall`" + ` instead.

remove also accepts a member whose file was deleted, with the same checks. It cannot use
that machine's BMC: make sure that the machine is off afterwards.

Exit status: 0 done; 1 a step failed; 2 usage, configuration or inventory error; 3 refused for
safety; 130 interrupted (run it again to continue).`,
		Example: `  provision remove node-03 --cluster k8s-prod --dry-run
  provision remove node-03 --cluster k8s-prod
  provision remove node-03 --cluster k8s-prod --to-maintenance
  provision remove node-03 --cluster k8s-prod --dead`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runRemove(cmd.Context(), a, f)
		},
	}
	p := c.Flags()
	p.BoolVar(&f.Dead, "dead", false, "remove a node that will not come back; it must be unreachable")
	p.BoolVar(&f.ToMaintenance, "to-maintenance", false, "wipe only the system volumes, and leave the node running in maintenance mode")
	p.BoolVar(&f.AcceptDHCP, "accept-dhcp", false, "with --to-maintenance: reset a node that loses its static address, and then depends on DHCP")
	p.BoolVar(&f.AcceptDataLoss, "accept-data-loss", false, "remove one of two control planes, which leaves a single copy of the cluster's data (etcd)")
	p.StringVar(&f.WipeVolumes, "wipe-volumes", "", wipeVolumesUsage)
	addWipeDataDisks(p, &f.WipeDataDisks, wipeDataDisksUsage)
	p.BoolVar(&f.EvictBarePods, "evict-bare-pods", false, "also evict pods without a controller, which are not recreated")
	p.BoolVar(&f.NoSnapshot, "no-snapshot", false, noSnapshotUsage)
	p.BoolVar(&f.AcceptDegradedStorage, "accept-degraded-storage", false, degradedStorageUsage)
	p.BoolVar(&f.OutsideWindow, "outside-window", false, "start even if no maintenance window is open")
	p.Var(TimeFlag{&f.DrainTimeout}, "drain-timeout", "timeout for draining the node (default from provision.yaml)")
	p.StringVar(&f.kubeconfig, "kubeconfig", "", "kubeconfig to use (default: fetched from a control plane node)")
	a.AddYes(c, "drain and wipe the node without confirmation")
	p.BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the plan; nothing is touched")
	return c
}

// runRemove plans the removal and, unless --dry-run is given, carries it out.
func runRemove(ctx context.Context, a *session.App, f removeFlags) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	f.Cluster, f.Node = a.Flags.Cluster, a.BareNodes()
	return removeNode(ctx, s, f)
}

func removeNode(ctx context.Context, s *session.Session, f removeFlags) error {
	read := func() error {
		if err := s.ReadNodes(f.Node); machinecmd.NamesUnlistedNode(s, f.Node, err) {
			return nil // the daemon looks for it among the cluster's members
		} else if err != nil {
			return err
		}
		if len(s.Selected) != 1 {
			return session.UsageError("specify one node: nodes are removed one at a time")
		}
		f.Node, s.Selected = s.Selected[0].Name, nil // a removal boots no node
		return nil
	}
	duty := daemon.Works
	if f.AcceptDHCP && s.Config.DHCP.Mode == settings.ModeServer { // nobody else gives the node a lease
		duty = daemon.Boots
	}
	n := session.Need{Duty: unlessDry(s, duty), Read: read, Kubeconfig: f.kubeconfig, InUse: session.ExitRefused}
	return s.WithInventory(ctx, n, func(ctx context.Context, d session.Daemon) error {
		return runRepeatableJob(ctx, s, d, &removalJob{s: s, d: d, request: f.RemovalRequest})
	})
}

// removalJob is the jobCommand of a removal.
type removalJob struct {
	s       *session.Session
	d       session.Daemon
	request api.RemovalRequest
	planned remove.RemovalPlan
	ended   api.RemovalInfo
}

func (j *removalJob) subject() string {
	return j.request.Node + " and its cluster " + j.request.Cluster
}

func (j *removalJob) plan(ctx context.Context) error {
	answer, err := j.d.PlanRemoval(ctx, j.request)
	if err != nil {
		return err
	}
	j.request.Digest = answer.Digest
	j.planned, err = decode[remove.RemovalPlan](answer.Plan)
	return err
}

func (j *removalJob) review() error {
	err := tellRemoval(j.s, j.planned)
	if refused := j.planned.Refused(); err == nil && len(refused) > 0 {
		return session.ExitWith(session.ExitRefused, "refused, and nothing was touched: "+cluster.Codes(refused))
	}
	return err
}

func (j *removalJob) confirm(ctx context.Context) error {
	return confirmRemoval(ctx, j.s, j.planned, j.request.Dead)
}

func (j *removalJob) start(ctx context.Context) (work, error) {
	info, err := j.d.StartRemoval(ctx, j.request)
	return work{name: "the removal of " + info.Node, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		j.ended, err = j.d.WaitRemoval(ctx, info.ID)
		return err
	}}, err
}

func (j *removalJob) report() error {
	if err := rerunStatus(j.ended.Outcome, j.ended.Error); err != nil {
		return err
	}
	session.Say(j.s.ErrOut, "%s has left %s\n", j.ended.Node, j.ended.Cluster)
	if j.ended.Remains != "" {
		session.Say(j.s.ErrOut, "  -> %s, or delete the node's file, and commit that. Until then, a hold keeps the machine from being installed again.\n", j.ended.Remains)
	}
	if j.request.ToMaintenance {
		session.Say(j.s.ErrOut, "  -> it is waiting in maintenance mode. To reinstall it: %s\n", j.planned.Next)
	}
	warnOfSkipped(j.s, j.planned.Skipped)
	return nil
}

// tellRemoval prints the plan: its steps, and its findings.
func tellRemoval(s *session.Session, plan remove.RemovalPlan) error {
	if s.AsJSON && s.Flags.DryRun {
		return s.PrintJSON(plan)
	}
	out := s.Out
	if s.AsJSON {
		out = s.ErrOut // standard output is for events
	}
	session.Say(out, "%s of %s at %s:\n", plan.Node, plan.Cluster, plan.Host)
	for i, step := range plan.Steps {
		session.Say(out, "  %d. %s\n", i+1, step)
	}
	list := func(heading string, lines []string) {
		if len(lines) > 0 {
			session.Say(out, "\n%s\n", heading)
		}
		for _, line := range lines {
			session.Say(out, "  %s\n", line)
		}
	}
	list("This will be LOST:", plan.Destroys)
	list("This will be kept:", plan.Keeps)
	for _, f := range plan.Findings {
		session.Say(out, "\n%s\n", f)
	}
	return nil
}

func confirmRemoval(ctx context.Context, s *session.Session, plan remove.RemovalPlan, dead bool) error {
	if s.Flags.Yes {
		return nil
	}
	fate := ", WIPED and POWERED OFF"
	switch {
	case plan.ToMaintenance:
		fate = " and RESET to maintenance mode"
	case dead:
		fate = " and POWERED OFF"
	case plan.Container:
		fate = " and STOPPED"
	case len(plan.Destroys) == 0:
		fate = " and POWERED OFF"
	}
	if !s.Terminal {
		return session.ExitWith(session.ExitRefused,
			plan.Node+" would be removed from "+plan.Cluster+strings.ToLower(fate)+", but there is no terminal to confirm: pass --yes")
	}
	session.Say(s.ErrOut, "\n%s will be REMOVED from %s%s.\nContinue? Type yes: ", plan.Node, plan.Cluster, fate)
	return s.AskYes(ctx)
}

// unmanagedLists describes the members without a file for a plan.
func unmanagedLists(members []api.UnmanagedMember) []session.Risk {
	if len(members) == 0 {
		return nil
	}
	list := session.Risk{Heading: "These members have no file in the inventory, and stay in the cluster until you restore it or remove them"}
	for _, m := range members {
		if m.Release != "" {
			list.Lines = append(list.Lines, m.Name+" is on hold, so first: "+m.Release)
		}
		list.Lines = append(list.Lines, m.Name+" ("+strings.TrimSuffix(m.Role+"; "+m.Note, "; ")+"): "+cmp.Or(m.PowerOn, m.Command))
	}
	return []session.Risk{list}
}
