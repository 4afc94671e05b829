package install

import (
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// registry returns the cluster records for the present inventory.
func (env *environment) registry() clusters.Registry {
	current := env.current()
	return clusters.Registry{State: env.opts.Store, Folder: current.Folder, Nodes: current.Nodes, Identity: func(nodes []inventory.Node) record.Identity {
		return clusters.ReadIdentity(machineconfig.Source{Inventory: current.Folder}, nodes, env.configOf)
	}}
}

// stateFailure turns the result of a change of a record into the error that ends a run.
func stateFailure(_ record.Cluster, err error) error {
	if err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	return nil
}
