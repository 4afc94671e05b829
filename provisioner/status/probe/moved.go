package probe

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// isOtherAddress is false for a node without an ip. At such an address, the probe also reads the MACs, which may be the cause.
func (n *node) isOtherAddress(host string) bool { return n.IP != "" && host != n.IP }

// listMoved leaves out the nodes of jobs, which may be moving them. The nodes must have been judged.
func (p *Prober) listMoved(c *cluster) (moved []api.MovedNode) {
	for _, n := range c.nodes {
		if n.Answers() && n.health.Member && !n.InJob && n.isOtherAddress(n.Host) {
			moved = append(moved, p.describeMove(n))
		}
	}

	return moved
}

func (p *Prober) describeMove(n *node) api.MovedNode {
	macs := n.Running.Facts.MACs
	if n.moved.Address == n.Host && slices.Equal(n.moved.MACs, macs) && n.movedAt.After(p.opened) {
		return n.moved
	}

	n.moved = api.MovedNode{Node: n.Name, Address: n.Host, IP: n.IP, File: n.File, MACs: macs}
	n.movedAt = time.Now()

	if p.from.DescribeFiles != nil {
		n.moved = p.from.DescribeFiles(n.Node, n.moved)
	}

	return n.moved
}
