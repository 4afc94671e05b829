package rollout

import (
	"cmp"
	"slices"
)

// Turn is a node, with everything that its place in the order depends on.
type Turn struct {
	Node         string
	ControlPlane bool
	// Leader is true if its etcd member is the leader.
	Leader bool
	// ServesAPI is true if we reach the Kubernetes API at this node.
	ServesAPI bool
	// HoldsVIP is true if it has the VIP, and would keep it with a broken API server.
	HoldsVIP bool
	// Chassis identifies the chassis, as in Member.
	Chassis string
	// Label is the value of the label that gives the order.
	Label string
}

// Order puts nodes into batches. The nodes of one batch may be unavailable together.
//
//  1. Canaries come first, each alone, in the given order.
//  2. Workers follow. A batch has at most maxUnavailable nodes, no two of one chassis, and the same label.
//  3. Control planes follow, one at a time. The one at which we reach the Kubernetes API comes late, because little
//     is left to do when the API is unavailable. The leader of etcd comes last, so that the leadership moves as
//     seldom as possible. Only the holder of the VIP comes after it.
func Order(turns []Turn, canaries []string, maxUnavailable int) [][]string {
	return order(turns, canaries, func(int) int { return maxUnavailable })
}

// order is Order with a size that depends on how many workers come before a batch.
func order(turns []Turn, canaries []string, size func(before int) int) [][]string {
	rank := func(t Turn) int {
		switch i := slices.Index(canaries, t.Node); {
		case i >= 0:
			return i - len(canaries)
		case !t.ControlPlane:
			return 0
		case t.HoldsVIP:
			return 4
		case t.Leader:
			return 3
		case t.ServesAPI:
			return 2
		}
		return 1
	}
	sorted := slices.SortedFunc(slices.Values(turns), func(a, b Turn) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Label, b.Label), cmp.Compare(a.Node, b.Node))
	})
	var batches [][]string
	var workers []Turn // the workers with the current label that have no batch yet
	placed := 0
	flush := func() {
		for len(workers) > 0 {
			var batch []string
			batch, workers = nextBatch(workers, max(size(placed), 1))
			batches, placed = append(batches, batch), placed+len(batch)
		}
	}
	for _, t := range sorted {
		if rank(t) != 0 {
			flush()
			if batches = append(batches, []string{t.Node}); !t.ControlPlane {
				placed++
			}
			continue
		}
		if len(workers) > 0 && workers[0].Label != t.Label {
			flush()
		}
		workers = append(workers, t)
	}
	flush()
	return batches
}

// nextBatch splits the workers into one batch and the rest.
func nextBatch(workers []Turn, size int) (batch []string, rest []Turn) {
	chassis := map[string]bool{}
	for _, t := range workers {
		if len(batch) == size || t.Chassis != "" && chassis[t.Chassis] {
			rest = append(rest, t)
			continue
		}
		chassis[t.Chassis] = true
		batch = append(batch, t.Node)
	}
	return batch, rest
}
