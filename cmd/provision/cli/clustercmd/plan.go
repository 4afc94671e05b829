package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// PlanCommand returns `provision plan`, which shows a cluster's drift and what would be done about it.
func PlanCommand(a *session.App) *cobra.Command {
	var commit string
	c := &cobra.Command{
		Use:   "plan",
		Short: "Show a cluster's drift from its inventory and what would be done; changes nothing",
		Long: `plan finds each node through its BMC, and checks whether a configured Talos responds at
its address. A job does the same before it touches a machine. plan shows what the job
would do to each node, and why: install, resume or skip it. For running
nodes, it shows the rollouts that they need, with their reboots and blockers.
It powers no machine on or off, and writes nothing. With -o markdown, it prints a comment
for a merge request. Without the cluster's secrets, it says what it did not compare.
With --commit, a daemon with serve.git.planCommits plans a pushed branch with its own keys.
See ` + wording.ManualURL("gitops.md") + `

Exit status: 0 no node is blocked; 1 a node is blocked; 2 usage, configuration or
inventory error; 3 a node is held for safety, or an etcd restore is unfinished.
Rollouts and missing secrets do not change the status.`,
		Example: `  provision plan --cluster k8s-prod
  provision plan --cluster k8s-prod --node node-01 -o json
  provision plan --cluster k8s-prod -o markdown > plan.md
  provision plan --cluster k8s-prod --commit 4f2a9c1e8b7d6a5f4e3d2c1b0a9f8e7d6c5b4a39`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.Flags.DryRun, a.Flags.Compares = true, true
			if cmd.Flags().Changed("commit") {
				return planCommit(a, cmd, commit)
			}
			return Provision(cmd.Context(), a)
		},
	}
	c.Flags().StringVar(&commit, "commit", "", "let the daemon plan this commit, the full hash of a branch's head on its remote")
	c.Flags().StringVar(&a.Flags.Until, "until", "", "plan the installation only up to this stage: maintenance, configured, installed or ready")
	c.Flags().StringVar(&a.Flags.Reinstall, "reinstall", "", "plan a job with this --reinstall")
	c.Flags().BoolVar(&a.Flags.AcceptDataLoss, "accept-data-loss", false, "plan a job with --accept-data-loss")
	c.Flags().StringVar(&a.Flags.WipeVolumes, "wipe-volumes", "", "plan a job with this --wipe-volumes")
	addWipeDataDisks(c.Flags(), &a.Flags.WipeDataDisks, "plan a job with --wipe-data-disks and this `method`")
	c.Flags().BoolVar(&a.Flags.AcceptDegradedStorage, "accept-degraded-storage", false, "plan a job with --accept-degraded-storage")
	c.Flags().BoolVar(&a.Flags.OutsideWindow, "outside-window", false, "plan a job with --outside-window")
	c.Flags().BoolVar(&a.Flags.NoDrain, "no-drain", false, "plan a job with --no-drain")
	c.Flags().BoolVar(&a.Flags.EvictBarePods, "evict-bare-pods", false, "plan a job with --evict-bare-pods")
	c.Flags().StringVar(&a.Flags.Kubeconfig, "kubeconfig", "", "plan a job with this --kubeconfig")
	c.Flags().BoolVar(&a.Flags.AllAtOnce, "all-at-once", false, "plan a job with --all-at-once")
	c.Flags().BoolVar(&a.Flags.NoExec, "no-exec", false, "refuse an inventory whose plan needs a program, such as exec:, passwordCommand or sops")
	return c
}

// reportPlan prints a plan with the unfinished restore of its cluster, and returns an error with the exit status.
func reportPlan(ctx context.Context, s *session.Session, d session.Daemon, p wholePlan) error {
	pending, err := d.PendingRestores(ctx)
	if err != nil {
		return err
	}
	p.Restore = session.UnfinishedOf(pending.Unfinished, p.Cluster)
	if p.Condition, err = diagnosePlan(ctx, s, d, p.Plan); err != nil {
		return err
	}
	p.Nodes = adviseFromCondition(s, p.Nodes, p.Condition)
	if p.Uncompared = append(uncomparedNodes(p.Plan), p.Uncompared...); p.compared {
		p.Summary = planSummary(p)
	}
	if err := cmp.Or(printPlan(s, p), planStatus(p.Plan), reportSkippedReinstall(p.Plan)); err != nil || p.Restore == nil {
		return err
	}
	return session.ExitWith(session.ExitRefused, "")
}

// diagnosePlan does not probe a cluster that is yet to be installed, unless a job of it is open.
func diagnosePlan(ctx context.Context, s *session.Session, d session.Daemon, p api.Plan) (*api.Condition, error) {
	if p.Count(api.ActionInstall, api.ActionFail) == len(p.Nodes) {
		if c, err := s.Condition(ctx, d, p.Cluster); c == nil || len(c.Blockers) == 0 {
			return c, err
		}
	}

	return s.Diagnose(ctx, d, p.Cluster)
}

// adviseFromCondition replaces the remedies of the held nodes that are down, because the installer only knows each machine alone.
func adviseFromCondition(s *session.Session, nodes []api.PlanNode, c *api.Condition) []api.PlanNode {
	c = cmp.Or(c, &api.Condition{})
	hasMembers := slices.ContainsFunc(nodes, func(n api.PlanNode) bool {
		return n.Action == api.ActionDone || n.Action == api.ActionSkip
	})

	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		b, found := condition.FindCause(*c, n.Node)
		isNamed := slices.ContainsFunc(c.Blockers, func(b api.Blocker) bool { return slices.Contains(b.Nodes, n.Node) })

		switch {
		case n.Action != api.ActionHold || n.Reinstall:
		case n.Cause == api.CauseHeld && hasMembers && !isNamed && !s.AsJSON:
			nodes[i].Hint = "no job waits for it, so the hold can stay"
		case !found || n.Cause != api.CauseConfigured || n.Was != "": // the hold has another reason
		case s.AsJSON:
			nodes[i].Hint = b.Step.Sentence()
		default:
			nodes[i].Hint = "see the condition above"
		}
	}

	return nodes
}

// printPlan prints a plan: as a table, in Markdown, or as one JSON document.
func printPlan(s *session.Session, p wholePlan) error {
	if s.AsJSON {
		return s.PrintJSON(p)
	}
	switch {
	case s.PrintsMarkdown():
		return planMarkdown(s.Out, p)
	case p.Condition != nil:
		s.PrintConditions(s.Out, *p.Condition)
	}
	var err error
	if !p.Inventory.Unmerged || len(p.Nodes) > 0 {
		err = planTable(s.App, p.Plan)
	}
	printRollouts(s.Out, p)
	for _, list := range deletedList(p) {
		session.Say(s.Out, "\n")
		session.SayList(s.Out, list.Heading, list.Lines)
	}
	if p.Summary != "" {
		session.Say(s.Out, "\n%s: %s\n", p.Cluster, p.Summary)
	}
	return err
}

func planTable(a *session.App, p api.Plan) error {
	if p.Resumes != "" {
		session.Say(a.Out, "Run %s of %s is unfinished and will be resumed.\n\n", p.Resumes, p.Cluster)
	}
	rows := make([][]string, 0, len(p.Nodes))
	for _, n := range p.Nodes {
		rows = append(rows, []string{
			n.Node, string(n.Action), session.OrDash(string(n.Until)), session.OrDash(n.Power),
			session.OrDash(string(n.IdentifiedBy)), session.OrDash(n.TalosVersion), why(n),
		})
	}
	if err := session.Table(a.Out, []string{"NODE", "ACTION", "UNTIL", "POWER", "IDENTIFIED BY", "TALOS", "WHY"}, rows); err != nil {
		return err
	}
	printNetworks(a.Out, p)
	printRisks(a.Out, p)
	session.PrintTroubles(a.Out, troublesOf(p.Nodes))
	_, err := fmt.Fprintf(a.Out, "\n%d to install, %d to resume, %d done, %d skipped, %d held for safety, %d blocked\n",
		p.Count(api.ActionInstall, api.ActionConfigure), p.Count(api.ActionResume, api.ActionFollow), p.Count(api.ActionDone),
		p.Count(api.ActionSkip), p.Count(api.ActionHold), p.Count(api.ActionFail))
	return err
}

// network is the port and the time server that Talos gets by its kernel arguments. A person can check
// them in the plan. With wrong ones, such as those of another site, the machine would never answer.
type network struct{ port, timeServer string }

// networkOf returns the network of a node. It is empty if the kernel arguments set none.
func networkOf(n api.PlanNode) (is network) {
	for arg := range strings.FieldsSeq(n.KernelArgs) {
		// ip=ADDRESS:SERVER:GATEWAY:NETMASK:HOSTNAME:PORT:AUTOCONF:DNS0:DNS1:NTP
		if fields := strings.Split(arg, ":"); strings.HasPrefix(arg, "ip=") && len(fields) > 5 && !strings.Contains(arg, "[") { // IPv6 addresses contain colons, so the fields cannot be told apart
			is.port = strings.Replace(fields[5], "BOOTIF.", "the boot NIC, in VLAN ", 1)
			if len(fields) > 9 {
				is.timeServer = fields[9]
			}
		}
	}
	return is
}

// printNetworks prints the port and the time server of the machines that will be installed.
func printNetworks(w io.Writer, p api.Plan) {
	installed := slices.DeleteFunc(slices.Clone(p.Nodes), func(n api.PlanNode) bool {
		return n.Action != api.ActionInstall || networkOf(n) == network{}
	})
	for i, g := range session.Grouped(installed, networkOf, func(n api.PlanNode) string { return n.Node }) {
		if i == 0 {
			session.Say(w, "\n")
		}
		session.Say(w, "%s: Talos configures its address on %s, and syncs time from %s\n", session.FoldNames(g.Names), cmp.Or(g.Key.port, "the boot NIC"), cmp.Or(g.Key.timeServer, "its default time servers"))
	}
}

// troublesOf returns what prevents nodes from being installed.
func troublesOf(nodes []api.PlanNode) []session.Trouble {
	var all, stale []session.Trouble // each stale node keeps its own command
	for _, n := range nodes {
		if n.Cause == api.CauseStaleEtcd {
			stale = append(stale, session.Trouble{Nodes: []string{n.Node}, Reason: n.Reason, Hint: n.Hint})
		} else if n.Hint != "" {
			all = append(all, session.Trouble{Nodes: []string{n.Node}, Reason: n.Reason, Hint: n.Hint})
		}
	}
	return append(stale, session.Gather(all)...)
}

// why returns the reason for a node's action, short enough for the table. The full text of a problem is
// printed below the table.
func why(n api.PlanNode) string {
	cause := string(n.Cause)
	if n.Cause == api.CauseHeld { // its released name is wrong for the hold of a removal
		cause = "on hold"
	}
	switch {
	case cause == "":
		return n.Reason // it already says what the machine was
	case n.Was != "":
		return "was " + n.Was + "; " + cause
	}
	return cause
}

// planStatus returns an error with the exit status of a plan. It is the status of a run that does
// everything that the plan allows.
func planStatus(p api.Plan) error {
	switch {
	case p.Count(api.ActionFail) > 0, len(stepLines(p, api.StepFail)) > 0:
		return session.ExitWith(session.ExitFailed, "")
	case p.Count(api.ActionHold) > 0:
		return session.ExitWith(session.ExitRefused, "")
	}
	return nil
}

// howFar returns a line about the progress of a plan.
func howFar(done, total int, slow []string) string {
	text := fmt.Sprintf("%d/%d nodes", done, total)
	if len(slow) > 0 {
		text += ", waiting for the BMCs of " + session.FoldNames(slow)
	}
	return text
}

// plan asks the daemon for the plan of a run, and tells the progress meanwhile.
func plan(ctx context.Context, s *session.Session, d session.Daemon, request api.RunRequest) (answer api.PlanAnswer, err error) {
	tellLooking(s, "the BMCs")
	s.Meanwhile(func() string { return planning(ctx, s, d) }, func() { answer, err = d.Plan(ctx, request) })
	return answer, err
}

// planning returns a line about the progress of the plan that the daemon makes for this command.
func planning(ctx context.Context, s *session.Session, d session.Daemon) string {
	plans, err := d.Planning(ctx)
	if err != nil {
		return "" // the error comes with the plan too
	}
	for _, p := range plans {
		if p.Cluster == s.Flags.Cluster {
			return howFar(p.Done, p.Total, p.Slow)
		}
	}
	return ""
}
