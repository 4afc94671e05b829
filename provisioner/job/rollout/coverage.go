package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// No probe finds every mistake, so the result of a config rollout says what was checked, and what was not (I21).

// subjects has the probes as a result names them, by the beginning of their names.
var subjects = []struct{ probe, name string }{
	{probePod, "new pods"},
	{probeLookup, "cluster DNS"},
	{probeAPI, "the API from a pod"},
	{probeKubelet, "the kubelet's API"},
	{probePull, "each registry"},
	{probePeer, "full-size packets between nodes"},
	{probePort, "NodePorts and host ports"},
}

// neverChecked is what no probe reaches.
var neverChecked = []string{"a cold start", "the joining of new nodes", "other traffic", "what applications do"}

// coverage has the probes that each node has passed after its change. It is safe for concurrent use.
type coverage struct {
	mu     sync.Mutex
	passed map[string][]string
	// raised has the nodes that have got each larger MTU.
	raised map[uint32][]string
}

func (c *coverage) add(node string, probes []string, raisedMTU uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.passed == nil {
		c.passed = map[string][]string{}
		c.raised = map[uint32][]string{}
	}

	c.passed[node] = append(c.passed[node], probes...)

	if raisedMTU > 0 {
		c.raised[raisedMTU] = append(c.raised[raisedMTU], node)
	}
}

// describe returns nothing if no node has kept a change.
func (c *coverage) describe() []finding.Finding {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.passed) == 0 {
		return nil
	}

	checked := []string{"node health"}

	var unchecked []string

	for _, s := range subjects {
		switch nodes := c.countNodes(s.probe); nodes {
		case 0:
			unchecked = append(unchecked, s.name)
		case len(c.passed):
			checked = append(checked, s.name)
		default:
			checked = append(checked, fmt.Sprintf("%s (%d of %d nodes)", s.name, nodes, len(c.passed)))
		}
	}

	for _, mtu := range slices.Sorted(maps.Keys(c.raised)) {
		if nodes := c.raised[mtu]; len(nodes) == 1 { // two nodes agree on the smaller of their MTUs
			unchecked = append(unchecked, fmt.Sprintf("the MTU %d (only %s has got it)", mtu, nodes[0]))
		}
	}

	return []finding.Finding{
		{Code: finding.CodeProbed, Blocks: finding.ScopeNote, Text: "checked: " + strings.Join(checked, ", ")},
		{Code: finding.CodeNotProbed, Blocks: finding.ScopeNote, Text: "not checked: " + strings.Join(slices.Concat(unchecked, neverChecked), ", ")},
	}
}

func (c *coverage) countNodes(probe string) (nodes int) {
	for _, passed := range c.passed {
		if slices.ContainsFunc(passed, func(name string) bool { return strings.HasPrefix(name, probe) }) {
			nodes++
		}
	}

	return nodes
}

// noteCoverage is called when a node has kept its config. A rotation ends with checks of its own.
func (n *node) noteCoverage(ctx context.Context) {
	if !n.r.o.Software.kind().Configures || n.r.o.Rotation != nil {
		return
	}

	var confirmed []string
	if n.probes != nil {
		confirmed = n.probes.confirmed
	}

	n.r.coverage.add(n.record.Node, confirmed, n.findRaisedMTU(ctx))
}

// findRaisedMTU returns the largest MTU to which a trial has raised a link above that of plain Ethernet, or 0.
func (n *node) findRaisedMTU(ctx context.Context) (largest uint32) {
	const ethernetMTU = 1500

	if n.trial == nil || n.probes == nil || !n.probes.uses(compare.ObserveTraffic) {
		return 0
	}

	now, _ := n.r.effects(ctx, n.record.Host) // it has just responded
	for link, mtu := range now.MTUs {
		if mtu > max(ethernetMTU, n.trial.before.MTUs[link]) {
			largest = max(largest, mtu)
		}
	}

	return largest
}
