package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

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

// Inspect asks all nodes, several at a time, and compares each with the inventory.
func (r *Cluster) Inspect(ctx context.Context) []Node {
	const parallel = 16
	results := make([]Node, len(r.nodes))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, n := range r.nodes {
		group.Go(func() error {
			results[i] = r.inspectNode(ctx, n)
			return nil
		})
	}
	_ = group.Wait()
	return results
}

func (r *Cluster) inspectNode(ctx context.Context, n member) Node {
	h := Node{Node: n.Name, Host: n.IP, WantedVersion: n.TalosVersion, WantedSchematic: n.SchematicID}
	if n.IP == "" {
		h.Problems = []string{"not asked: the inventory has no ip"}
		return h
	}
	h.compare(n, r.admin.Inspect(ctx, n.IP))
	return h
}
