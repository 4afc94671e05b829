package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// node is the Talos API of one node.
type node struct {
	suite
	address netip.Addr
}

func (s suite) worker() node { return node{s, s.Workers[0]} }

func (s suite) controlPlanes() []node {
	nodes := make([]node, 0, len(s.ControlPlanes))
	for _, address := range s.ControlPlanes {
		nodes = append(nodes, node{s, address})
	}
	return nodes
}

// besides returns the other control planes.
func (n node) besides() []node {
	return slices.DeleteFunc(n.controlPlanes(), func(o node) bool { return o.address == n.address })
}

// call returns a look over a new connection, so that none outlasts a reboot.
func (n node) call(do func(context.Context, *client.Client) error) look {
	return func(ctx context.Context) error {
		c, err := client.New(ctx, client.WithConfigFromFile(n.Talosconfig), client.WithEndpoints(n.address.String()))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		if err := do(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", n.address, err)
		}
		return nil
	}
}

func get[R meta.ResourceWithRD](ctx context.Context, n node, id resource.ID) (r R, err error) {
	err = n.call(func(ctx context.Context, c *client.Client) error {
		r, err = safe.StateGetByID[R](ctx, c.State(), id)
		return err
	})(ctx)
	return r, err
}

func exists[R meta.ResourceWithRD](n node, id resource.ID) look {
	return func(ctx context.Context) error {
		_, err := get[R](ctx, n, id)
		return err
	}
}

func list[R meta.ResourceWithRD](ctx context.Context, n node) (all []R, err error) {
	err = n.call(func(ctx context.Context, c *client.Client) error {
		found, err := safe.StateListAll[R](ctx, c.State())
		all = slices.Collect(found.All())
		return err
	})(ctx)
	return all, err
}

// name returns the node's name in Kubernetes and in etcd.
func (n node) name() (name string) {
	n.Helper()
	n.must("read the name", func(ctx context.Context) error {
		r, err := get[*k8s.Nodename](ctx, n, k8s.NodenameID)
		if err == nil {
			name = r.TypedSpec().Nodename
		}
		return err
	})
	return name
}

func (n node) readBootID(id *string) look {
	return n.call(func(ctx context.Context, c *client.Client) error {
		file, err := c.Read(ctx, "/proc/sys/kernel/random/boot_id")
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		text, err := io.ReadAll(file)
		*id = string(text)
		return err
	})
}

// rebooted returns a look that succeeds if it is as wanted whether the node has rebooted since this call.
func (n node) rebooted(want bool) look {
	n.Helper()
	var before, now string
	n.must("read the boot ID", n.readBootID(&before))
	return func(ctx context.Context) error {
		err := n.readBootID(&now)(ctx)
		return expect(now != before, want, err)
	}
}

// reboot returns as soon as the next boot answers.
func (n node) reboot() {
	n.Helper()
	rebooted := n.rebooted(true)
	n.must("reboot", n.call(func(ctx context.Context, c *client.Client) error { return c.Reboot(ctx) }))
	n.eventually("it has rebooted", rebooted)
}

func (n node) ready(ctx context.Context) error {
	r, err := get[*runtime.MachineStatus](ctx, n, runtime.MachineStatusID)
	if err == nil && (r.TypedSpec().Stage != runtime.MachineStageRunning || !r.TypedSpec().Status.Ready) {
		return fmt.Errorf("%s is not ready: %+v", n.address, *r.TypedSpec())
	}
	return err
}

// unreadyFor succeeds if the node has booted, and a condition keeps it from being ready.
func (n node) unreadyFor(condition string) look {
	return func(ctx context.Context) error {
		r, err := get[*runtime.MachineStatus](ctx, n, runtime.MachineStatusID)
		if err != nil {
			return err
		}
		spec := r.TypedSpec()
		unmet := slices.ContainsFunc(spec.Status.UnmetConditions, func(c runtime.UnmetCondition) bool { return c.Name == condition })
		if spec.Stage != runtime.MachineStageRunning || spec.Status.Ready || !unmet {
			return fmt.Errorf("%s has the status %+v", n.address, *spec)
		}
		return nil
	}
}

func (n node) holdsVIP(want bool) look {
	return func(ctx context.Context) error {
		addresses, err := list[*network.AddressStatus](ctx, n)
		return expect(slices.ContainsFunc(addresses, func(r *network.AddressStatus) bool { return r.TypedSpec().Address.Addr() == n.VIP }), want, err)
	}
}

// vipHolder waits until one of the nodes has the VIP.
func (s suite) vipHolder(among []node) (holder node) {
	s.Helper()
	s.eventually("a control plane holds the VIP", func(ctx context.Context) (errs error) {
		for _, holder = range among {
			err := holder.holdsVIP(true)(ctx)
			if err == nil {
				return nil
			}
			errs = errors.Join(errs, err)
		}
		return errs
	})
	return holder
}
