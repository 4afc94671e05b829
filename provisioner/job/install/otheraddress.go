package install

import (
	"context"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// otherAddressPolls is for how many PollIntervals a node must be found at another address before it
// fails. A node with several ports may have a lease for a short time before it uses ip=.
const otherAddressPolls = 20

// otherAddress is about a node that is silent at its own address. It contains times and not numbers
// of polls. On a real network, asking an unused address takes seconds, and on loopback no time.
type otherAddress struct {
	looked time.Time // when the node was last asked at its address from DHCP
	found  time.Time // since when it has answered there
}

// checkOtherAddress looks for a node that is silent at its static address at its address from DHCP.
// Talos ignores an argument ip= that it cannot read, and then uses DHCP.
func (nb *networkBoot) checkOtherAddress(ctx context.Context) error {
	n := nb.node

	seen := n.trace.observed()
	if n.IP == "" || !seen.source.IsValid() || seen.source.String() == n.IP || stages[seen.stage].rank < stages[stageInitramfs].rank {
		nb.otherAddress = otherAddress{}
		return nil
	}
	poll := n.env.opts.PollInterval
	if time.Since(nb.otherAddress.looked) < poll {
		return nil
	}
	nb.otherAddress.looked = time.Now()
	host := seen.source.String()
	o := n.env.opts.Prober.Probe(ctx, host)
	switch {
	case o.State != talos.Maintenance || n.env.confirm(n.Node, o) != "":
		nb.otherAddress.found = time.Time{}
	case nb.otherAddress.found.IsZero():
		nb.otherAddress.found = nb.otherAddress.looked
	case time.Since(nb.otherAddress.found) >= otherAddressPolls*poll:
		n.noteHardware(o)
		return failed(api.CauseOtherAddress, "Talos is up in maintenance mode at %s, which DHCP gave it, but unreachable at its own address %s", host, n.IP)
	}
	return nil
}
