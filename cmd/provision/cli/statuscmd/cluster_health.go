package statuscmd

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

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// ClusterHealthCommand returns `provision cluster health`, which checks a running cluster now.
func ClusterHealthCommand(a *session.App) *cobra.Command {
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
			r, err := a.OpenCluster(cmd.Context())
			if err != nil {
				return askDaemonForHealth(cmd.Context(), a, err, timeout, waits)
			}
			s, err := a.Open()
			if err != nil {
				return err
			}
			RecallMachines(cmd.Context(), a, r)
			return clusterHealth(cmd.Context(), s, r, timeout, waits)
		},
	}
	const patience = time.Minute
	c.Flags().DurationVar(&timeout, "timeout", patience, "how long to wait for the cluster to become healthy")
	return c
}

// askDaemonForHealth is for a host that lacks the keys, or whose files have the error for which the daemon has rejected a commit.
func askDaemonForHealth(ctx context.Context, a *session.App, cause error, timeout time.Duration, waits bool) error {
	s, err := a.Open()
	if err != nil {
		return cause
	}
	if !waits {
		timeout = 0
	}

	show := func(remote *client.Client) error {
		if err := s.NeedCluster(ctx); err != nil {
			return err
		}
		return showProbedHealth(ctx, s, remote, timeout)
	}
	if LacksKeys(a, cause) {
		return WithProbes(ctx, s, cause, show)
	}

	remote := findRejectingDaemon(ctx, s)
	if remote == nil {
		return cause
	}
	defer remote.Close()

	s.Rule.Daemons = true // its inventory has the names
	session.Say(s.ErrOut, "warning: %v\nThis is the daemon's verdict on the inventory that it uses.\n", cause)

	return session.WebStatus(show(remote))
}

// RecallMachines tells a cluster what the state knows. Health works without a state, as on a laptop.
func RecallMachines(ctx context.Context, a *session.App, r *health.Cluster) {
	s, err := a.Open()
	if err != nil {
		return // openCluster has read the same settings
	}
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = s.WithDaemon(ctx, session.OptionalState, func(ctx context.Context, d session.Daemon) error {
		known, err := d.Machines(ctx)
		if err != nil {
			return err
		}
		r.SetMachines(known)
		return recallPending(ctx, d, r)
	})
	if err != nil {
		s.Log.Info("cannot read removed nodes and pending config keys from the state", "error", err)
	}
}

func clusterHealth(ctx context.Context, s *session.Session, r *health.Cluster, timeout time.Duration, waits bool) error {
	a := s.App
	var (
		nodes []health.Node
		check health.Check
		err   error
		doing atomic.Value // the check that is waited for
	)
	wide, asJSON, deadline := a.Flags.Output == "wide", a.PrintsData(), time.Now().Add(timeout)
	doing.Store("querying the nodes")
	progress := func(line string) {
		if doing.Store(line); wide {
			a.Note("%s", line)
		}
	}
	work := func(do func()) {
		if asJSON || wide {
			do()
			return
		}
		a.Meanwhile(func() string { return fmt.Sprint(doing.Load()) }, do)
	}
	// The diagnosis uses the answers of the last inspection, so that both describe the same moment.
	seen, endSeen := memo.Share(ctx)
	defer func() { endSeen() }()
	defer a.TellAwaited(seen, r.ListNodes())()
	work(func() {
		const pause = 3 * time.Second
		causes := causeWatch{s: s, deadline: deadline}
		for nodes = r.Inspect(seen); waits && r.IsAiling() && time.Until(deadline) > pause; nodes = r.Inspect(seen) {
			failed, _ := r.Check(seen, timeout, progress) // it only repeats the first finding
			if progress("waiting: " + cmp.Or(causes.describe(seen, nodes), failed.Error)); clock.Sleep(ctx, pause) != nil {
				return
			}
			timeout = max(time.Until(deadline), pause)
			endSeen()
			seen, endSeen = memo.Share(ctx) //nolint:fatcontext // each one derives from ctx
		}
	})
	isDecided := r.Status() == verdict.Unhealthy // otherwise Talos' own check may take long
	if !asJSON && !isDecided {
		if err := printNodeHealth(a.Out, nodes, wide); err != nil {
			return err
		}
	}
	work(func() { check, err = r.Check(seen, timeout, progress) })
	if err != nil {
		return err
	}
	if !isDecided && !check.Passed { // something may have failed since the inspection
		endSeen()
	}
	report := diagnoseReport(seen, s, addHardwareFaults(ctx, s, r.Report(check, nodes)))
	if !asJSON && isDecided {
		if err := printNodeHealth(a.Out, report.listNodes(), wide); err != nil {
			return err
		}
	}
	return concludeHealth(s, report)
}

// concludeHealth prints the verdict, and returns its exit status.
func concludeHealth(s *session.Session, report diagnosedReport) error {
	if err := printHealthReport(s.App, report, s.PrintsData()); err != nil {
		return err
	}
	if report.Condition != nil && !s.PrintsData() {
		session.Say(s.Out, "\n")
		s.PrintConditions(s.Out, *report.Condition)
	}
	if !report.Healthy {
		return session.ExitWith(session.ExitFailed, "")
	}
	return nil
}

func printHealthReport(a *session.App, report diagnosedReport, asJSON bool) error {
	if asJSON {
		return a.PrintJSON(report)
	}
	verdict := describeHealth(a, report)
	unexplained := report.omitExplained()
	printUnmanaged(a, unexplained.Unmanaged)
	printFindings(a.Out, unexplained, a.Flags.Output == "wide")
	var diffs []health.ConfigDiff
	for _, n := range report.Nodes {
		if n.Config != nil {
			diffs = append(diffs, *n.Config)
		}
		if isUncompared(n) && len(n.Problems) == 0 {
			session.Say(a.ErrOut, "warning: the machine config of %s was not compared: %s\n", n.Node, n.Config.Unknown)
		}
	}
	if session.PrintPending(a.Out, diffs) {
		verdict += "; some config keys have not taken effect yet"
	}
	subject := report.Cluster + " is"
	if a.Flags.Nodes != "" || a.Flags.Selector != "" || a.Flags.Exclude != "" {
		subject = "the selected nodes of " + report.Cluster + " are"
	}
	return session.Tell(a.Out, "%s %s (nodes with problems: %d of %d)\n", subject, verdict, len(ailing(report.Nodes)), len(report.Nodes))
}

func isUncompared(n health.Node) bool { return n.Config != nil && n.Config.Unknown != "" }

func describeHealth(a *session.App, report diagnosedReport) string {
	judged := map[verdict.Status]string{verdict.Healthy: "healthy", verdict.Unhealthy: "unhealthy", verdict.Unknown: "of unknown health"}[report.Status]
	if report.isPlannedRepair() {
		judged = "degraded by a node on hold"
	}
	switch {
	case report.Drifted && report.Status == verdict.Healthy:
		judged += ", but out of sync"
	case report.Drifted:
		judged += " and out of sync"
	case report.Healthy && a.CloneIsStale.Load():
		judged += ", and only in sync with your outdated clone"
	case report.Healthy && len(report.Removed) > 0:
		judged += ", but the inventory still asks for a removed node"
	case report.Healthy && slices.ContainsFunc(report.Nodes, isUncompared):
		judged += ", but not every config could be compared"
	case report.Healthy:
		judged += " and in sync"
	}
	for _, warning := range summarizedWarnings {
		if slices.ContainsFunc(report.Findings, func(f verdict.Finding) bool { return f.Code == warning.code }) {
			judged += "; " + warning.clause
		}
	}

	return judged
}

// summarizedWarnings are too grave for a last line that only says "healthy and in sync".
var summarizedWarnings = []struct {
	code   verdict.Code
	clause string
}{
	{verdict.EndpointDead, "its Kubernetes endpoint does not respond"},
	{verdict.StorageDegraded, "its storage is degraded"},
	{verdict.VolumeFailed, "a volume has failed"},
	{verdict.BMCKey, "a BMC has an unknown key"},
	{verdict.BMCLogin, "a BMC rejects the password"},
}

// printUnmanaged advises no removal in a stale clone, where the members are probably a colleague's new nodes.
func printUnmanaged(a *session.App, members []api.UnmanagedMember) {
	var names []string
	for _, m := range members {
		if a.CloneIsStale.Load() {
			names = append(names, m.Name)
			continue
		}
		session.Say(a.Out, "%s\n%s%s\n", m.Text(), session.HintPrefix, m.Remedy())
	}
	if len(names) > 0 {
		session.Say(a.Out, "%s: in the cluster, but not in your clone\n%srun `git pull`\n", session.FoldNames(names), session.HintPrefix)
	}
}

// printFindings prints what the list of nodes lacks: the findings about the whole cluster, the warnings, each remedy once,
// and how close the cluster is to its limits.
func printFindings(w io.Writer, report health.Report, wide bool) {
	var remedies []session.Trouble
	for _, f := range slices.Concat(report.Findings, report.Removed) {
		switch {
		case f.Status == verdict.Healthy:
			session.Say(w, "warning: %s\n", strings.TrimPrefix(f.Node+": "+f.Text, ": "))
		case f.Node == "":
			session.Say(w, "%s\n", f.Text)
		}
		if f.Hint != "" {
			remedies = append(remedies, session.Trouble{Nodes: []string{f.Node}, Hint: f.Hint})
		}
	}
	for _, n := range report.Nodes {
		if n.Config != nil && n.Config.Hint != "" {
			remedies = append(remedies, session.Trouble{Nodes: []string{n.Node}, Hint: n.Config.Hint})
		}
	}
	for _, remedy := range session.Gather(remedies) {
		session.Say(w, "hint: %s\n", remedy.Hint)
	}
	if len(report.Etcd) > 0 {
		largest := slices.MaxFunc(report.Etcd, func(a, b verdict.Database) int { return cmp.Compare(a.Size, b.Size) })
		session.Say(w, "etcd: %s\n", largest)
	}
	for _, c := range report.Certificates {
		if wide {
			session.Say(w, "certificate %s: valid until %s\n", c.Name, c.NotAfter.UTC().Format(time.DateOnly))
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
		for _, g := range session.Grouped(ailing(nodes), describeProblemsWithoutAddress, func(n health.Node) string { return n.Node }) {
			if len(g.Names) == 1 {
				i := slices.IndexFunc(nodes, func(n health.Node) bool { return n.Node == g.Names[0] })
				g.Key = strings.Join(nodes[i].Problems, "; ")
			}
			rows = append(rows, []string{session.FoldNames(g.Names) + ":", g.Key})
		}
		return session.BareTable(w, rows)
	}
	heading := []string{"NODE", "ROLE", "TALOS", "SCHEMATIC", "STAGE", "READY", "KUBERNETES", "PROBLEMS"}
	return session.TableOf(w, heading, nodes, func(n health.Node) []string {
		ready := "-"
		if n.Stage != "" {
			ready = strconv.FormatBool(n.Ready)
		}
		return []string{n.Node, session.OrDash(n.Role), session.OrDash(n.Version), session.OrDash(health.ShortSchematic(n.Schematic)), session.OrDash(n.Stage), ready, session.OrDash(n.Kubernetes), strings.Join(n.Problems, "; ")}
	})
}

// recallPending tells a cluster which config keys rollouts have left pending.
func recallPending(ctx context.Context, d session.Daemon, r *health.Cluster) error {
	book, err := d.PendingKeys(ctx)
	r.SetPending(book)
	return err
}
