package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Report is the verdict on a cluster. Its JSON is stable.
type Report struct {
	Cluster string `json:"cluster"`
	Healthy bool   `json:"healthy"` // the check passed, and every node is as the inventory says
	Check   Check  `json:"check"`
	Nodes   []Node `json:"nodes"`
}

// Report returns the verdict that follows from the results of Check and Inspect.
func (r *Cluster) Report(c Check, nodes []Node) Report {
	drifted := slices.ContainsFunc(nodes, func(n Node) bool { return len(n.Problems) > 0 })
	return Report{Cluster: r.Name, Healthy: c.Passed && !drifted, Check: c, Nodes: nodes}
}

// Check is the result of the cluster's own check.
type Check struct {
	Passed   bool     `json:"passed"`
	Messages []string `json:"messages,omitempty"`
	Error    string   `json:"error,omitempty"`
}

// Check asks a control plane node to check the cluster. An error means that there is no result.
func (r *Cluster) Check(ctx context.Context, timeout time.Duration, progress func(string)) (Check, error) {
	var c Check
	request := talos.HealthRequest{ControlPlanes: r.addresses(true), Workers: r.addresses(false), Timeout: timeout}
	if len(request.ControlPlanes) == 0 {
		request.Workers = nil // the roles are unknown, and the cluster's own discovery finds the nodes
	}
	var unhealthy error // it is a result, so no other node is asked
	err := r.askControlPlane(ctx, func(host string) error {
		err := r.admin.Health(ctx, host, request, func(line string) {
			c.Messages = append(c.Messages, line)
			progress(line)
		})
		if errors.Is(err, talos.ErrUnhealthy) {
			unhealthy, err = err, nil
		}
		return err
	})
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

// Inspect asks all members of the cluster, and compares each with the inventory.
func (r *Cluster) Inspect(ctx context.Context) []Node {
	err := r.observe(ctx)
	results := make([]Node, 0, len(r.nodes))
	diffs := r.diffs(ctx, func() {})
	for i, n := range r.nodes {
		h := Node{Config: diffs[i], Node: n.Name, Host: n.address(), WantedVersion: n.TalosVersion, WantedSchematic: n.SchematicID}
		switch {
		case err != nil:
			h.add("not queried: %v", err)
		case n.machine.Host == "":
			h.add("not queried: the inventory has no ip, and its cluster does not list it")
		default:
			h.compareMachine(n)
		}
		if errors.Is(n.missing, machineconfig.ErrNoRole) {
			h.add("it is a member, and has no role in the inventory")
		}
		if h.Config != nil && len(h.Config.Keys) > 0 {
			h.add("%s", h.Config)
		}
		results = append(results, h)
	}
	return results
}
