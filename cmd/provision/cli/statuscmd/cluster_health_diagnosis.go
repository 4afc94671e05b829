package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// diagnosedReport is the result of `cluster health`.
type diagnosedReport struct {
	health.Report

	// Condition is nil if nothing needs an operator.
	Condition *api.Condition `json:"condition,omitempty"`

	jobSteps map[string]string
}

// diagnoseReport adds the condition that every other view shows. The verdict stands without it, as on a laptop without a state.
func diagnoseReport(ctx context.Context, s *session.Session, report health.Report) diagnosedReport {
	result := diagnosedReport{Report: report}
	if report.Healthy && s.Picks() {
		return result
	}

	if report.Healthy && len(report.Removed) == 0 && !slices.ContainsFunc(report.Findings, degrades) && !hasStoredBlockers(ctx, s) {
		return result
	}

	ctx, end := memo.Share(ctx)
	defer end()

	err := s.WithDaemon(ctx, needToDiagnose(s), func(ctx context.Context, d session.Daemon) (err error) {
		if d.Own() { // a serving daemon has its own comparison
			s.Meanwhile(func() string { return "comparing the running nodes with the inventory" }, func() {
				_, err = d.Compare(ctx, report.Cluster, api.NodeSelection{})
			})
		}
		if err == nil {
			result.Condition, err = s.Diagnose(ctx, d, report.Cluster)
		}
		if result.Condition != nil {
			result.jobSteps = readJobSteps(ctx, d, *result.Condition)
		}

		return err
	})
	if err != nil {
		s.Log.Info("the cluster was not diagnosed", "error", err)
	}

	return result.withStepsAsHints()
}

// causeWatch tells a long wait what the machines are doing.
type causeWatch struct {
	s        *session.Session
	deadline time.Time

	asked time.Time
	cause string
}

// describe returns the causes that lie in the machines, and what a running job is waiting for, or "". It does not ask at every
// call, because that logs in to BMCs.
func (w *causeWatch) describe(ctx context.Context, nodes []health.Node) string {
	const interval = 15 * time.Second
	if time.Since(w.asked) < interval {
		return w.cause
	}

	ctx, cancel := context.WithDeadline(ctx, w.deadline)
	defer cancel()

	var causes []string

	err := w.s.WithDaemon(ctx, needToDiagnose(w.s), func(ctx context.Context, d session.Daemon) error {
		c, err := d.Diagnose(ctx, w.s.Flags.Cluster)

		for _, b := range c.Blockers {
			if b.Cause.IsOfMachines() {
				causes = append(causes, b.Summary)
			}
		}

		steps := readJobSteps(ctx, d, c)
		if i := slices.IndexFunc(nodes, func(n health.Node) bool { return n.Stage == "" && steps[n.Node] != "" }); i >= 0 {
			causes = append(causes, nodes[i].Node+": "+steps[nodes[i].Node])
		}

		return err
	})
	if err != nil {
		w.s.Log.Info("the cluster was not diagnosed", "error", err)
	}

	w.asked = time.Now()
	w.cause = strings.Join(causes, "; ")

	return w.cause
}

// readJobSteps returns the latest message of the running job about each node that it works on. The probes leave the BMCs of
// those nodes to the job, which quotes them in a long wait.
func readJobSteps(ctx context.Context, d session.Daemon, c api.Condition) map[string]string {
	steps := map[string]string{}
	if c.Running == "" {
		return steps
	}

	records, _ := d.Nodes(ctx, c.Cluster) // without them, the error of the connection is shown
	for _, n := range records {
		if state := lifecycle.State(n.State); !state.GivenUp() && state.Standing() != lifecycle.Done {
			steps[n.Name] = strings.TrimPrefix(n.Message, "waiting: ")
		}
	}

	return steps
}

func needToDiagnose(s *session.Session) session.Need {
	return session.Need{Duty: daemon.Plans, StateOptional: true, Read: func() error { return s.ReadNodes("") }}
}

// addHardwareFaults takes the warnings of a serving daemon, which reads those machines again first. The command asks no BMC of a
// node that runs.
func addHardwareFaults(ctx context.Context, s *session.Session, report health.Report) health.Report {
	remote, err := s.FindDaemon(ctx, &s.Config)
	if err != nil || remote == nil {
		return report
	}
	defer remote.Close()

	listFaults := func() []api.HealthIssue {
		verdicts, _ := remote.ClusterHealths(ctx, report.Cluster) // the verdict stands without them
		if len(verdicts) == 0 {
			return nil
		}

		return verdicts[0].ListBMCWarnings()
	}
	if len(listFaults()) == 0 {
		return report
	}

	_, _ = s.Diagnose(ctx, session.Daemon{DaemonAPI: remote, Remote: remote}, report.Cluster) // otherwise the last reading counts

	for _, f := range listFaults() {
		if slices.ContainsFunc(report.Nodes, func(n health.Node) bool { return n.Node == f.Node }) {
			report.Findings = append(report.Findings, verdict.Finding{Code: verdict.Code(f.Code), Status: verdict.Healthy, Node: f.Node, Text: f.Text, Hint: f.Hint})
		}
	}

	return report
}

// hasStoredBlockers spares a healthy cluster a second probe.
func hasStoredBlockers(ctx context.Context, s *session.Session) (found bool) {
	_ = s.WithDaemon(ctx, session.OptionalState, func(ctx context.Context, d session.Daemon) error { // recallMachines has logged its error
		c, err := s.Condition(ctx, d, s.Flags.Cluster)
		holds, errHolds := d.Holds(ctx)

		// Only a probe shows whether a removal that was given up has left a member on hold.
		isRemoved := func(h store.Hold) bool { return h.Removed && h.Cluster == s.Flags.Cluster }
		found = c != nil && len(c.Blockers) > 0 || slices.ContainsFunc(holds, isRemoved)

		return errors.Join(err, errHolds)
	})

	return found
}

// withStepsAsHints gives programs the diagnosis in the field that they know.
func (r diagnosedReport) withStepsAsHints() diagnosedReport {
	isChanging := r.Condition != nil && r.Condition.Running != "" && !r.Healthy
	if r.Condition == nil || len(r.Condition.Blockers) == 0 && !isChanging {
		r.Condition = nil

		return r
	}

	r.Findings = slices.Clone(r.Findings)
	for i, f := range r.Findings {
		if b, found := condition.FindCause(*r.Condition, f.Node); found && f.Status != verdict.Healthy {
			r.Findings[i].Hint = condition.WriteHint(b)
		}
	}

	return r
}

// omitExplained returns the report without the remedies that its condition has or outdates.
func (r diagnosedReport) omitExplained() health.Report {
	report := r.Report
	if r.Condition == nil {
		return report
	}

	if r.hasCause(causes.Unmanaged) {
		report.Unmanaged = nil
	}
	if r.hasCause(causes.FileLeft) {
		report.Removed = nil
	}

	report.Findings = slices.DeleteFunc(slices.Clone(report.Findings), func(f verdict.Finding) bool {
		return degrades(f) && slices.ContainsFunc(r.Condition.Blockers, func(b api.Blocker) bool { return b.Reason == string(f.Code) })
	})
	for i, f := range report.Findings {
		isExplained := f.Status != verdict.Healthy && f.Code != "health" && condition.ExplainsHealth(*r.Condition)
		isOfJob := r.Condition.Status == api.ConditionProgressing && (f.Status != verdict.Healthy || f.Code == verdict.Cordoned)
		if isExplained || isOfJob {
			report.Findings[i].Hint = ""
		}
	}

	return report
}

var problemsOfCauses = map[causes.Cause]string{
	causes.PoweredOff: "powered off", causes.InPOST: "in POST", causes.FirmwareUpdate: "updating its firmware",
}

// listNodes says what the BMC or a running job reports, in place of the error of a connection, which can only guess.
func (r diagnosedReport) listNodes() []health.Node {
	nodes := slices.Clone(r.Nodes)

	for i, n := range nodes {
		b, _ := condition.FindCause(*cmp.Or(r.Condition, &api.Condition{}), n.Node)
		if problem := cmp.Or(problemsOfCauses[b.Cause], r.jobSteps[n.Node]); problem != "" && n.Stage == "" {
			nodes[i].Problems = []string{problem}
		}
	}

	return nodes
}

func (r diagnosedReport) hasCause(cause causes.Cause) bool {
	return r.Condition != nil && slices.ContainsFunc(r.Condition.Blockers, func(b api.Blocker) bool { return b.Cause == cause })
}

// isPlannedRepair reports whether only nodes on hold are unhealthy.
func (r diagnosedReport) isPlannedRepair() bool {
	return r.Status == verdict.Unhealthy && r.hasCause(causes.OnHold) && !r.Condition.Has(api.BlockerUnhealthy)
}

// findRejectingDaemon returns a daemon that has rejected its newest inventory, or nil. The caller closes it.
func findRejectingDaemon(ctx context.Context, s *session.Session) *client.Client {
	remote, err := s.FindDaemon(ctx, &s.Config)
	if err != nil || remote == nil {
		return nil
	}

	info, err := remote.Inventory(ctx)
	if err != nil || condition.RefuseRejected(info) == nil {
		remote.Close()

		return nil
	}

	return remote
}

func degrades(f verdict.Finding) bool { return api.HealthIssue{Code: string(f.Code)}.Degrades() }
