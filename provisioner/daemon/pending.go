package daemon

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/pending"
)

// PendingKeys implements api.Controller.
func (d *Daemon) PendingKeys(context.Context) (pending.Book, error) {
	return pending.Load(d.opts.Store)
}

func pendingNodes(plan rollout.Plan) (nodes []api.PendingNode) {
	for _, n := range plan.Nodes {
		if len(n.Pending) > 0 {
			nodes = append(nodes, api.PendingNode{Node: n.Node, Keys: n.Pending})
		}
	}
	return nodes
}

// installKeysFirst puts the change of configs before an upgrade whose installer needs it. A config that is blocked keeps
// its place, because it may have keys of the new version.
func installKeysFirst(candidates []candidate) []candidate {
	i := slices.IndexFunc(candidates, func(c candidate) bool { return c.request.Config && len(c.plan.Blocked()) == 0 })
	needed := slices.ContainsFunc(candidates, func(c candidate) bool {
		return slices.ContainsFunc(c.plan.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeInstallUnapplied })
	})
	if i < 0 || !needed {
		return candidates
	}
	return slices.Concat(candidates[i:i+1], candidates[:i], candidates[i+1:])
}

// withPending adds to the message about a finished rollout what has had no effect yet (I21).
func withPending(message string, result rollout.Result) string {
	var texts []string
	for _, f := range result.Findings {
		if f.Code == finding.CodePending || f.Code == finding.CodeDowntime {
			texts = append(texts, f.Text)
		}
	}
	if len(texts) == 0 {
		return message
	}
	return message + ", but this is pending: " + strings.Join(texts, "; ")
}
