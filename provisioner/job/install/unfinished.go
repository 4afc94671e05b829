package install

import (
	"context"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// goalWithin returns the goal to ask of a node, and notes what its file lacks. A new node that lacks a value stops
// in maintenance. An installed one is never new, whatever an edit has taken from it (I11, I20), and no
// machine is wiped that could not be installed afterwards (I12).
func (pl *planner) goalWithin(p *PlanNode, m *observation.Machine, goal api.Goal) (api.Goal, *Failure) {
	if goal == api.UntilMaintenance {
		return goal, nil
	}
	config, _, _ := pl.env.configOf(p.node) // goalOf reports the error
	lacking := machineconfig.Lacking(p.node, config)
	installed := m.System == observation.Configured || m.System != observation.Maintenance && p.installedBy != ""
	switch {
	case len(lacking) == 0, installed && !p.Reinstall:
		return goal, nil
	case p.Reinstall || goal != "":
		f := failed(api.CauseMachineConfig, "it has no %s, so it cannot be installed", strings.Join(lacking, " and no "))
		f.Hint = "complete " + p.node.File + ", or run with --until maintenance"
		return goal, f
	}
	p.Lacks = lacking
	return api.UntilMaintenance, nil
}

// lackNote says what keeps a node in maintenance, and what ends that.
func (p PlanNode) lackNote() string {
	if len(p.Lacks) == 0 || p.failure != nil {
		return ""
	}
	return fmt.Sprintf("; it has no %s: %s", strings.Join(p.Lacks, " and no "), machineconfig.Completion(p.node))
}

// outsideEtcd reports whether a node that lacks values is known to have no data of etcd. A silent one with an
// ip may be a control plane that has lost its role, even if the state does not know it (I14).
func outsideEtcd(ctx context.Context, observer *observation.Observer, n inventory.Node) bool {
	m, err := observer.One(ctx, observation.Target{Node: n})
	return err == nil && (m.System == observation.Maintenance || m.Role == observation.Worker || n.IP == "" && !m.Member())
}
