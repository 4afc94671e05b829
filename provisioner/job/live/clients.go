package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/talos"
)

const probeTimeout = 5 * time.Second

func (c *Cluster) networkClients() Clients {
	return Clients{
		Dial: func(ctx context.Context, n inventory.Node) (power.Client, error) { return c.Dial(ctx, n) },
		Talos: func(n inventory.Node, confirm func(identity.Facts) error) Talos {
			access, _ := c.Access(n) // without a talosconfig, each call fails
			return talos.Admin{Access: access, Timeout: c.CallTimeout, Confirm: confirm}
		},
		Disks: talos.Prober{Timeout: c.CallTimeout},
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe: talos.Prober{Timeout: min(c.CallTimeout, probeTimeout)}.Probe,
				Admin: observation.Admins(c.Access, c.CallTimeout), Config: observation.Configs(c.configs()), Nodes: c.listNodes,
			}
		},
	}
}

// CheckAccess returns an error if the inventory has no usable talosconfig for one of the nodes.
func (c *Cluster) CheckAccess(nodes ...inventory.Node) error {
	for _, n := range nodes {
		switch access, err := c.Access(n); {
		case err != nil:
			return err
		case access == nil:
			return fmt.Errorf("the inventory has no Talos API credentials for %s: set talosconfig in the cluster's _defaults.yaml", n.ID())
		}
	}
	return nil
}

// Talos returns the client for a node. Before a call changes the node, its machine must prove its identity over the same
// connection (I5). Without a talosconfig, each call fails.
func (c *Cluster) Talos(n inventory.Node) Talos {
	return c.Clients.Talos(n, func(facts identity.Facts) error { return c.ConfirmMachine(n, facts) })
}

// BMCs opens the BMCs of the nodes.
func (c *Cluster) BMCs() power.BMCs { return power.BMCs{Fleet: c.Fleet, Dial: c.Clients.Dial} }

// Kubeconfig returns the file of --kubeconfig, or a kubeconfig from a control plane. It is a secret, and is never stored (I9).
func (c *Cluster) Kubeconfig(ctx context.Context) ([]byte, error) {
	if c.KubeconfigFile != "" {
		kubeconfig, err := input.Credential.Read(c.KubeconfigFile)
		if err != nil {
			return nil, fmt.Errorf("read --kubeconfig: %w", err)
		}
		return kubeconfig.Data, nil
	}
	var failures []error
	for _, n := range c.LikelyControlPlanes() {
		if _, err := c.Access(n); err != nil {
			return nil, err
		}
		kubeconfig, err := c.Talos(n).Kubeconfig(ctx, n.IP)
		if err == nil {
			return kubeconfig, kubernetes.SelfContained(kubeconfig)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
	}
	return nil, fmt.Errorf("no control plane node returned a kubeconfig: %w", errors.Join(failures...))
}

// Kubernetes returns a new client for the endpoint of Kubeconfig.
func (c *Cluster) Kubernetes(ctx context.Context) (*kubernetes.Cluster, error) {
	kubeconfig, err := c.Kubeconfig(ctx)
	if err != nil {
		return nil, err
	}

	api, err := kubernetes.Connect(kubeconfig, c.CallTimeout)
	if err == nil && c.KubeconfigFile != "" {
		err = c.checkKubeconfigFile(ctx, api)
	}
	if err != nil {
		return nil, err
	}

	return api, nil
}

// parallelKubeconfigs exceeds the usual number of control planes, and bounds the connections to nodes without a role.
const parallelKubeconfigs = 16

// KubernetesWithin is Kubernetes for a caller that has not observed the nodes, and cannot wait for a dead one. It renders no
// machine config, asks all nodes that are not labelled as workers at once, and takes the first kubeconfig.
func (c *Cluster) KubernetesWithin(ctx context.Context, timeout time.Duration) (*kubernetes.Cluster, error) {
	if c.KubeconfigFile != "" {
		return c.Kubernetes(ctx)
	}
	nodes := slices.DeleteFunc(c.Members(), func(n inventory.Node) bool { return n.IP == "" || n.MachineType() == "worker" })
	slices.SortStableFunc(nodes, func(a, b inventory.Node) int { return cmp.Compare(b.MachineType(), a.MachineType()) })
	if len(nodes) == 0 {
		return nil, errors.New("the inventory has no control plane node with an ip")
	}
	if err := c.CheckAccess(nodes[0]); err != nil { // a prompt for the key of the secrets does not count towards the timeout
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var (
		group errgroup.Group
		first atomic.Pointer[[]byte]
	)
	group.SetLimit(parallelKubeconfigs)
	for _, n := range nodes {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			kubeconfig, err := c.Talos(n).Kubeconfig(ctx, n.IP)
			if err == nil {
				err = kubernetes.SelfContained(kubeconfig)
			}
			if err == nil && first.CompareAndSwap(nil, &kubeconfig) {
				cancel()
			}
			return err
		})
	}
	if err := group.Wait(); first.Load() == nil {
		return nil, fmt.Errorf("no control plane node returned a kubeconfig: %w", err)
	}
	return kubernetes.Connect(*first.Load(), timeout)
}
