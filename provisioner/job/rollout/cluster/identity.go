package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// CodeWrongMachine is found in this package, because finding it needs the whole inventory.
const CodeWrongMachine finding.Code = finding.CodeWrongMachine

// Identify spares the BMCs of the nodes that the request leaves out.
func (u *Upgrade) Identify(ctx context.Context) error {
	isExcluded := setOf(u.Exclude)
	return u.Live.Identify(ctx, func(n inventory.Node) bool { return u.NoBMC || isExcluded[n.Name] })
}

// anyRunsAnother reports whether identify has met another version of Talos than the target.
func (u *Upgrade) anyRunsAnother() bool {
	return slices.ContainsFunc(u.Live.Nodes(), func(n inventory.Node) bool {
		m := u.Live.Machine(n)
		return m != nil && m.RunsConfig() && m.Running.Version != u.target.String()
	})
}

// addIdentities adds a finding to a plan for each node whose machine is not proven to be the right one.
func (u *Upgrade) addIdentities(plan *rollout.Plan) {
	for i := range plan.Nodes {
		p := &plan.Nodes[i]
		// Hardware may need its BMC to be told from others, so it is only checked before it changes.
		listed, _ := u.Live.Node(p.Node) // findMember tells if it is gone
		byNodeID := listed.NodeID != "" && (p.Action == rollout.ActionUpgrade || p.Action == rollout.ActionDone)
		if !byNodeID && (u.NoBMC || p.Action != rollout.ActionUpgrade) {
			continue
		}
		n, known := u.Live.Member(p.Node)
		u.mu.Lock()
		facts, seen := u.factsOfNode[p.Host]
		u.mu.Unlock()
		isRepair := slices.ContainsFunc(p.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeRepair })
		if !known || !seen && !isRepair {
			continue // the plan already says that the node does not answer
		}
		var err error
		if seen { // otherwise only its BMC can tell
			err = u.Live.ConfirmMachine(n, facts)
		}
		if m := u.Live.Machine(n); err == nil && m != nil && m.Conflict != "" {
			err = errors.New(m.Conflict)
		}
		if err != nil {
			f := finding.Find(CodeWrongMachine, n.Name, "%v", err)
			f.Hint = cmp.Or(observation.NodeIDHint(n, facts), f.Hint)
			p.Findings = append(p.Findings, f)
		}
	}
}
