package install

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// Delivery is how a machine config reaches its node.
type Delivery string

// The ways of delivery.
const (
	// DeliverByAPI sends the config to the maintenance API, after the machine there is proven to be
	// the node and its disks were checked. This is the default.
	DeliverByAPI Delivery = "api"
	// DeliverByURL lets Talos fetch the config at boot, with talos.config= and a one-time token.
	DeliverByURL Delivery = "url"
)

// ParseDelivery reads the value of talos.delivery. Empty means api.
func ParseDelivery(text string) (Delivery, error) {
	switch d := Delivery(text); d {
	case "":
		return DeliverByAPI, nil
	case DeliverByAPI, DeliverByURL:
		return d, nil
	}
	return "", fmt.Errorf("talos.delivery %q is unknown: use %s or %s", text, DeliverByAPI, DeliverByURL)
}

// fetchesConfig reports whether the node fetches its config by URL. A virtual medium and a signed
// image take no argument with the URL.
func (env *environment) fetchesConfig(n inventory.Node, goal api.Goal) bool {
	return env.opts.Delivery == DeliverByURL && goal.Installs() && takesArguments(n)
}

// checkDelivery returns a failure if the node could not fetch its config safely. Its arguments must
// not name another config, and its address must be known.
func (pl *planner) checkDelivery(n inventory.Node, goal api.Goal, args string) *Failure {
	switch {
	case !pl.env.fetchesConfig(n, goal):
		return nil
	case strings.Contains(" "+args, " "+httpboot.ConfigArg):
		return failed(api.CauseArguments, "kernelArgs contain %s, and talos.delivery: url adds it too: remove one of them", httpboot.ConfigArg)
	case n.IP == "" && pl.env.opts.Leases == nil:
		return failed(api.CauseArguments, "with talos.delivery: url, only the node's own address gets the machine config. This address is unknown, because the node has no ip in the inventory and another DHCP server gives it one: set ip, or use talos.delivery: api")
	}
	return nil
}

// renewToken makes the token with which the next boot fetches the config. It is only in memory
// (I9). After a restart of this process there is a new token, and a node that booted with the old
// one is booted again.
func (n *node) renewToken() {
	if !n.env.fetchesConfig(n.Node, n.goal) {
		return
	}
	n.trace.setToken(rand.Text())
}

// HandOut returns the config for a token once, to the armed node of the token. It implements
// httpboot.HandOuter.
func (c *Controller) HandOut(token string, source netip.Addr) (httpboot.Handout, bool) {
	n := c.env.active.byToken(token)
	if n == nil || !n.armed() {
		return httpboot.Handout{}, false
	}
	if !n.hasAddress(source) {
		n.trace.report(fmt.Sprintf("%s requested its machine config and was refused, because this is not known to be the node's address", source))
		return httpboot.Handout{}, false
	}
	config, err := n.configToSend()
	if err != nil {
		n.trace.report(err.Error())
		return httpboot.Handout{}, false
	}
	if !n.trace.takeToken(token) {
		return httpboot.Handout{}, false
	}
	return httpboot.Handout{Data: config.Data(), Done: func(sent bool) { n.trace.handedOut(token, sent) }}, true
}

// hasAddress reports whether an address belongs to the node. It is the one in the inventory, or
// else one that our DHCP gave to a MAC of the node. The address of an earlier request proves
// nothing, because anybody who knows the serial and MAC of the node can send such a request.
func (n *node) hasAddress(source netip.Addr) bool {
	if n.IP != "" {
		own, err := netip.ParseAddr(n.IP)
		return err == nil && own == source.Unmap()
	}
	leases := n.env.leases()
	return slices.ContainsFunc(slices.Concat(n.MACs, n.snapshot().Facts.MACs), func(mac string) bool {
		return slices.Contains(leases[identity.NormalizeMAC(mac)], source.Unmap())
	})
}

// followConfig returns a transition if the node has fetched its machine config.
func (nb *networkBoot) followConfig() transition {
	if !nb.node.trace.observed().fetched {
		return transition{}
	}
	return transition{State: lifecycle.Configured, Message: "fetched its machine config and is installing"}
}

// mayHaveFetched returns the transition of a node that may have its config. From now on the node is
// expected to install itself, and is not booted again (I2).
func (nb *networkBoot) mayHaveFetched() transition {
	return transition{State: lifecycle.Configured, Step: stepUnsure, Message: "received all or part of its machine config and is probably installing"}
}

// runsFetchedConfig reports whether the configured Talos at host is this node with the config that
// it fetched. The config was handed out in this run, perhaps by a process that died before it could
// store that. The cluster's certificate proves it, because another installation on the disk does
// not accept it. A node that reboots into its new installation breaks the call, and then the
// answer is not known (I14).
func (nb *networkBoot) runsFetchedConfig(ctx context.Context, host string) (runs, known bool) {
	n := nb.node

	if !n.env.fetchesConfig(n.Node, n.goal) || !n.resumed && !n.trace.observed().handedOut {
		return false, true
	}
	running := n.admin.Inspect(ctx, host)
	if running.Reached && n.env.fleet.IsNode(n.Node, running.Facts) {
		return !n.isFormer(running), true
	}
	return false, running.WrongPKI && running.State == talos.Configured || running.Reached && running.Err == nil
}
