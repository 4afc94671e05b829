package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// validation is what the result of validating a node's config depends on during a rollout.
type validation struct{ node, talosVersion, running string }

// validate runs the checks of `inventory validate` on the config of a node, for the Talos that runs there. That may be
// older than the inventory's.
func (c *nodeConfigs) validate(name, talosVersion string, running machineconfig.Config) []finding.Finding {
	check, _ := c.validated.LoadOrStore(validation{name, talosVersion, running.Digest()}, sync.OnceValue(func() []finding.Finding {
		var found inventory.Findings
		n, err := c.u.Live.Node(name)
		if n.TalosVersion = talosVersion; err == nil {
			found, err = c.u.source(c.u.Inventory).CheckChange(n, running, c.peers)
		}
		if err != nil {
			return []finding.Finding{finding.Find(finding.CodeConfigInvalid, name, "%v", err)}
		}
		if f, lacks := c.unread()[n.ID()]; lacks {
			found = append(found, f)
		}
		findings := make([]finding.Finding, 0, len(found))
		for _, f := range found {
			code := finding.CodeConfigWarning
			if f.Severity == inventory.Error {
				code = finding.CodeConfigInvalid
			}
			finding := finding.Find(code, name, "%s", f.Message)
			finding.Hint = cmp.Or(f.Hint, finding.Hint)
			findings = append(findings, finding)
		}
		return findings
	}))
	return check.(func() []finding.Finding)() //nolint:forcetypeassert // the map contains nothing else
}

// needsUpgrade reports whether the node's Talos refuses its config, and the inventory's talosVersion accepts it. A commit
// may raise both that and the version contract. The upgrade then comes first.
func (c *nodeConfigs) needsUpgrade(name, talosVersion string, running machineconfig.Config) bool {
	n, err := c.u.Live.Node(name)
	refuses := func(version string) bool {
		return slices.ContainsFunc(c.validate(name, version, running), func(f finding.Finding) bool { return f.Code == finding.CodeConfigInvalid })
	}
	return err == nil && versions.Compare(n.TalosVersion, talosVersion) > 0 && refuses(talosVersion) && !refuses(n.TalosVersion)
}

// upgradeFirst stands for the errors of a config that needsUpgrade. Their hints would have the commit reverted.
func (c *nodeConfigs) upgradeFirst(name, talosVersion string) finding.Finding {
	f := finding.Find(finding.CodeConfigInvalid, name, "its new machine config needs the inventory's talosVersion, and it still runs Talos %s", talosVersion)
	f.Hint = "first run " + advice.Upgrade.Of(c.u.Live.Name).With("--stops").Inline() + ", and then repeat this command"
	if c.upgradeIsOpen { // the change may be what that upgrade needs
		f.Hint = "an upgrade is unfinished: write the change in a form that Talos " + talosVersion + " knows too, such as `ntp` for a time server, or leave it out for now"
	}
	return f
}

// readPeers returns the nodes of the cluster whose configs can be made. The plan reports the others.
func (c *nodeConfigs) readPeers() (peers []machineconfig.Peer) {
	for _, n := range c.u.Live.Nodes() {
		if read := c.wanted[n.Name]; read != nil {
			if config, err := read(); err == nil {
				peers = append(peers, config.Peer(n))
			}
		}
	}
	return peers
}

// missingFiles finds the new entries of machine.files that need a file which the node lacks. Its boot would stop there.
func missingFiles(ctx context.Context, admin live.Talos, name, host string, d compare.Node) (found []finding.Finding) {
	if !d.NeedsReboot() {
		return nil
	}
	required := d.RequiredFiles()
	for _, entry := range slices.Sorted(maps.Keys(required)) {
		switch has, err := admin.HasFile(ctx, host, required[entry]); {
		case err != nil:
			return []finding.Finding{finding.Find(finding.CodeConfigUnknown, name, "entry %d of machine.files cannot be checked: %v", entry, err)}
		case !has:
			f := finding.Find(finding.CodeConfigInvalid, name, "entry %d of machine.files overwrites or appends to a file that does not exist, so the node would never finish booting", entry)
			f.Hint = "fix the path, or use op: create for a file under /var"
			found = append(found, f)
		}
	}
	return found
}
