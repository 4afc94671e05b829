package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// This file has the changes of a site that nobody has written into the inventory.

// ChangedPassword is that of a BMC after NewBMCPassword.
const ChangedPassword = "changed-bmc-password"

func changePassword(_ context.Context, m *Machine) error {
	m.Password = ChangedPassword
	m.bmc.SetPassword(m.Password)

	return nil
}

// OtherLease returns the address that DHCP gives to the machine's Talos after NewLease.
func (m *Machine) OtherLease() netip.Addr { return m.fleet.address(leaseOffset - 1 - m.index) }

func renewLease(ctx context.Context, m *Machine) error {
	m.troubles.hasOtherLease.Store(true)

	return resetServer(ctx, m)
}

// StopEndpoint lets the Endpoint of a cluster refuse connections, as a load balancer does that has died. Until StartEndpoint,
// the API responds at the addresses of the control planes. At other times, a fleet spares those ports.
func (f *Fleet) StopEndpoint(ctx context.Context, cluster string) error {
	var addresses []netip.Addr

	for _, m := range f.machines {
		if m.Cluster == cluster && m.Role == RoleControlPlane {
			addresses = append(addresses, m.IP)
		}
	}

	return f.moveFront(ctx, cluster, addresses...)
}

// StartEndpoint ends StopEndpoint.
func (f *Fleet) StartEndpoint(ctx context.Context, cluster string) error {
	return f.moveFront(ctx, cluster, f.kubernetesAddress(cluster))
}

func (f *Fleet) moveFront(ctx context.Context, cluster string, addresses ...netip.Addr) error {
	i := slices.IndexFunc(f.kubernetes, func(k *kubernetes) bool { return k.cluster == cluster })
	if i < 0 {
		return errors.New("the cluster has no Kubernetes API: set Config.Kubernetes")
	}

	k := f.kubernetes[i]
	former := k.listeners
	k.listeners = nil

	var err error

	for _, address := range addresses {
		err = errors.Join(err, k.serveAt(ctx, address))
	}

	for _, listener := range former {
		err = errors.Join(err, listener.Close())
	}

	k.conns.closeAll()

	return err
}

// serveAt lets the front listen at one more address.
func (k *kubernetes) serveAt(ctx context.Context, address netip.Addr) error {
	var lc net.ListenConfig

	listener, err := lc.Listen(ctx, "tcp", netip.AddrPortFrom(address, kubernetesPort).String())
	if err != nil {
		return fmt.Errorf("listen for the Kubernetes API: %w", err)
	}

	k.listeners = append(k.listeners, listener)
	k.work.Go(func() { _ = k.front.ServeTLS(listener, "", "") }) // ends with the listener

	return nil
}
