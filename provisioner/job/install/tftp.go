package install

import (
	"fmt"

	"github.com/talos-provision/provision/pxe/tftp"
)

// observeSilentTFTP notes a transfer whose client fell silent. Behind NAT, or with another DHCP server,
// its address does not show the node.
func (d *director) observeSilentTFTP(t tftp.Transfer) {
	switch n := d.env.active.bySource(t.Client.Addr()); {
	case n == nil:
		d.env.silentTFTP.Store(&t)
	case !t.Started.IsZero() && t.Started.Before(n.snapshot().LastPowerOn): // it belongs to an earlier attempt
	case n.armed():
		before := n.trace.change(func(seen *requests) { seen.tftp = t.Diagnosis })
		if before.tftp != t.Diagnosis {
			n.trace.report(t.Diagnosis)
		}
	}
}

// tftpClause continues the reason why a node has not loaded iPXE, or is empty.
func (nb *networkBoot) tftpClause() string {
	switch seen, other := nb.node.trace.observed(), nb.node.env.silentTFTP.Load(); {
	case stages[seen.stage].rank >= stages[stageBinary].rank:
	case seen.tftp != "":
		return "; " + seen.tftp
	case other != nil && other.Started.Add(other.Duration).After(nb.silence.Began):
		return fmt.Sprintf("; from %s, which may be this node or its router, %s", other.Client.Addr(), other.Diagnosis)
	}
	return ""
}
