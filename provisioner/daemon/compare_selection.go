package daemon

import (
	"slices"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// selection has the names of the nodes that a comparison is for. nil means the whole cluster.
type selection map[string]bool

func newSelection(g source.Generation, cluster string, selected api.NodeSelection) (only selection, err error) {
	request := api.RunRequest{Cluster: cluster, Selector: selected.Selector, Exclude: selected.Exclude}
	nodes, err := selectNodes(g.Tree, request, selected.Nodes)
	if err != nil || len(nodes) == len(nodesIn(g, cluster)) {
		return nil, err
	}

	only = make(selection, len(nodes))
	for _, n := range nodes {
		only[n.Name] = true
	}

	return only, nil
}

func (s selection) has(name string) bool { return s == nil || s[name] }

// narrow returns a plan without the other nodes.
func (s selection) narrow(plan rollout.Plan) rollout.Plan {
	if s != nil {
		plan.Nodes = slices.DeleteFunc(slices.Clone(plan.Nodes), func(n rollout.PlanNode) bool { return !s[n.Node] })
	}

	return plan
}

// markAsPartial keeps the comparison of a selection from making its cluster Ready (I14).
func markAsPartial(c api.Comparison) api.Comparison {
	c.Unknown = append(slices.Clone(c.Unknown), "only the selected nodes were compared")

	return c
}
