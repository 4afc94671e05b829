package host

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// Services makes the boot services. They ask the controller what a machine may boot, and tell it
// what they saw. They do not listen yet.
func (h *Host) Services(c *install.Controller, g source.Generation) (daemon.Services, error) {
	if h.opts.Cache == nil {
		return idle{}, nil
	}
	if err := Know(h.opts.Cache, g.Tree.Nodes); err != nil {
		return nil, err
	}
	options, err := h.opts.Boot()
	if err != nil {
		return nil, err
	}
	leases, err := h.shareLeases(options.DHCP)
	if err != nil {
		return nil, err
	}
	h.observe(&options, c)
	h.answer(options.DHCP, c, g.Tree.Nodes)
	running, err := pxe.New(options)
	if err != nil {
		return nil, err
	}
	h.serving.Store(running)
	h.opts.Metrics.Serving(running)
	made := &services{Services: running, host: h, leases: leases}
	if options.DHCP != nil {
		made.subnets = options.DHCP.Subnets
	}
	return made, nil
}

// observe connects the boot services with the controller and the metrics.
func (h *Host) observe(o *pxe.Options, c *install.Controller) {
	count := h.opts.Metrics
	o.Log, o.TFTP.OnTransfer = h.opts.Log, each(count.TFTP, c.ObserveTFTP)
	http := &o.HTTP.Options
	http.Director, http.Assets, http.HandOut = c, h.opts.Cache, c.HandOut
	http.OnTransfer, http.OnProgress, http.OnRequest = c.ObserveHTTP, c.ObserveProgress, count.HTTP
	http.OnScript = func(r httpboot.Request, a httpboot.Answer) {
		count.Script(r, a)
		c.ObserveScript(r, a)
	}
}

// answer says whom DHCP answers, and who gets which address. The options are nil if another server
// does all of it.
func (h *Host) answer(o *dhcp.Options, c *install.Controller, nodes []inventory.Node) {
	if o == nil {
		return
	}
	interfaces := o.Interfaces
	if o.Interface != "" {
		interfaces = []string{o.Interface}
	}
	o.OnLease, o.OnProblem, o.OnPacket = c.ObserveLease, c.ObserveProblem, each(h.opts.Metrics.DHCP, c.ObserveDHCP(interfaces...))
	o.HTTPPath, o.Admit, o.Replaces = c.HTTPPath, h.admit(c), c.ReplacesNIC
	if o.Mode == dhcp.ModeServer {
		o.Reservations, o.Taken = Reservations(o.Subnets, nodes, h.opts.Log), Taken(nodes)
	}
}

// admit decides how DHCP answers a machine. It returns nil if every machine may boot. A process that
// no longer leads its site answers nobody, because a machine that took its offer would wait for
// nothing.
func (h *Host) admit(c *install.Controller) func(mac string) dhcp.Admission {
	if h.opts.Unknown == dhcp.Boot && !h.opts.Shared {
		return nil
	}
	return func(mac string) dhcp.Admission {
		if h.opts.Shared && h.opts.Store.MayServe(h.opts.Site) != nil {
			return dhcp.Silent
		}
		if h.opts.Unknown == dhcp.Boot || c.KnowsMAC(mac) {
			return dhcp.Boot
		}
		return h.opts.Unknown
	}
}

// leases returns a function that lists the addresses that DHCP gave to each MAC, with the newest
// first. It returns nil if another server gives the addresses.
func (h *Host) leases() func() map[string][]netip.Addr {
	if !h.opts.GivesAddresses {
		return nil
	}
	return func() map[string][]netip.Addr {
		addresses := map[string][]netip.Addr{}
		if running := h.serving.Load(); running != nil {
			leases := running.Leases()
			slices.SortStableFunc(leases, func(a, b dhcp.LeaseRecord) int { return b.Expires.Compare(a.Expires) })
			for _, l := range leases {
				addresses[l.MAC] = append(addresses[l.MAC], l.IP)
			}
		}
		return addresses
	}
}

// services are boot services that follow the inventory.
type services struct {
	*pxe.Services
	host    *Host
	subnets []dhcp.Subnet
	leases  *sharedLeases // nil if no other controller needs them
}

// Follow serves another generation.
func (s *services) Follow(g source.Generation) error {
	if err := Know(s.host.opts.Cache, g.Tree.Nodes); err != nil {
		return err
	}
	return s.SetReservations(Reservations(s.subnets, g.Tree.Nodes, s.host.opts.Log), Taken(g.Tree.Nodes)...)
}

// Run serves until ctx ends.
func (s *services) Run(ctx context.Context) error {
	if s.leases != nil {
		var saving sync.WaitGroup
		// The file of this host may have leases from a time when the state was unavailable.
		saving.Go(func() { s.leases.save(s.Leases) })
		defer saving.Wait()
	}
	return s.Services.Run(ctx)
}

// idle are the services of a command for which no machine boots from the network.
type idle struct{}

// Listen implements daemon.Services.
func (idle) Listen(context.Context) error { return nil }

// Run implements daemon.Services.
func (idle) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Close implements daemon.Services.
func (idle) Close() {}

// Follow implements daemon.Services.
func (idle) Follow(source.Generation) error { return nil }

// each calls several observers, one after the other.
func each[T any](observers ...func(T)) func(T) {
	return func(seen T) {
		for _, observe := range observers {
			observe(seen)
		}
	}
}
