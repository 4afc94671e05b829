package install

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A node may get its ip while it waits in maintenance at another address. It needs no power cycle
// for that: its machine config is sent to where it is, and the config moves it to its ip.

func (env *environment) inMaintenance(n inventory.Node, o talos.Observation) bool {
	return o.State == talos.Maintenance && env.fleet.IsNode(n, o.Facts)
}

// formerHost returns where this run confirmed the node in maintenance, if that is not its ip and the
// node has not answered at its ip since. Otherwise it returns "".
func (n *node) formerHost() string {
	if r := n.snapshot(); n.IP != "" && r.SeenInMaintenance && r.Address != n.IP {
		return r.Address
	}
	return ""
}

// followLease finds a node that has left its former address without a config. Our DHCP server
// reserves the ip for it, so it moves there when it renews its lease.
func (cf *configuration) followLease(ctx context.Context) {
	n := cf.node

	there := func(host string) bool { return n.env.inMaintenance(n.Node, n.env.opts.Prober.Probe(ctx, host)) }
	former := n.formerHost()
	if former == "" || there(former) {
		return
	}
	for _, host := range []string{n.IP, leasedTo(n.env.leases(), []string{n.bootMAC()})} {
		if host != "" && host != former && there(host) {
			n.amend(func(r *store.Node) { r.Address = host })
			return
		}
	}
}

// lookAtFormerHost finds a node that did not take a config whose answer was lost.
func (db *diskBoot) lookAtFormerHost(ctx context.Context) (transition, error) {
	n := db.node

	host := n.formerHost()
	if host == "" || step(n.snapshot().Step) != stepUnsure || !n.env.inMaintenance(n.Node, n.env.opts.Prober.Probe(ctx, host)) {
		return transition{}, nil
	}
	return db.judgeUncertified(ctx, host)
}

// leaseInPlaceOfIP returns the address from DHCP at which a node waits for its config, or "". An
// image that takes no ip= has its ip only if the card with the reservation booted.
func (nb *networkBoot) leaseInPlaceOfIP(ctx context.Context) string {
	n := nb.node

	source := n.trace.observed().source
	if n.IP == "" || takesArguments(n.Node) || !n.goal.Installs() || !source.IsValid() || source.String() == n.IP {
		return ""
	}
	if !n.env.inMaintenance(n.Node, n.env.opts.Prober.Probe(ctx, source.String())) {
		return ""
	}
	return source.String()
}

// mayChangeAddress reports whether another DHCP server decides where an installed node responds. Talos identifies itself to it
// differently once it has a config, and may get another lease (siderolabs/talos#7872).
func (env *environment) mayChangeAddress(n inventory.Node, config machineconfig.Config) bool {
	return n.IP == "" && len(config.Addresses()) == 0 && env.opts.Leases == nil
}

// listRivalAddresses returns the addresses that a config has in the node's subnet in place of its ip, as after a typo.
func listRivalAddresses(n inventory.Node, config machineconfig.Config) (hosts []string) {
	network, err := n.Network()
	if err != nil || slices.Contains(config.Addresses(), network.Address.Addr()) {
		return nil
	}

	for _, address := range config.Addresses() {
		if network.Address.Contains(address) {
			hosts = append(hosts, address.String())
		}
	}

	return hosts
}

func adviseReservation(n inventory.Node, mac string) string {
	mac = cmp.Or(mac, strings.Join(n.MACs, " or "), "its MAC")

	return "your DHCP server may give it another address with its machine config: reserve one there for " + mac + ", and set that as its ip"
}
