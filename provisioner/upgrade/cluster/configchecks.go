package cluster

import (
	"cmp"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// validation is what the result of validating a node's config depends on during a rollout.
type validation struct{ node, talosVersion, running string }

// validate runs the checks of `inventory validate` on the config of a node, for the Talos that runs there. That may be
// older than the inventory's.
func (c *nodeConfigs) validate(name, talosVersion string, running machineconfig.Config) []upgrade.Finding {
	check, _ := c.validated.LoadOrStore(validation{name, talosVersion, running.Digest()}, sync.OnceValue(func() []upgrade.Finding {
		var found inventory.Findings
		n, err := c.u.live.Node(name)
		if n.TalosVersion = talosVersion; err == nil {
			found, err = c.u.source(c.u.Inventory).CheckChange(n, running, c.peers)
		}
		if err != nil {
			return []upgrade.Finding{upgrade.Find(upgrade.CodeConfigInvalid, name, "%v", err)}
		}
		if f, lacks := c.unread()[n.ID()]; lacks {
			found = append(found, f)
		}
		findings := make([]upgrade.Finding, 0, len(found))
		for _, f := range found {
			code := upgrade.CodeConfigWarning
			if f.Severity == inventory.Error {
				code = upgrade.CodeConfigInvalid
			}
			finding := upgrade.Find(code, name, "%s", f.Message)
			finding.Hint = cmp.Or(f.Hint, finding.Hint)
			findings = append(findings, finding)
		}
		return findings
	}))
	return check.(func() []upgrade.Finding)() //nolint:forcetypeassert // the map contains nothing else
}

// readPeers returns the nodes of the cluster whose configs can be made. The plan reports the others.
func (c *nodeConfigs) readPeers() (peers []machineconfig.Peer) {
	for _, n := range c.u.live.Nodes() {
		if read := c.wanted[n.Name]; read != nil {
			if config, err := read(); err == nil {
				peers = append(peers, config.Peer(n))
			}
		}
	}
	return peers
}
