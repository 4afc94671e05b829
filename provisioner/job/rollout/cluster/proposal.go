package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// proposal is what an untrusted commit asks of the nodes of a cluster.
type proposal struct {
	nodes   map[string]inventory.Node
	configs compare.Proposal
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

// Drift implements rollout.Configs.
func (c proposedConfigs) Drift(ctx context.Context, name, host, _ string) rollout.Drift {
	unknown := func(why string) rollout.Drift {
		return rollout.Drift{Findings: []finding.Finding{finding.Find(finding.CodeConfigUnknown, name, "%s", why)}}
	}
	const failed = "its machine config cannot be compared"
	inUse, err := c.u.Live.Node(name)
	if err != nil || ctx.Err() != nil {
		return unknown(failed)
	}
	proposed := c.u.proposal.nodes[name]
	wanted, has, err := c.u.proposal.configs.Read(proposed)
	switch {
	case err != nil:
		return unknown(err.Error())
	case !has:
		return rollout.Drift{}
	}
	inUse.IP = host
	found, err := compare.OfNode(ctx, c.u.Live.Talos(inUse), host, proposed, wanted)
	if err != nil {
		return unknown(failed)
	}
	d := rollout.Drift{
		Keys: compare.Describe(found.SchemaKeys()), Live: found.Live.Data() != nil, Reboot: found.NeedsReboot(),
		RestartsAPI: found.RestartsAPI, Quick: found.Quick, RaisesEtcdQuota: found.RaisesEtcdQuota,
	}
	if found.Refusal != "" {
		d.Findings = []finding.Finding{finding.Find(finding.CodeConfigForbidden, name, "a running node must not get this config")}
	} else {
		d.Breaks = found.Breaks()
	}
	return d
}

var errNeverSent = errors.New("the machine config of an unmerged commit is never sent")

// Send implements rollout.Configs.
func (proposedConfigs) Send(context.Context, rollout.Record, talos.ApplyMode, time.Duration) error {
	return errNeverSent
}

// Move implements rollout.Configs.
func (proposedConfigs) Move(string, string) {}

// Remember implements rollout.Configs.
func (proposedConfigs) Remember(context.Context, rollout.Record) (string, error) {
	return "", errNeverSent
}

// Restore implements rollout.Configs.
func (proposedConfigs) Restore(context.Context, rollout.Record, string) error { return errNeverSent }

// ListKeptKeys implements rollout.Configs.
func (proposedConfigs) ListKeptKeys(string) []string { return nil }
