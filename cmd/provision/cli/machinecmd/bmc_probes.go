package machinecmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

// readProbedPower returns a result for each selected node.
func readProbedPower(ctx context.Context, s *session.Session, remote *client.Client) (*bmcRun, error) {
	statuses, nodes, err := statuscmd.ReadProbedNodes(ctx, s, remote)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(statuses, func(n api.NodeStatus) bool { return !n.Health.Checked.IsZero() }); i >= 0 {
		session.Say(s.ErrOut, "They are %s old.\n", session.Age(statuses[i].Health.Checked, time.Now()))
	}
	session.Say(s.ErrOut, "A node whose Talos responds counts as on, so this does not test the BMC login. For that, %s\n", adviseBMCHost(s))
	targets := make([]outofband.Target, len(statuses))
	for i, status := range statuses {
		n := nodes[status.Cluster+"/"+status.Node]
		targets[i] = outofband.Target{Node: n, BMC: n.BMC}
	}
	r := &bmcRun{Batch: outofband.New(outofband.PowerStatus(), targets), asJSON: s.AsJSON}
	for i, m := range r.Machines {
		h := statuses[i].Health
		if h.Power == "" {
			m.Result.Outcome = outofband.Failed
			m.Result.Error = "the daemon has not read its power state"
			if h.Held {
				m.Result.Error += ", because it is on hold"
			}
			m.Result.Error += "; " + adviseBMCHost(s)
			continue
		}
		m.Result.Outcome = outofband.Done
		m.Result.PowerState = bmc.PowerState(h.Power)
	}
	return r, nil
}

func adviseBMCHost(s *session.Session) string {
	return cmp.Or(s.AdviseDaemonHost(&s.Config), "run this on a host that has the BMC password")
}
