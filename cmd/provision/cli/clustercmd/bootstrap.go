package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// BootstrapCommand returns `provision cluster bootstrap`, which shows and runs the bootstrap steps of a cluster.
func BootstrapCommand(a *session.App) *cobra.Command {
	var steps []string
	c := &cobra.Command{
		Use:   "bootstrap",
		Short: "Show the bootstrap steps of a running cluster, and run them",
		Long: `bootstrap shows the status of the steps in the cluster's _defaults.yaml and, after
confirmation, runs those that are not done. It touches neither machines nor etcd. A new
cluster does not need it, because install runs the steps.

It first names the fields that a step would take from other field managers, such as Helm
or Flux. It also says if a finished step or its files have changed since it ran. The output
of an exec: command is not compared.
See ` + wording.ManualURL("bootstrap.md") + `

Exit status: 0 done; 1 a step failed, or cannot run; 2 usage, configuration or inventory
error; 3 not confirmed; 130 interrupted.`,
		Example: `  provision cluster bootstrap k8s-prod --dry-run
  provision cluster bootstrap k8s-prod --step cni`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return clusterBootstrap(cmd.Context(), a, steps) },
	}
	a.AddYes(c, "run the steps without confirmation")
	c.Flags().StringSliceVar(&steps, "step", nil, "run only these steps, even if they are done: cni,flux")
	c.Flags().BoolVar(&a.Flags.DryRun, "dry-run", false, "only show the steps")
	return c
}

func clusterBootstrap(ctx context.Context, a *session.App, steps []string) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	request := api.RunRequest{Cluster: a.Flags.Cluster, Bootstrap: true, Steps: strings.Join(steps, ",")}
	read := func() error { return s.ReadNodes("") }
	return s.WithInventory(ctx, session.Need{Duty: unlessDry(s, daemon.Works), Read: read}, func(ctx context.Context, d session.Daemon) error {
		tellLooking(s, "the bootstrap steps of "+request.Cluster)
		answer, err := d.Plan(ctx, request)
		if err != nil {
			return err
		}
		plan := answer.Plan
		ends := a.Flags.DryRun || planStatus(plan) != nil || len(stepLines(plan, api.StepRun)) == 0
		if s.AsJSON && ends {
			return cmp.Or(s.PrintJSON(plan), planStatus(plan))
		}
		if !s.AsJSON {
			err = stepsTable(s, plan)
		}
		if err != nil || ends {
			return cmp.Or(err, planStatus(plan))
		}
		if err := confirm(ctx, s, plan, false); err != nil {
			return err
		}
		request.Digest = answer.Digest
		return runSteps(ctx, s, d, request)
	})
}

func stepsTable(s *session.Session, plan api.Plan) error {
	rows := make([][]string, 0, len(plan.Bootstrap))
	for _, step := range plan.Bootstrap {
		rows = append(rows, []string{step.Name, string(step.Action), step.Does, step.Reason})
	}
	if err := session.Table(s.Out, []string{"STEP", "ACTION", "WHAT", "STATUS"}, rows); err != nil || len(plan.BootstrapConflicts) == 0 {
		return err
	}
	session.Say(s.Out, "\nThese fields belong to other field managers, and WILL BE OVERWRITTEN or removed:\n")
	rows = nil
	for _, c := range plan.BootstrapConflicts {
		for _, field := range c.Fields {
			rows = append(rows, []string{c.Step, c.Object, c.Manager, field})
		}
	}
	return session.Table(s.Out, []string{"STEP", "OBJECT", "MANAGER", "FIELD"}, rows)
}

// runSteps starts a confirmed run without nodes, and prints its events.
func runSteps(ctx context.Context, s *session.Session, d session.Daemon, request api.RunRequest) error {
	info, err := d.Start(ctx, request)
	if err != nil {
		return err
	}
	var ended api.RunInfo
	err = follow(ctx, s, d, work{name: "run " + info.ID, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		ended, err = d.Wait(ctx, info.ID)
		return err
	}})
	return cmp.Or(err, runStatus(ended))
}

// stepLines describes the bootstrap steps with one of some actions.
func stepLines(p api.Plan, actions ...api.StepAction) (lines []string) {
	for _, step := range p.Bootstrap {
		if slices.Contains(actions, step.Action) {
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", step.Name, step.Does, step.Reason))
		}
	}
	return lines
}

// stepRisks are the parts of a plan about its bootstrap steps.
func stepRisks(p api.Plan) []session.Risk {
	return []session.Risk{
		{Heading: "These bootstrap steps WILL RUN in this order, as cluster-admin", Lines: stepLines(p, api.StepRun)},
		{Heading: "These bootstrap steps CANNOT RUN", Lines: stepLines(p, api.StepFail)},
		{Heading: "These bootstrap steps are left to " + advice.Bootstrap.Of(p.Cluster).Inline(), Lines: stepLines(p, api.StepSkip)},
	}
}

// tellLooking shows progress, because a plan takes a while.
func tellLooking(s *session.Session, at string) { session.Say(s.ErrOut, "checking %s ...\n", at) }

// unlessDry returns the duty of a command that has --dry-run.
func unlessDry(s *session.Session, duty daemon.Duty) daemon.Duty {
	if s.Flags.DryRun {
		return daemon.Plans
	}
	return duty
}
