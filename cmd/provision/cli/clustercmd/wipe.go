package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// WipeCommand returns `provision wipe`, which erases data disks of a node.
func WipeCommand(a *session.App) *cobra.Command {
	var (
		r      api.WipeRequest
		reboot upgradeFlags
	)
	c := &cobra.Command{
		Use:   "wipe",
		Short: "Wipe data disks of a node that is running or in maintenance mode",
		Long: `wipe shows each disk with what is on it, asks for confirmation, and wipes it through the
Talos API. It refuses the system disk, and a disk that is mounted, that the machine config
uses, or that a process holds open. On a running node, the windows, checks and hooks of
upgrades apply. Afterwards it probes the disks again, and records them in the history.

The method fast removes partition tables and signatures. It cannot remove the later copies
of a Ceph label. The method zeroes overwrites the whole disk, which may take a day, and is
not a secure erase. All disks are written at once, and Talos finishes them even if wipe is
interrupted.

Talos deactivates LVM volumes and RAID arrays only since 1.14. Before that, such a disk
needs --reboot, and fast then leaves the signatures inside its partitions and volumes.
Talos does not report which other disks belong to an inactive volume group.

Exit status: 0 done; 1 the wipe failed; 2 usage, configuration or inventory error; 3 refused for
safety; 130 interrupted.`,
		Example: `  provision wipe node-03 --cluster k8s-prod --disk S4EVNX0R --dry-run
  provision wipe node-03 --cluster k8s-prod --disk /dev/sdb --disk /dev/sdc --reboot
  provision wipe node-03 --cluster k8s-prod --disk /dev/sdb --method zeroes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r.OutsideWindow, r.NoDrain, r.NoHealth, r.NoSnapshot = reboot.OutsideWindow, reboot.NoDrain, reboot.NoHealth, reboot.NoSnapshot
			r.SingleNode, r.EvictBarePods, r.DrainTimeout = reboot.SingleNode, reboot.EvictBarePods, reboot.DrainTimeout
			r.AcceptDegradedStorage = reboot.AcceptDegradedStorage
			return wipe(cmd.Context(), a, r, reboot.kubeconfig)
		},
	}
	p := c.Flags()
	p.StringSliceVar(&r.Disks, "disk", nil, "serial, WWID or path of a whole disk; repeat it for several")
	p.StringVar(&r.Method, "method", "fast", "fast or zeroes")
	p.StringVar(&r.WipeVolumes, "wipe-volumes", "", "user volumes and claims on these disks that may be lost, comma-separated")
	p.BoolVar(&r.Reboot, "reboot", false, "drain and reboot the node if Talos cannot release a disk otherwise")
	p.BoolVar(&r.SkipChecks, "skip-checks", false, "do not run upgrade.checks, such as one on Ceph that fails until this disk is back")
	reboot.shareFlags(c, []string{
		"outside-window", "no-drain", "no-health", "no-snapshot", "single-node", "evict-bare-pods", "drain-timeout", "kubeconfig",
		"accept-degraded-storage",
	})
	a.AddYes(c, "wipe the disks without confirmation")
	p.BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the plan; nothing is touched")
	return c
}

// wipe plans the wipe and, unless --dry-run is given, carries it out.
func wipe(ctx context.Context, a *session.App, r api.WipeRequest, kubeconfig string) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	if r.Cluster, r.Node = a.Flags.Cluster, a.BareNodes(); len(r.Disks) == 0 {
		return session.UsageError("specify --disk with the serial, WWID or path of each disk to wipe")
	}
	return wipeDisks(ctx, s, r, kubeconfig)
}

func wipeDisks(ctx context.Context, s *session.Session, r api.WipeRequest, kubeconfig string) error {
	read := func() error {
		if err := s.ReadNodes(r.Node); err != nil {
			return err
		}
		if len(s.Selected) != 1 {
			return session.UsageError("specify one node: disks are wiped on one node at a time")
		}
		r.Node, s.Selected = s.Selected[0].Name, nil // a wipe boots no node
		return nil
	}
	return runWipe(ctx, s, &r, read, kubeconfig)
}

// runWipe uses the request as read has left it.
func runWipe(ctx context.Context, s *session.Session, r *api.WipeRequest, read func() error, kubeconfig string) error {
	n := session.Need{Duty: unlessDry(s, daemon.Works), Read: read, Kubeconfig: kubeconfig, InUse: session.ExitRefused}
	return s.WithInventory(ctx, n, func(ctx context.Context, d session.Daemon) error {
		return runRepeatableJob(ctx, s, d, &wipeJob{s: s, wiper: d, request: *r})
	})
}

// wipeJob is the jobCommand of a wipe.
type wipeJob struct {
	s       *session.Session
	wiper   session.Daemon
	request api.WipeRequest
	planned api.WipePlan
	ended   api.WipeInfo
}

func (j *wipeJob) subject() string { return "the disks of " + j.request.Node }

func (j *wipeJob) plan(ctx context.Context) (err error) {
	j.planned, err = j.wiper.PlanWipe(ctx, j.request)
	j.request.Digest = j.planned.Digest
	return err
}

func (j *wipeJob) review() error {
	if err := tellWipe(j.s, j.planned); err != nil {
		return err
	}
	return refusedStatus(j.planned.Refusals)
}

func (j *wipeJob) confirm(ctx context.Context) error {
	s, plan := j.s, j.planned
	if s.Flags.Yes {
		return nil
	}
	paths := make([]string, 0, len(plan.Disks))
	for _, d := range plan.Disks {
		paths = append(paths, d.Path)
	}
	what, reboot := strings.Join(paths, ", ")+" of "+plan.Node, ""
	if plan.Reboots {
		reboot = ", and the node REBOOTED"
	}
	if !s.Terminal {
		return session.ExitWith(session.ExitRefused, what+" would be wiped, but there is no terminal to confirm: pass --yes")
	}
	session.Say(s.ErrOut, "\n%s will be WIPED%s.\nContinue? Type yes: ", what, reboot)
	return s.AskYes(ctx)
}

func (j *wipeJob) start(ctx context.Context) (work, error) {
	info, err := j.wiper.StartWipe(ctx, j.request)
	return work{name: "the wipe of " + info.Node, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		j.ended, err = j.wiper.WaitWipe(ctx, info.ID)
		return err
	}}, err
}

func (j *wipeJob) report() error {
	return outcomeStatus(j.ended.Outcome, j.ended.Error, "Talos finishes the disks that it has begun, but nothing is verified: run this again")
}

func tellWipe(s *session.Session, plan api.WipePlan) error {
	if s.AsJSON && s.Flags.DryRun {
		return s.PrintJSON(plan)
	}
	out := s.Out
	if s.AsJSON {
		out = s.ErrOut // standard output is for events
	}
	mode := ""
	if plan.Maintenance {
		mode = ", in maintenance mode"
	}
	session.Say(out, "%s of %s at %s%s:\n", plan.Node, plan.Cluster, session.OrDash(plan.Host), mode)
	for i, step := range plan.Steps {
		session.Say(out, "  %d. %s\n", i+1, step)
	}
	if len(plan.Steps) > 0 {
		session.Say(out, "\nThis will be LOST:\n")
	}
	for _, d := range plan.Disks {
		session.Say(out, "  %s\n", d)
	}
	tellObstacles(out, plan.Notes, plan.Refusals)
	if plan.Command != "" {
		session.Say(out, "\nTo accept that: %s\n", plan.Command)
	}
	return nil
}
