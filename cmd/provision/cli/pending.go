package cli

import (
	"context"
	"io"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// recallPending tells a cluster which config keys rollouts have left pending.
func recallPending(ctx context.Context, d daemonClient, r *health.Cluster) error {
	book, err := d.PendingKeys(ctx)
	r.SetPending(book)
	return err
}

// pendingList has a line for each pending key, with its nodes.
func pendingList(nodes []api.PendingNode) risk {
	type pair struct{ node, key string }
	var pairs []pair
	for _, n := range nodes {
		for _, key := range n.Keys {
			pairs = append(pairs, pair{n.Node, key.String()})
		}
	}
	list := risk{heading: "These config keys are stored, but pending"}
	for _, g := range grouped(pairs, func(p pair) string { return p.key }, func(p pair) string { return p.node }) {
		list.lines = append(list.lines, foldNames(g.names)+": "+g.key)
	}
	return list
}

// printPending lists the pending keys, and reports whether there are any.
func printPending(w io.Writer, diffs []health.ConfigDiff) bool {
	nodes := make([]api.PendingNode, 0, len(diffs))
	for _, d := range diffs {
		nodes = append(nodes, api.PendingNode{Node: d.Node, Keys: d.Pending})
	}
	list := pendingList(nodes)
	if len(list.lines) > 0 {
		say(w, "\n")
		sayList(w, list.heading, list.lines)
	}
	return len(list.lines) > 0
}
