package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/outofband"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file answers `cluster health` and `bmc power status` from a daemon's probes, for an operator who has its token but
// not the keys of the cluster.

// lacksKeys reports whether a daemon may know what this host has failed to find out.
func (a *app) lacksKeys(err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, secret.ErrUnavailable) || errors.Is(err, errCommitUnreadable) {
		return true
	}
	c := a.loaded.Load()
	return c != nil && c.Client.Server != "" && !exists(c.Inventory)
}

// withProbes calls ask with a running daemon. Without one, it returns cause.
func (s *session) withProbes(ctx context.Context, cause error, ask func(*client.Client) error) error {
	remote, err := s.findDaemon(ctx, &s.config)
	if err != nil || remote == nil {
		if d, found := findDaemonElsewhere(&s.config); found {
			say(s.errOut, "The daemon on %s can answer without your having the keys. %s\n", d.Host, s.remedyForManaged(d.Contact()))
		}
		return cause
	}
	defer remote.Close()
	s.rule.daemons = true // its inventory has the names
	s.cloneIsStale.Store(false)
	s.log.Info("asking the daemon", "cause", cause)
	say(s.errOut, "This host lacks the keys, so it asks the daemon for its latest probes.\n")
	return webStatus(ask(remote))
}

// readProbedNodes returns the selected nodes of the daemon's inventory with their status.
func (s *session) readProbedNodes(ctx context.Context, remote *client.Client) ([]api.NodeStatus, map[string]inventory.Node, error) {
	fleet, err := remote.Fleet(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	tree := &inventory.Tree{}
	for _, n := range fleet {
		tree.Nodes = append(tree.Nodes, inventory.Node{Cluster: n.Cluster, Name: n.Node, Labels: n.Labels, BMC: inventory.BMC{Address: n.BMC}})
	}
	chosen, err := s.chosen(tree)
	if err != nil {
		return nil, nil, err
	}
	byID := make(map[string]inventory.Node, len(chosen))
	for _, n := range chosen {
		byID[n.ID()] = n
	}
	statuses, err := remote.Statuses(ctx, s.flags.cluster)
	return slices.DeleteFunc(statuses, func(n api.NodeStatus) bool { return byID[n.Cluster+"/"+n.Node].Name == "" }), byID, err
}

func (s *session) showProbedHealth(ctx context.Context, remote *client.Client, patience time.Duration) error {
	const pause = 3 * time.Second
	deadline := time.Now().Add(patience)
	var report health.Report
	d := daemonClient{remote, remote}
	c, err := s.diagnose(ctx, d, s.flags.cluster)
	if err != nil {
		return err
	}
	s.meanwhile(func() string { return "waiting for the daemon's verdict" }, func() {
		report, err = s.readProbedHealth(ctx, remote)
		for err == nil && report.Status != verdict.Healthy && time.Until(deadline) > pause {
			if err = clock.Sleep(ctx, pause); err == nil {
				report, err = s.readProbedHealth(ctx, remote)
			}
		}
		if err != nil || report.Status != verdict.Healthy {
			return
		}
		// The last comparison may be minutes old. It must do for a token that may only read.
		if fresh, errCompare := remote.Compare(ctx, s.flags.cluster); errCompare == nil {
			report, err = s.readProbedHealth(ctx, remote)
			markSilentNodes(&report, fresh)
		}
	})
	if err == nil && patience > 0 {
		c, err = s.condition(ctx, d, s.flags.cluster)
	}
	if err == nil && !s.asJSON {
		err = printNodeHealth(s.out, report.Nodes, s.flags.output == "wide")
	}
	if err != nil {
		return err
	}
	return s.concludeHealth(diagnosedReport{Report: report, Condition: c}.withStepsAsHints())
}

func (s *session) readProbedHealth(ctx context.Context, remote *client.Client) (health.Report, error) {
	statuses, _, err := s.readProbedNodes(ctx, remote)
	if err != nil {
		return health.Report{}, err
	}
	verdicts, err := remote.ClusterHealths(ctx, s.flags.cluster)
	if err != nil {
		return health.Report{}, err
	}
	judged := api.ClusterHealth{Status: api.ClusterUnknown}
	if len(verdicts) > 0 {
		judged = verdicts[0]
	}
	comparisons, err := remote.Comparisons(ctx)
	var unmanaged []api.UnmanagedMember
	for _, c := range comparisons {
		if c.Cluster == s.flags.cluster && !s.picks() {
			unmanaged = c.Unmanaged
		}
	}
	return reportProbes(s.flags.cluster, judged, statuses, unmanaged), err
}

// reportProbes gives the daemon's verdict the form of the command's own. It covers the cluster and these nodes.
func reportProbes(cluster string, judged api.ClusterHealth, statuses []api.NodeStatus, unmanaged []api.UnmanagedMember) health.Report {
	report := health.Report{Cluster: cluster, Status: verdict.Status(judged.Status), Nodes: []health.Node{}, Unmanaged: unmanaged}
	for _, issue := range judged.Findings {
		isSelected := slices.ContainsFunc(statuses, func(n api.NodeStatus) bool { return n.Node == issue.Node })
		if issue.Node == "" || isSelected {
			report.Findings = append(report.Findings, verdict.Finding{
				Code: verdict.Code(issue.Code), Status: verdict.Status(issue.Status), Node: issue.Node, Subject: issue.Subject, Text: issue.Text, Hint: issue.Hint,
			})
		}
	}
	if len(report.Findings) < len(judged.Findings) {
		report.Status = verdict.StatusOf(report.Findings)
	}
	if judged.Status == api.ClusterProgressing {
		report.Status = verdict.Unknown
		report.Findings = append(report.Findings, verdict.Finding{
			Code: "health", Status: verdict.Unknown, Text: "a job is changing the cluster, and the daemon has found nothing else wrong; it judges the job's nodes when they are done",
			Hint: advice.Status.Of(cluster).Inline() + " shows the progress",
		})
	}
	for _, size := range judged.Etcd {
		report.Etcd = append(report.Etcd, verdict.Database(size))
	}
	for _, c := range judged.Certificates {
		report.Certificates = append(report.Certificates, talos.Certificate{Name: c.Name, NotAfter: c.NotAfter})
	}
	for _, status := range statuses {
		if status.Health.Status != lifecycle.NotMember {
			report.Nodes = append(report.Nodes, reportProbedNode(status))
		}
	}
	report.Drifted = len(unmanaged) > 0 || slices.ContainsFunc(report.Nodes, func(n health.Node) bool { return len(n.Drift) > 0 })
	report.Check.Passed = report.Status == verdict.Healthy
	report.Healthy = report.Check.Passed && !report.Drifted && len(ailing(report.Nodes)) == 0
	return report
}

// markSilentNodes overrules the probes of the nodes that a newer comparison could not reach (I14).
func markSilentNodes(report *health.Report, fresh api.Comparison) {
	for i, n := range report.Nodes {
		hasAnswered := slices.ContainsFunc(fresh.Running, func(r api.RunningNode) bool { return r.Node == n.Node })
		if hasAnswered || !n.Ready || len(fresh.Unknown) == 0 {
			continue
		}
		report.Nodes[i].Problems = []string{"it was healthy at its last probe, but the daemon got no response just now"}
		report.Healthy = false
		if report.Status == verdict.Healthy {
			report.Status = verdict.Unknown
		}
	}
}

func reportProbedNode(status api.NodeStatus) health.Node {
	h := status.Health
	n := health.Node{Node: status.Node, Host: h.Address, Role: h.Role, Version: h.TalosVersion, Ready: h.Status == lifecycle.Healthy}
	if !n.Ready {
		n.Problems = append(n.Problems, h.Message)
	}
	switch status.Sync.Status {
	case api.OutOfSync:
		n.Drift = []string{status.Sync.Message}
		n.Problems = append(n.Problems, status.Sync.Message)
	case api.SyncUnknown:
		n.Config = &health.ConfigDiff{Node: status.Node, Unknown: status.Sync.Message}
		if n.Ready {
			n.Problems = append(n.Problems, "it may be out of sync: "+status.Sync.Message)
		}
	default:
	}
	return n
}

// readProbedPower returns a result for each selected node.
func (s *session) readProbedPower(ctx context.Context, remote *client.Client) (*bmcRun, error) {
	statuses, nodes, err := s.readProbedNodes(ctx, remote)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(statuses, func(n api.NodeStatus) bool { return !n.Health.Checked.IsZero() }); i >= 0 {
		say(s.errOut, "They are %s old.\n", age(statuses[i].Health.Checked, time.Now()))
	}
	say(s.errOut, "A node whose Talos responds counts as on, so this does not test the BMC login. For that, %s\n", s.adviseBMCHost())
	targets := make([]outofband.Target, len(statuses))
	for i, status := range statuses {
		n := nodes[status.Cluster+"/"+status.Node]
		targets[i] = outofband.Target{Node: n, BMC: n.BMC}
	}
	r := &bmcRun{outofband.New(outofband.PowerStatus(), targets), s.asJSON}
	for i, m := range r.Machines {
		h := statuses[i].Health
		if h.Power == "" {
			m.Result.Outcome = outofband.Failed
			m.Result.Error = "the daemon has not read its power state"
			if h.Held {
				m.Result.Error += ", because it is on hold"
			}
			m.Result.Error += "; " + s.adviseBMCHost()
			continue
		}
		m.Result.Outcome = outofband.Done
		m.Result.PowerState = bmc.PowerState(h.Power)
	}
	return r, nil
}

func (s *session) adviseBMCHost() string {
	return cmp.Or(s.adviseDaemonHost(&s.config), "run this on a host that has the BMC password")
}
