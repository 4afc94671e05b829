package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

func planCommand(a *app) *cobra.Command {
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
			a.flags.dryRun, a.flags.compares = true, true
			if cmd.Flags().Changed("commit") {
				return a.planCommit(cmd, commit)
			}
			return a.provision(cmd.Context())
		},
	}
	c.Flags().StringVar(&commit, "commit", "", "let the daemon plan this commit, the full hash of a branch's head on its remote")
	c.Flags().StringVar(&a.flags.until, "until", "", "plan the installation only up to this stage: maintenance, configured, installed or ready")
	c.Flags().StringVar(&a.flags.reinstall, "reinstall", "", "plan a job with this --reinstall")
	c.Flags().BoolVar(&a.flags.acceptDataLoss, "accept-data-loss", false, "plan a job with --accept-data-loss")
	c.Flags().StringVar(&a.flags.wipeVolumes, "wipe-volumes", "", "plan a job with this --wipe-volumes")
	addWipeDataDisks(c.Flags(), &a.flags.wipeDataDisks, "plan a job with --wipe-data-disks and this `method`")
	c.Flags().BoolVar(&a.flags.acceptDegradedStorage, "accept-degraded-storage", false, "plan a job with --accept-degraded-storage")
	c.Flags().BoolVar(&a.flags.outsideWindow, "outside-window", false, "plan a job with --outside-window")
	c.Flags().BoolVar(&a.flags.noDrain, "no-drain", false, "plan a job with --no-drain")
	c.Flags().BoolVar(&a.flags.evictBarePods, "evict-bare-pods", false, "plan a job with --evict-bare-pods")
	c.Flags().StringVar(&a.flags.kubeconfig, "kubeconfig", "", "plan a job with this --kubeconfig")
	c.Flags().BoolVar(&a.flags.allAtOnce, "all-at-once", false, "plan a job with --all-at-once")
	c.Flags().BoolVar(&a.flags.noExec, "no-exec", false, "refuse an inventory whose plan needs a program, such as exec:, passwordCommand or sops")
	return c
}

// reportPlan prints a plan with the unfinished restore of its cluster, and returns an error with the exit status.
func (s *session) reportPlan(ctx context.Context, d daemonClient, p wholePlan) error {
	pending, err := d.PendingRestores(ctx)
	if err != nil {
		return err
	}
	p.Restore = unfinishedOf(pending.Unfinished, p.Cluster)
	if p.Condition, err = s.diagnosePlan(ctx, d, p.Plan); err != nil {
		return err
	}
	p.Nodes = s.adviseFromCondition(p.Nodes, p.Condition)
	if p.Uncompared = append(uncomparedNodes(p.Plan), p.Uncompared...); p.compared {
		p.Summary = planSummary(p)
	}
	if err := cmp.Or(s.printPlan(p), planStatus(p.Plan), reportSkippedReinstall(p.Plan)); err != nil || p.Restore == nil {
		return err
	}
	return &statusError{status: exitRefused}
}

// diagnosePlan does not probe a cluster that is yet to be installed, unless a job of it is open.
func (s *session) diagnosePlan(ctx context.Context, d daemonClient, p api.Plan) (*api.Condition, error) {
	if p.Count(api.ActionInstall, api.ActionFail) == len(p.Nodes) {
		if c, err := s.condition(ctx, d, p.Cluster); c == nil || len(c.Blockers) == 0 {
			return c, err
		}
	}

	return s.diagnose(ctx, d, p.Cluster)
}

// adviseFromCondition replaces the remedies of the held nodes that are down, because the installer only knows each machine alone.
func (s *session) adviseFromCondition(nodes []api.PlanNode, c *api.Condition) []api.PlanNode {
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
		case n.Cause == api.CauseHeld && hasMembers && !isNamed && !s.asJSON:
			nodes[i].Hint = "no job waits for it, so the hold can stay"
		case !found || n.Cause != api.CauseConfigured || n.Was != "": // the hold has another reason
		case s.asJSON:
			nodes[i].Hint = b.Step.Sentence()
		default:
			nodes[i].Hint = "see the condition above"
		}
	}

	return nodes
}

// printPlan prints a plan: as a table, in Markdown, or as one JSON document.
func (s *session) printPlan(p wholePlan) error {
	if s.asJSON {
		return s.printJSON(p)
	}
	switch {
	case s.printsMarkdown():
		return planMarkdown(s.out, p)
	case p.Condition != nil:
		s.printConditions(s.out, *p.Condition)
	}
	var err error
	if !p.Inventory.Unmerged || len(p.Nodes) > 0 {
		err = s.planTable(p.Plan)
	}
	printRollouts(s.out, p)
	for _, list := range deletedList(p) {
		say(s.out, "\n")
		sayList(s.out, list.heading, list.lines)
	}
	if p.Summary != "" {
		say(s.out, "\n%s: %s\n", p.Cluster, p.Summary)
	}
	return err
}

func (a *app) planTable(p api.Plan) error {
	if p.Resumes != "" {
		say(a.out, "Run %s of %s is unfinished and will be resumed.\n\n", p.Resumes, p.Cluster)
	}
	rows := make([][]string, 0, len(p.Nodes))
	for _, n := range p.Nodes {
		rows = append(rows, []string{n.Node, string(n.Action), orDash(string(n.Until)), orDash(n.Power), orDash(string(n.IdentifiedBy)), orDash(n.TalosVersion), why(n)})
	}
	if err := table(a.out, []string{"NODE", "ACTION", "UNTIL", "POWER", "IDENTIFIED BY", "TALOS", "WHY"}, rows); err != nil {
		return err
	}
	printNetworks(a.out, p)
	printRisks(a.out, p)
	printTroubles(a.out, troublesOf(p.Nodes))
	_, err := fmt.Fprintf(a.out, "\n%d to install, %d to resume, %d done, %d skipped, %d held for safety, %d blocked\n",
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
	for i, g := range grouped(installed, networkOf, func(n api.PlanNode) string { return n.Node }) {
		if i == 0 {
			say(w, "\n")
		}
		say(w, "%s: Talos configures its address on %s, and syncs time from %s\n", foldNames(g.names), cmp.Or(g.key.port, "the boot NIC"), cmp.Or(g.key.timeServer, "its default time servers"))
	}
}

// troublesOf returns what prevents nodes from being installed.
func troublesOf(nodes []api.PlanNode) []trouble {
	var all, stale []trouble // each stale node keeps its own command
	for _, n := range nodes {
		if n.Cause == api.CauseStaleEtcd {
			stale = append(stale, trouble{[]string{n.Node}, n.Reason, n.Hint})
		} else if n.Hint != "" {
			all = append(all, trouble{[]string{n.Node}, n.Reason, n.Hint})
		}
	}
	return append(stale, gather(all)...)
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
		return &statusError{status: exitFailed}
	case p.Count(api.ActionHold) > 0:
		return &statusError{status: exitRefused}
	}
	return nil
}

// orDash returns s, or a dash if s is empty.
func orDash(s string) string {
	return cmp.Or(s, "-")
}

// howFar returns a line about the progress of a plan.
func howFar(done, total int, slow []string) string {
	text := fmt.Sprintf("%d/%d nodes", done, total)
	if len(slow) > 0 {
		text += ", waiting for the BMCs of " + foldNames(slow)
	}
	return text
}

// plan asks the daemon for the plan of a run, and tells the progress meanwhile.
func (s *session) plan(ctx context.Context, d daemonClient, request api.RunRequest) (answer api.PlanAnswer, err error) {
	s.tellLooking("the BMCs")
	s.meanwhile(func() string { return s.planning(ctx, d) }, func() { answer, err = d.Plan(ctx, request) })
	return answer, err
}

// planning returns a line about the progress of the plan that the daemon makes for this command.
func (s *session) planning(ctx context.Context, d daemonClient) string {
	plans, err := d.Planning(ctx)
	if err != nil {
		return "" // the error comes with the plan too
	}
	for _, p := range plans {
		if p.Cluster == s.flags.cluster {
			return howFar(p.Done, p.Total, p.Slow)
		}
	}
	return ""
}
