package install

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// doesWithout reports whether a plan goes on without the secret that an error is about.
func (r Request) doesWithout(err error) bool {
	return r.WithoutSecrets && errors.Is(err, secret.ErrUnavailable)
}

// judgeWithoutSecrets decides as much as the BMC and the unauthenticated Talos API tell. It never finds a node done (I14).
func (pl *planner) judgeWithoutSecrets(ctx context.Context, p PlanNode, m *observation.Machine, request Request, unfinished string, lack *Failure) PlanNode {
	p.Was, p.Until, p.Uncompared = m.Known.Was(), api.UntilMaintenance, lack.Err.Error()
	if problem, is := errors.AsType[*machineconfig.Problem](lack); is {
		p.Uncompared = problem.Finding.Message // it is the same for all nodes
	}
	switch {
	case errors.Is(m.BMCErr, bmc.ErrNoAccount) && m.Known.Hold == nil: // the password is usually kept like the other secrets
		p = p.decide(api.ActionSkip, "its BMC was not asked, and it was not compared")
		p.Uncompared += "; " + classify(m.BMCErr).reason()
	case m.RunsConfig():
		if p = p.admitted(m, false); p.failure == nil {
			p = p.decide(api.ActionSkip, "runs a configured Talos, and was not compared")
		}
	default:
		p = pl.judgeMachine(ctx, p, m, request, unfinished)
	}
	if p.Action == api.ActionDone {
		p = p.decide(api.ActionConfigure, p.Reason+"; gets its machine config")
	}
	p.Until = request.Until
	return p
}
