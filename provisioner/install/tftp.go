package install

import (
	"fmt"

	"github.com/talos-provision/provision/pxe/tftp"
)

// observeSilentTFTP notes a transfer whose client fell silent. Behind NAT, or with another DHCP server,
// its address does not show the node.
func (c *Controller) observeSilentTFTP(t tftp.Transfer) {
	switch n := c.bySource(t.Client.Addr()); {
	case n == nil:
		c.silentTFTP.Store(&t)
	case !t.Started.IsZero() && t.Started.Before(n.snapshot().LastPowerOn): // it belongs to an earlier attempt
	case n.armed():
		n.mu.Lock()
		repeated := n.seen.tftp == t.Diagnosis
		n.seen.tftp = t.Diagnosis
		n.mu.Unlock()
		if !repeated {
			n.report(t.Diagnosis)
		}
	}
}

// tftpClause continues the reason why a node has not loaded iPXE, or is empty.
func (n *node) tftpClause() string {
	switch seen, other := n.observed(), n.c.silentTFTP.Load(); {
	case stages[seen.stage].rank >= stages[stageBinary].rank:
	case seen.tftp != "":
		return "; " + seen.tftp
	case other != nil && other.Started.Add(other.Duration).After(n.silence.Began):
		return fmt.Sprintf("; from %s, which may be this node or its router, %s", other.Client.Addr(), other.Diagnosis)
	}
	return ""
}
