package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func clusterHealthCommand(a *app) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "health",
		Short: "Check the health of a cluster, and compare its nodes with the inventory",
		Long: `health judges a cluster by the rules that gate a rollout: each node's stage, Node, static
pods, controllers and diagnostics, etcd's members, alarms and size, and the expiry of the
certificates. If those pass, it runs Talos' own health check. It also compares each node's
version, schematic, hostname, role and machine config with the inventory, and reports a
member that has no file there.

health prints what fails, a summary, and the same cause and next step as status. For that,
it asks the BMCs of the nodes that do not respond. It ends as soon as the cluster is
known to be unhealthy; with --timeout, it waits for a recovery. -o wide lists every node,
check and certificate. On a host that lacks the cluster's keys, health shows the daemon's
verdict, which omits Talos' own check.

Exit status: 0 healthy, and no drift was found; 1 unhealthy, unknown or drifted; 2 usage,
configuration or inventory error.`,
		Example: `  provision cluster health k8s-prod
  provision cluster health k8s-prod -o wide
  provision cluster health k8s-prod --timeout 10m -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			waits := cmd.Flags().Changed("timeout")
			r, err := a.openCluster(cmd.Context())
			if err != nil {
				return a.askDaemonForHealth(cmd.Context(), err, timeout, waits)
			}
			s, err := a.open()
			if err != nil {
				return err
			}
			a.recallMachines(cmd.Context(), r)
			return s.clusterHealth(cmd.Context(), r, timeout, waits)
		},
	}
	const patience = time.Minute
	c.Flags().DurationVar(&timeout, "timeout", patience, "how long to wait for the cluster to become healthy")
	return c
}

// askDaemonForHealth is for a host that lacks the keys, or whose files have the error for which the daemon has rejected a commit.
func (a *app) askDaemonForHealth(ctx context.Context, cause error, timeout time.Duration, waits bool) error {
	s, err := a.open()
	if err != nil {
		return cause
	}
	if !waits {
		timeout = 0
	}

	show := func(remote *client.Client) error {
		if err := s.needCluster(ctx); err != nil {
			return err
		}
		return s.showProbedHealth(ctx, remote, timeout)
	}
	if a.lacksKeys(cause) {
		return s.withProbes(ctx, cause, show)
	}

	remote := s.findRejectingDaemon(ctx)
	if remote == nil {
		return cause
	}
	defer remote.Close()

	s.rule.daemons = true // its inventory has the names
	say(s.errOut, "warning: %v\nThis is the daemon's verdict on the inventory that it uses.\n", cause)

	return webStatus(show(remote))
}

// recallMachines tells a cluster what the state knows. Health works without a state, as on a laptop.
func (a *app) recallMachines(ctx context.Context, r *health.Cluster) {
	s, err := a.open()
	if err != nil {
		return // openCluster has read the same settings
	}
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = s.withDaemon(ctx, optionalState, func(ctx context.Context, d daemonClient) error {
		known, err := d.Machines(ctx)
		if err != nil {
			return err
		}
		r.SetMachines(known)
		return recallPending(ctx, d, r)
	})
	if err != nil {
		s.log.Info("cannot read removed nodes and pending config keys from the state", "error", err)
	}
}

func (s *session) clusterHealth(ctx context.Context, r *health.Cluster, timeout time.Duration, waits bool) error {
	a := s.app
	var (
		nodes []health.Node
		check health.Check
		err   error
		doing atomic.Value // the check that is waited for
	)
	wide, asJSON, deadline := a.flags.output == "wide", a.printsData(), time.Now().Add(timeout)
	doing.Store("querying the nodes")
	progress := func(line string) {
		if doing.Store(line); wide {
			a.note("%s", line)
		}
	}
	work := func(do func()) {
		if asJSON || wide {
			do()
			return
		}
		a.meanwhile(func() string { return fmt.Sprint(doing.Load()) }, do)
	}
	work(func() {
		const pause = 3 * time.Second
		causes := causeWatch{s: s, deadline: deadline}
		for nodes = r.Inspect(ctx); waits && r.Status() == verdict.Unhealthy && time.Until(deadline) > pause; nodes = r.Inspect(ctx) {
			failed, _ := r.Check(ctx, timeout, progress) // it only repeats the first finding
			if progress("waiting: " + cmp.Or(causes.describe(ctx, nodes), failed.Error)); clock.Sleep(ctx, pause) != nil {
				return
			}
			timeout = max(time.Until(deadline), pause)
		}
	})
	isDecided := r.Status() == verdict.Unhealthy // otherwise Talos' own check may take long
	if !asJSON && !isDecided {
		if err := printNodeHealth(a.out, nodes, wide); err != nil {
			return err
		}
	}
	work(func() { check, err = r.Check(ctx, timeout, progress) })
	if err != nil {
		return err
	}
	report := s.diagnoseReport(ctx, s.addHardwareFaults(ctx, r.Report(check, nodes)))
	if !asJSON && isDecided {
		if err := printNodeHealth(a.out, report.listNodes(), wide); err != nil {
			return err
		}
	}
	return s.concludeHealth(report)
}

// concludeHealth prints the verdict, and returns its exit status.
func (s *session) concludeHealth(report diagnosedReport) error {
	if err := s.printHealthReport(report, s.printsData()); err != nil {
		return err
	}
	if report.Condition != nil && !s.printsData() {
		say(s.out, "\n")
		s.printConditions(s.out, *report.Condition)
	}
	if !report.Healthy {
		return &statusError{status: exitFailed}
	}
	return nil
}

func (a *app) printHealthReport(report diagnosedReport, asJSON bool) error {
	if asJSON {
		return a.printJSON(report)
	}
	verdict := a.describeHealth(report)
	unexplained := report.omitExplained()
	a.printUnmanaged(unexplained.Unmanaged)
	printFindings(a.out, unexplained, a.flags.output == "wide")
	var diffs []health.ConfigDiff
	for _, n := range report.Nodes {
		if n.Config != nil {
			diffs = append(diffs, *n.Config)
		}
		if isUncompared(n) && len(n.Problems) == 0 {
			say(a.errOut, "warning: the machine config of %s was not compared: %s\n", n.Node, n.Config.Unknown)
		}
	}
	if printPending(a.out, diffs) {
		verdict += "; some config keys have not taken effect yet"
	}
	subject := report.Cluster + " is"
	if a.flags.nodes != "" || a.flags.selector != "" || a.flags.exclude != "" {
		subject = "the selected nodes of " + report.Cluster + " are"
	}
	return tell(a.out, "%s %s (nodes with problems: %d of %d)\n", subject, verdict, len(ailing(report.Nodes)), len(report.Nodes))
}

func isUncompared(n health.Node) bool { return n.Config != nil && n.Config.Unknown != "" }

func (a *app) describeHealth(report diagnosedReport) string {
	judged := map[verdict.Status]string{verdict.Healthy: "healthy", verdict.Unhealthy: "unhealthy", verdict.Unknown: "of unknown health"}[report.Status]
	if report.isPlannedRepair() {
		judged = "degraded by a node on hold"
	}
	switch {
	case report.Drifted && report.Status == verdict.Healthy:
		judged += ", but out of sync"
	case report.Drifted:
		judged += " and out of sync"
	case report.Healthy && a.cloneIsStale.Load():
		judged += ", and only in sync with your outdated clone"
	case report.Healthy && len(report.Removed) > 0:
		judged += ", but the inventory still asks for a removed node"
	case report.Healthy && slices.ContainsFunc(report.Nodes, isUncompared):
		judged += ", but not every config could be compared"
	case report.Healthy:
		judged += " and in sync"
	}
	if slices.ContainsFunc(report.Findings, isStorageWarning) {
		judged += "; its storage is degraded"
	}

	return judged
}

// printUnmanaged advises no removal in a stale clone, where the members are probably a colleague's new nodes.
func (a *app) printUnmanaged(members []api.UnmanagedMember) {
	var names []string
	for _, m := range members {
		if a.cloneIsStale.Load() {
			names = append(names, m.Name)
			continue
		}
		say(a.out, "%s\n%s%s\n", m.Text(), hintPrefix, m.Remedy())
	}
	if len(names) > 0 {
		say(a.out, "%s: in the cluster, but not in your clone\n%srun `git pull`\n", foldNames(names), hintPrefix)
	}
}

// printFindings prints what the list of nodes lacks: the findings about the whole cluster, the warnings, each remedy once,
// and how close the cluster is to its limits.
func printFindings(w io.Writer, report health.Report, wide bool) {
	var remedies []trouble
	for _, f := range slices.Concat(report.Findings, report.Removed) {
		switch {
		case f.Status == verdict.Healthy:
			say(w, "warning: %s\n", strings.TrimPrefix(f.Node+": "+f.Text, ": "))
		case f.Node == "":
			say(w, "%s\n", f.Text)
		}
		if f.Hint != "" {
			remedies = append(remedies, trouble{nodes: []string{f.Node}, hint: f.Hint})
		}
	}
	for _, n := range report.Nodes {
		if n.Config != nil && n.Config.Hint != "" {
			remedies = append(remedies, trouble{nodes: []string{n.Node}, hint: n.Config.Hint})
		}
	}
	for _, remedy := range gather(remedies) {
		say(w, "hint: %s\n", remedy.hint)
	}
	if len(report.Etcd) > 0 {
		largest := slices.MaxFunc(report.Etcd, func(a, b verdict.Database) int { return cmp.Compare(a.Size, b.Size) })
		say(w, "etcd: %s\n", largest)
	}
	for _, c := range report.Certificates {
		if wide {
			say(w, "certificate %s: valid until %s\n", c.Name, c.NotAfter.UTC().Format(time.DateOnly))
		}
	}
}

func ailing(nodes []health.Node) []health.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n health.Node) bool { return len(n.Problems) == 0 })
}

// describeProblemsWithoutAddress gives all nodes that fail alike the same text, although errors of the network name each.
func describeProblemsWithoutAddress(n health.Node) string {
	text := strings.Join(n.Problems, "; ")
	if n.Host == "" {
		return text
	}
	return strings.ReplaceAll(text, n.Host+":", "ADDRESS:")
}

func printNodeHealth(w io.Writer, nodes []health.Node, wide bool) error {
	if !wide {
		rows := make([][]string, 0, len(nodes))
		for _, g := range grouped(ailing(nodes), describeProblemsWithoutAddress, func(n health.Node) string { return n.Node }) {
			if len(g.names) == 1 {
				i := slices.IndexFunc(nodes, func(n health.Node) bool { return n.Node == g.names[0] })
				g.key = strings.Join(nodes[i].Problems, "; ")
			}
			rows = append(rows, []string{foldNames(g.names) + ":", g.key})
		}
		return bareTable(w, rows)
	}
	heading := []string{"NODE", "ROLE", "TALOS", "SCHEMATIC", "STAGE", "READY", "KUBERNETES", "PROBLEMS"}
	return tableOf(w, heading, nodes, func(n health.Node) []string {
		ready := "-"
		if n.Stage != "" {
			ready = strconv.FormatBool(n.Ready)
		}
		return []string{n.Node, orDash(n.Role), orDash(n.Version), orDash(health.ShortSchematic(n.Schematic)), orDash(n.Stage), ready, orDash(n.Kubernetes), strings.Join(n.Problems, "; ")}
	})
}
