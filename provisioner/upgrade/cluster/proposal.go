package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/config/drift"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// proposal is what an untrusted commit asks of the nodes of a cluster.
type proposal struct {
	nodes   map[string]inventory.Node
	configs machineconfig.Proposal
}

// desired returns the node that has the target versions and the schematic of a node. No other value of it may be used.
func (u *Upgrade) desired(n inventory.Node) inventory.Node {
	if u.proposal == nil {
		return n
	}
	if proposed, stays := u.proposal.nodes[n.Name]; stays {
		return proposed
	}
	return n
}

// proposedConfigs compares running nodes with the configs of a proposal. Unlike nodeConfigs, it follows no address or path in
// them, and tells the planner nothing of them but field names of Talos.
type proposedConfigs struct{ u *Upgrade }

// Drift implements upgrade.Configs.
func (c proposedConfigs) Drift(ctx context.Context, name, host, _ string) upgrade.Drift {
	unknown := func(why string) upgrade.Drift {
		return upgrade.Drift{Findings: []upgrade.Finding{upgrade.Find(upgrade.CodeConfigUnknown, name, "%s", why)}}
	}
	const failed = "its machine config cannot be compared"
	inUse, err := c.u.live.Node(name)
	if err != nil || ctx.Err() != nil {
		return unknown(failed)
	}
	proposed := c.u.proposal.nodes[name]
	wanted, has, err := c.u.proposal.configs.Read(proposed)
	switch {
	case err != nil:
		return unknown(err.Error())
	case !has:
		return upgrade.Drift{}
	}
	inUse.IP = host
	found, err := drift.Of(ctx, c.u.live.Talos(inUse), host, proposed, wanted)
	if err != nil {
		return unknown(failed)
	}
	d := upgrade.Drift{
		Keys: machineconfig.Describe(found.SchemaKeys()), Live: found.Live.Data() != nil, Reboot: found.NeedsReboot(),
		RestartsAPI: found.RestartsAPI, Quick: found.Quick, RaisesEtcdQuota: found.RaisesEtcdQuota,
	}
	if found.Refusal != "" {
		d.Findings = []upgrade.Finding{upgrade.Find(upgrade.CodeConfigForbidden, name, "a running node must not get this config")}
	} else {
		d.Breaks = found.Breaks()
	}
	return d
}

var errNeverSent = errors.New("the machine config of an unmerged commit is never sent")

// Send implements upgrade.Configs.
func (proposedConfigs) Send(context.Context, upgrade.Record, talos.ApplyMode, time.Duration) error {
	return errNeverSent
}

// Move implements upgrade.Configs.
func (proposedConfigs) Move(string, string) {}

// Remember implements upgrade.Configs.
func (proposedConfigs) Remember(context.Context, upgrade.Record) (string, error) {
	return "", errNeverSent
}

// Restore implements upgrade.Configs.
func (proposedConfigs) Restore(context.Context, upgrade.Record, string) error { return errNeverSent }

// ListKeptKeys implements upgrade.Configs.
func (proposedConfigs) ListKeptKeys(string) []string { return nil }
