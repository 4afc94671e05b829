package cluster

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// ConnectPods is install.Inventory.Pods for the cluster of some Options.
func ConnectPods(ctx context.Context, o Options) (install.Pods, error) {
	if o.Config.NoProbePod {
		return nil, errors.ErrUnsupported
	}

	u := Open(ctx, o)
	defer u.Lost(nil) // it takes no Lease

	u.NoBMC = true

	cluster, err := u.FindKubernetes(ctx)
	if err != nil {
		return nil, err
	}

	return installPods{Upgrader: kubernetes.Upgrader{Cluster: cluster}, NetworkAPI: cluster}, nil
}

type installPods struct {
	kubernetes.Upgrader
	verdict.NetworkAPI
}
