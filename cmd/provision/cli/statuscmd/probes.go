package statuscmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file answers `cluster health` and `bmc power status` from a daemon's probes, for an operator who has its token but
// not the keys of the cluster.

// LacksKeys reports whether a daemon may know what this host has failed to find out.
func LacksKeys(a *session.App, err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, secret.ErrUnavailable) || errors.Is(err, session.ErrCommitUnreadable) {
		return true
	}
	c := a.Loaded.Load()
	return c != nil && c.Client.Server != "" && !session.Exists(c.Inventory)
}

// WithProbes calls ask with a running daemon. Without one, it returns cause.
func WithProbes(ctx context.Context, s *session.Session, cause error, ask func(*client.Client) error) error {
	remote, err := s.FindDaemon(ctx, &s.Config)
	if err != nil || remote == nil {
		if d, found := session.FindDaemonElsewhere(&s.Config); found {
			session.Say(s.ErrOut, "The daemon on %s can answer without your having the keys. %s\n", d.Host, s.RemedyForManaged(d.Contact()))
		}
		return cause
	}
	defer remote.Close()
	s.Rule.Daemons = true // its inventory has the names
	s.CloneIsStale.Store(false)
	s.Log.Info("asking the daemon", "cause", cause)
	session.Say(s.ErrOut, "This host lacks the keys, so it asks the daemon for its latest probes.\n")
	return session.WebStatus(ask(remote))
}

// ReadProbedNodes returns the selected nodes of the daemon's inventory with their status.
func ReadProbedNodes(ctx context.Context, s *session.Session, remote *client.Client) ([]api.NodeStatus, map[string]inventory.Node, error) {
	fleet, err := remote.Fleet(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	tree := &inventory.Tree{}
	for _, n := range fleet {
		tree.Nodes = append(tree.Nodes, inventory.Node{Cluster: n.Cluster, Name: n.Node, Labels: n.Labels, BMC: inventory.BMC{Address: n.BMC}})
	}
	chosen, err := s.Chosen(tree)
	if err != nil {
		return nil, nil, err
	}
	byID := make(map[string]inventory.Node, len(chosen))
	for _, n := range chosen {
		byID[n.ID()] = n
	}
	statuses, err := remote.Statuses(ctx, s.Flags.Cluster)
	return slices.DeleteFunc(statuses, func(n api.NodeStatus) bool { return byID[n.Cluster+"/"+n.Node].Name == "" }), byID, err
}

func showProbedHealth(ctx context.Context, s *session.Session, remote *client.Client, patience time.Duration) error {
	const pause = 3 * time.Second
	deadline := time.Now().Add(patience)
	var report health.Report
	d := session.Daemon{DaemonAPI: remote, Remote: remote}
	c, err := s.Diagnose(ctx, d, s.Flags.Cluster)
	if err != nil {
		return err
	}
	s.Meanwhile(func() string { return "waiting for the daemon's verdict" }, func() {
		report, err = readProbedHealth(ctx, s, remote)
		for err == nil && report.Status != verdict.Healthy && time.Until(deadline) > pause {
			if err = clock.Sleep(ctx, pause); err == nil {
				report, err = readProbedHealth(ctx, s, remote)
			}
		}
		if err != nil || report.Status != verdict.Healthy {
			return
		}
		// The last comparison may be minutes old. It must do for a token that may only read.
		if fresh, errCompare := remote.Compare(ctx, s.Flags.Cluster, api.NodeSelection{}); errCompare == nil {
			report, err = readProbedHealth(ctx, s, remote)
			markSilentNodes(&report, fresh)
		}
	})
	if err == nil && patience > 0 {
		c, err = s.Condition(ctx, d, s.Flags.Cluster)
	}
	if err == nil && !s.AsJSON {
		err = printNodeHealth(s.Out, report.Nodes, s.Flags.Output == "wide")
	}
	if err != nil {
		return err
	}
	return concludeHealth(s, diagnosedReport{Report: report, Condition: c}.withStepsAsHints())
}

func readProbedHealth(ctx context.Context, s *session.Session, remote *client.Client) (health.Report, error) {
	statuses, _, err := ReadProbedNodes(ctx, s, remote)
	if err != nil {
		return health.Report{}, err
	}
	verdicts, err := remote.ClusterHealths(ctx, s.Flags.Cluster)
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
		if c.Cluster == s.Flags.Cluster && !s.Picks() {
			unmanaged = c.Unmanaged
		}
	}
	return reportProbes(s.Flags.Cluster, judged, statuses, unmanaged), err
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
