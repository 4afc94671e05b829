package host

import (
	"context"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// ControllerLeases connects to the API in which daemons record that they manage a cluster. It asks no BMC.
func (h *Host) ControllerLeases(ctx context.Context, name string, g source.Generation) (controllers.API, error) {
	api, err := live.New(live.Options{
		Name: name, Inventory: g.Folder, Tree: g.Tree, State: h.opts.Store, Access: machineconfig.NewAccesses(h.configs(g)).Of,
		KubeconfigFile: h.opts.Upgrades.Kubeconfig, CallTimeout: controllers.Timeout, Log: h.opts.Log,
	}).KubernetesWithin(ctx, controllers.Timeout)
	if err != nil {
		return nil, err
	}
	return api, nil
}
