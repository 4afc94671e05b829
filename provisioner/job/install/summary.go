package install

import (
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Summary is the result of a run.
type Summary struct {
	Run string
	// Unfinished are the nodes that an interruption stopped in between.
	Done, Failed, Held, Unfinished []store.Node
	// Skipped are the nodes that were not part of the run.
	Skipped []api.PlanNode
}

func summarise(run string, plan Plan, nodes []*node) Summary {
	s := Summary{Run: run}
	for _, n := range nodes {
		record := n.snapshot()
		switch state := lifecycle.State(record.State); {
		case state == lifecycle.Failed:
			s.Failed = append(s.Failed, record)
		case state == lifecycle.Held:
			s.Held = append(s.Held, record)
		case n.done():
			s.Done = append(s.Done, record)
		default:
			s.Unfinished = append(s.Unfinished, record)
		}
	}
	for _, p := range plan.Nodes {
		if p.Action == api.ActionSkip {
			s.Skipped = append(s.Skipped, p.PlanNode)
		}
	}
	return s
}
