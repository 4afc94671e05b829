package install

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// bmcs opens the BMCs of the controller's nodes.
func (env *environment) bmcs() power.BMCs {
	return power.BMCs{Fleet: env.fleet, Dial: func(ctx context.Context, n inventory.Node) (power.Client, error) { return env.opts.Dial(ctx, n) }}
}

// inspectRetries spares a healthy node the hold, when this host is too busy for a plan of hundreds of nodes.
const inspectRetries = 2

// observer returns the observer for one plan or run.
func (env *environment) observer(known *machines.Known) *observation.Observer {
	return &observation.Observer{
		Fleet: env.fleet, Known: known, State: env.opts.Store, Identify: env.bmcs().Identify, Probe: env.opts.Prober.Probe, Leases: env.opts.Leases,
		Nodes: env.listNodes, Retries: inspectRetries,
		Admin: func(n inventory.Node) observation.Admin {
			admin, _ := env.access(n) // goalOf reports the error
			return admin
		},
		Config: func(n inventory.Node) (machineconfig.Config, bool) {
			config, has, err := env.configOf(n)
			return config, has && err == nil
		},
	}
}

// observeSelected observes the nodes that a request works on, and returns them by their ids. A held node
// is identified too. Otherwise a board that shares its serial would look unique (I1).
func (pl *planner) observeSelected(ctx context.Context, known *machines.Known, request Request, unfinished string, checks bootChecks) (map[string]*observation.Machine, error) {
	request.Looking.begin(len(request.Selected))
	targets := make([]observation.Target, 0, len(request.Selected))
	for _, n := range request.Selected {
		if !n.Install || pl.env.ofOtherSite(n) {
			request.Looking.nodeDone()
			continue
		}
		check := &bootCheck{bmcs: pl.env.bmcs(), known: known, reinstall: request.Reinstall[n.ID()]}
		checks[n.ID()] = check
		identify := func(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
			defer request.Looking.asking(n)()
			return check.identify(ctx, n)
		}
		if observation.Removed(known, n) { // it is held, and its BMC may be unplugged already
			identify = nil
		}
		targets = append(targets, observation.Target{
			Node: n, BMC: identify, NoBMC: identify == nil, Answers: func() { check.answers.Store(true) }, Loss: request.Reinstall[n.ID()], Asked: request.Looking.nodeDone,
			Trusts: func(r store.Node) bool { return r.Run == unfinished && touched(r) }, Membership: identify != nil,
		})
	}
	observed, err := pl.env.observer(known).Observe(ctx, targets...)
	byID := make(map[string]*observation.Machine, len(observed))
	for _, m := range observed {
		byID[m.Node.ID()] = m
	}
	return byID, err
}

// unfinishedRun returns the id of the cluster's interrupted run, or "". Without a store there is
// none.
func (env *environment) unfinishedRun(cluster string) (string, error) {
	if env.opts.Store == nil {
		return "", nil
	}
	run, unfinished, err := env.opts.Store.UnfinishedRun(cluster, env.opts.Site)
	if err != nil || !unfinished {
		return "", err
	}
	return run.ID, nil
}

// touched reports whether a run that stopped at this record may have changed the machine in a way
// that must not be repeated (I8).
func touched(record store.Node) bool {
	switch state, at := lifecycle.State(record.State), step(record.Step); state {
	case lifecycle.Armed:
		return at != stepNone && at != stepAsking
	case lifecycle.Maintenance:
		return at == stepApplying || wipesData(record)
	default:
		return state.Between(lifecycle.PowerCycled, lifecycle.Ready)
	}
}
