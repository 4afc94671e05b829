package session

import (
	"io"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// PendingList has a line for each pending key, with its nodes.
func PendingList(nodes []api.PendingNode) Risk {
	type pair struct{ node, key string }
	var pairs []pair
	for _, n := range nodes {
		for _, key := range n.Keys {
			pairs = append(pairs, pair{n.Node, key.String()})
		}
	}
	list := Risk{Heading: "These config keys are stored, but pending"}
	for _, g := range Grouped(pairs, func(p pair) string { return p.key }, func(p pair) string { return p.node }) {
		list.Lines = append(list.Lines, FoldNames(g.Names)+": "+g.Key)
	}
	return list
}

// PrintPending lists the pending keys, and reports whether there are any.
func PrintPending(w io.Writer, diffs []health.ConfigDiff) bool {
	nodes := make([]api.PendingNode, 0, len(diffs))
	for _, d := range diffs {
		nodes = append(nodes, api.PendingNode{Node: d.Node, Keys: d.Pending})
	}
	list := PendingList(nodes)
	if len(list.Lines) > 0 {
		Say(w, "\n")
		SayList(w, list.Heading, list.Lines)
	}
	return len(list.Lines) > 0
}

// UnfinishedOf returns the unfinished restore of a cluster, or nil.
func UnfinishedOf(all []api.UnfinishedRestore, cluster string) *api.UnfinishedRestore {
	if i := slices.IndexFunc(all, func(r api.UnfinishedRestore) bool { return r.Cluster == cluster }); i >= 0 {
		return &all[i]
	}
	return nil
}
