package health

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Report is the verdict on a cluster. Its JSON is stable.
type Report struct {
	Cluster string `json:"cluster"`
	Healthy bool   `json:"healthy"` // the status is Healthy, and every node is as the inventory says
	Check   Check  `json:"check"`
	Nodes   []Node `json:"nodes"`

	Status verdict.Status `json:"status"`
	// Drifted means that a node is known to differ from the inventory, or that a member has no file.
	Drifted      bool                  `json:"drifted"`
	Unmanaged    []api.UnmanagedMember `json:"unmanaged,omitempty"`
	Findings     []verdict.Finding     `json:"findings,omitempty"`
	Etcd         []verdict.Database    `json:"etcd,omitempty"`
	Certificates []talos.Certificate   `json:"certificates,omitempty"`

	// Removed has a warning for each node that has left the cluster, and whose file still has install: true.
	Removed []verdict.Finding `json:"removed,omitempty"`
}

// Status returns the result of the last Inspect.
func (r *Cluster) Status() verdict.Status { return verdict.StatusOf(r.verdict.Findings) }

// IsAiling reports whether the last Inspect has found a fault that may pass, so that waiting makes sense.
func (r *Cluster) IsAiling() bool {
	lacksAPI := slices.ContainsFunc(r.verdict.Findings, func(f verdict.Finding) bool { return f.Code == verdict.APIDown })

	return lacksAPI || r.Status() == verdict.Unhealthy
}

// Report returns the verdict that follows from the results of Check and Inspect.
func (r *Cluster) Report(c Check, nodes []Node) Report {
	report := Report{
		Cluster: r.Name, Check: c, Nodes: nodes, Findings: slices.Clone(r.verdict.Findings), Etcd: r.verdict.Databases, Certificates: r.verdict.Certificates,
		Unmanaged: r.unmanaged, Drifted: len(r.unmanaged) > 0 || slices.ContainsFunc(nodes, func(n Node) bool { return len(n.Drift) > 0 }),
	}
	if !c.Passed && r.Status() != verdict.Unhealthy {
		f := verdict.Finding{Code: "health", Status: verdict.Unhealthy, Text: c.Error}
		if r.checkedBy != "" {
			f.Hint = advice.Talosctl("health").For(advice.Subject{Host: r.checkedBy}) + " repeats this check"
		}
		if r.unchecked {
			f.Status = verdict.Unknown
		}
		report.Findings = append(report.Findings, f)
	}
	report.Removed = r.removed
	report.Status = verdict.StatusOf(report.Findings)
	report.Healthy = report.Status == verdict.Healthy && !report.Drifted && !slices.ContainsFunc(nodes, func(n Node) bool { return len(n.Problems) > 0 })
	return report
}

// Check is the result of the cluster's own check.
type Check struct {
	Passed   bool     `json:"passed"`
	Messages []string `json:"messages,omitempty"`
	Error    string   `json:"error,omitempty"`
}

// Check asks a control plane node to check the cluster. An error means that there is no result. If Inspect has
// found the cluster unhealthy, the check has failed at once.
func (r *Cluster) Check(ctx context.Context, timeout time.Duration, progress func(string)) (Check, error) {
	var c Check
	if i := slices.IndexFunc(r.verdict.Findings, func(f verdict.Finding) bool { return f.Status == verdict.Unhealthy }); i >= 0 {
		return Check{Error: strings.TrimPrefix(r.verdict.Findings[i].Node+": "+r.verdict.Findings[i].Text, ": ")}, nil
	}
	request := talos.HealthRequest{ControlPlanes: r.addresses(true), Workers: r.addresses(false)}
	if len(r.seen.Nodes) > 0 {
		request = r.addOmittedMembers(ctx, r.seen).HealthRequest()
	}
	request.Timeout = timeout
	request.Once = r.Status() != verdict.Healthy // however long Talos waited, the cluster would not be called healthy
	request.OtherNodes = !request.OtherAddresses && len(request.ControlPlanes) > 0 && len(r.omitted)+len(r.unmanaged) > 0
	if len(request.ControlPlanes) == 0 {
		request.Workers = nil // the roles are unknown, and the cluster's own discovery finds the nodes
	}
	var unhealthy error // it is a result, so no other node is asked
	err := r.askControlPlane(ctx, func(host string) error {
		r.checkedBy = host
		err := r.admin.Health(ctx, host, request, func(line string) {
			c.Messages = append(c.Messages, line)
			progress(line)
		})
		if errors.Is(err, talos.ErrUnhealthy) {
			unhealthy, err = err, nil
		}
		return err
	})
	r.unchecked = err != nil
	switch {
	case errors.Is(err, ErrNoControlPlane), errors.Is(err, context.Canceled):
		return c, err
	case errors.Join(unhealthy, err) != nil:
		c.Error = errors.Join(unhealthy, err).Error()
	default:
		c.Passed = true
	}
	return c, nil
}

// Inspect asks all members of the cluster, judges its health, and compares each member with the inventory.
func (r *Cluster) Inspect(ctx context.Context) []Node {
	ctx, end := memo.Share(ctx)
	defer end()
	err := r.observe(ctx)
	r.seen = r.observeCluster(ctx)
	r.verdict, r.unmanaged = verdict.Judge(r.seen), nil
	r.verdict.Findings = append(r.verdict.Findings, r.seen.FindBIOSDifferences()...)
	if err == nil {
		r.unmanaged = r.findUnmanaged(ctx)
	}
	results := make([]Node, 0, len(r.nodes))
	diffs, _ := r.diffs(ctx, func() {})
	kubernetes := r.kubernetesVersions(ctx)
	for i, n := range r.nodes {
		h := Node{Config: diffs[i], Node: n.Name, Host: n.address(), WantedVersion: n.TalosVersion, WantedSchematic: n.SchematicID}
		seen := r.seen.Nodes[i]
		isReached := seen.Talos.Reached || seen.Foreign != ""
		if !isReached {
			r.explainAbsence(n, err)
		}
		if h.describe(seen, r.verdict.Findings); isReached {
			h.compareMachine(n)
			h.differ("Kubernetes", kubernetes[i], wantedKubernetes(n))
		}
		if errors.Is(n.missing, machineconfig.ErrNoRole) {
			h.drift("it is a member, and has no role in the inventory")
		}
		if h.Config != nil && len(h.Config.Keys) > 0 {
			h.drift("%s", h.Config)
		}
		results = append(results, h)
	}
	for _, n := range r.uninstalled {
		h := Node{Node: n.Name, Host: n.address(), WantedVersion: n.TalosVersion, WantedSchematic: n.SchematicID}
		h.drift("it has install: true, and is not installed")
		results = append(results, h)
	}
	return results
}

// explainAbsence adds what the state and the inventory know to the finding about a node that has not answered.
func (r *Cluster) explainAbsence(n member, observing error) {
	f := &r.verdict.Findings[slices.IndexFunc(r.verdict.Findings, func(f verdict.Finding) bool { return f.Node == n.Name })]
	switch {
	case observing != nil:
		f.Status, f.Text, f.Hint = verdict.Unknown, "not queried: "+observing.Error(), ""
	case n.machine.Stale() != nil: // another text would suggest a power-on
		f.Text, f.Hint = n.machine.Stale().Text()+": "+n.machine.Stale().Remedy(n.Cluster, n.Name), ""
	case n.machine.Host == "":
		f.Text = "not queried: " + errNoAddress.Error()
	case f.Code == verdict.WrongCluster && r.seen.AllReject():
		f.Text = "it rejects the inventory's credentials, as all nodes do"
	default:
		f.Text = n.absenceText()
	}
}
