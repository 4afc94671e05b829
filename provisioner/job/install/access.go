package install

import (
	"errors"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// renderedConfig is a result of Configs.Render.
type renderedConfig struct {
	config machineconfig.Config
	has    bool
	err    error
}

// configOf returns the machine config of a node. It makes each config once, so that editing a file
// has no effect on a run that has begun.
func (env *environment) configOf(n inventory.Node) (machineconfig.Config, bool, error) {
	env.mu.Lock()
	configs := env.inventory.Configs
	r, known := env.configs[n.ID()]
	env.mu.Unlock()
	if configs == nil {
		return machineconfig.Config{}, false, nil
	}
	if !known {
		r.config, r.has, r.err = configs.Render(n)
		env.mu.Lock()
		env.configs[n.ID()] = r
		env.mu.Unlock()
	}
	return r.config, r.has, r.err
}

// access returns what reaches the configured nodes of the node's cluster. It returns nil if the
// inventory names no talosconfig.
func (env *environment) access(n inventory.Node) (Admin, error) { return env.accessIn(env.fleet, n) }

func (env *environment) accessIn(fleet *observation.Fleet, n inventory.Node) (Admin, error) {
	access := env.current().Access
	if access == nil {
		return nil, nil //nolint:nilnil // a missing talosconfig is no error, because a cluster that ends in maintenance needs none
	}
	return access(n, confirmIn(fleet, n))
}

// confirmIn returns what accepts only the machine of a node (I5).
func confirmIn(fleet *observation.Fleet, n inventory.Node) func(identity.Facts) error {
	return func(observed identity.Facts) error {
		if fleet.IsNode(n, observed) {
			return nil
		}
		return failed(api.CauseWrongMachine, "the machine that responds is not %s: %s", n.Name, fleet.Match(observed).Reason)
	}
}

// adminOf is like access, but never returns nil. Without access, the result answers every call with
// an error. Use it if the plan has checked the access, or if no answer is acceptable.
func (env *environment) adminOf(n inventory.Node) Admin { return orNoAccess(env.access(n)) }

func orNoAccess(admin Admin, err error) Admin {
	switch {
	case err != nil:
		admin = noAccess{err}
	case admin == nil:
		admin = noAccess{errors.New("the inventory has no talosconfig for this node")}
	}
	return admin
}
