package install

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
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
func (c *Controller) fetchesConfig(n inventory.Node, goal Goal) bool {
	return c.opts.Delivery == DeliverByURL && goal.Installs() && takesArguments(n)
}

// checkDelivery returns a failure if the node could not fetch its config safely. Its arguments must
// not name another config, and its address must be known.
func (c *Controller) checkDelivery(n inventory.Node, goal Goal, args string) *Failure {
	switch {
	case !c.fetchesConfig(n, goal):
		return nil
	case strings.Contains(" "+args, " "+httpboot.ConfigArg):
		return failed(CauseArguments, "kernelArgs contain %s, and talos.delivery: url adds it too: remove one of them", httpboot.ConfigArg)
	case n.IP == "" && c.opts.Leases == nil:
		return failed(CauseArguments, "with talos.delivery: url, only the node's own address gets the machine config. This address is unknown, because the node has no ip in the inventory and another DHCP server gives it one: set ip, or use talos.delivery: api")
	}
	return nil
}

// renewToken makes the token with which the next boot fetches the config. It is only in memory
// (I9). After a restart of this process there is a new token, and a node that booted with the old
// one is booted again.
func (n *node) renewToken() {
	if !n.c.fetchesConfig(n.Node, n.goal) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.token = rand.Text()
}

func (n *node) currentToken() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.token
}

// HandOut returns the config for a token once, to the armed node of the token. It implements
// httpboot.HandOuter.
func (c *Controller) HandOut(token string, source netip.Addr) (httpboot.Handout, bool) {
	n := c.byToken(token)
	if n == nil || !n.armed() {
		return httpboot.Handout{}, false
	}
	if !n.hasAddress(source) {
		n.report(fmt.Sprintf("%s requested its machine config and was refused, because this is not known to be the node's address", source))
		return httpboot.Handout{}, false
	}
	config, err := n.configToSend()
	if err != nil {
		n.report(err.Error())
		return httpboot.Handout{}, false
	}
	if !n.takeToken(token) {
		return httpboot.Handout{}, false
	}
	return httpboot.Handout{Data: config.Data(), Done: func(sent bool) { n.handedOut(token, sent) }}, true
}

func (c *Controller) byToken(token string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		current := n.currentToken()
		if current != "" && subtle.ConstantTimeCompare([]byte(current), []byte(token)) == 1 {
			return n
		}
	}
	return nil
}

// hasAddress reports whether an address belongs to the node. It is the one in the inventory, or
// else one that our DHCP gave to a MAC of the node. The address of an earlier request proves
// nothing, because anybody who knows the serial and MAC of the node can send such a request.
func (n *node) hasAddress(source netip.Addr) bool {
	if n.IP != "" {
		own, err := netip.ParseAddr(n.IP)
		return err == nil && own == source.Unmap()
	}
	leases := n.c.leases()
	return slices.ContainsFunc(slices.Concat(n.MACs, n.snapshot().Facts.MACs), func(mac string) bool {
		return slices.Contains(leases[identity.NormalizeMAC(mac)], source.Unmap())
	})
}

// takeToken makes the token invalid while its config is sent. It returns false if another request
// has taken the token.
func (n *node) takeToken(token string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.token != token {
		return false
	}
	n.token, n.seen.handedOut = "", true
	return true
}

// handedOut is called after the config was sent. If it did not arrive completely, the token becomes
// valid again, because Talos repeats a broken download.
func (n *node) handedOut(token string, sent bool) {
	n.mu.Lock()
	if sent {
		n.seen.fetched = true
	} else {
		n.token = token
	}
	n.mu.Unlock()
	n.wake()
}

// followConfig returns a transition if the node has fetched its machine config.
func (n *node) followConfig() transition {
	if !n.observed().fetched {
		return transition{}
	}
	n.lastObstacle = "" // it was about the machine without its config
	return transition{State: Configured, Message: "fetched its machine config and is installing"}
}

// mayHaveFetched returns the transition of a node that may have its config. From now on the node is
// expected to install itself, and is not booted again (I2).
func (n *node) mayHaveFetched() transition {
	n.lastObstacle = ""
	return transition{State: Configured, Step: stepUnsure, Message: "received all or part of its machine config and is probably installing"}
}

// runsFetchedConfig reports whether the configured Talos at host is this node with the config that
// it fetched. The config was handed out in this run, perhaps by a process that died before it could
// store that. The cluster's certificate proves it, because another installation on the disk does
// not accept it. A node that reboots into its new installation breaks the call, and then the
// answer is not known (I14).
func (n *node) runsFetchedConfig(ctx context.Context, host string) (runs, known bool) {
	if !n.c.fetchesConfig(n.Node, n.goal) || !n.resumed && !n.observed().handedOut {
		return false, true
	}
	running := n.admin.Inspect(ctx, host)
	if running.Reached && n.c.fleet.IsNode(n.Node, running.Facts) {
		return !n.isFormer(running), true
	}
	return false, running.WrongPKI && running.State == talos.Configured || running.Reached && running.Err == nil
}
