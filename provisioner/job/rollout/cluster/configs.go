package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// nodeConfigs gives a rollout the machine configs of the inventory. It makes each one once, so that a file that is
// edited after the plan is never sent (I16).
type nodeConfigs struct {
	u *Upgrade
	// wanted and validated have a function for each node, which returns the same at each call.
	wanted    map[string]func() (machineconfig.Config, error)
	validated sync.Map
	peers     func() []machineconfig.Peer
	unread    func() map[string]inventory.Finding
	// undone has the digest of the config that each node had rolled back when the rollout was planned.
	undone map[string]string
	// previous has the previousConfigs of each node that has begun a trial.
	previous sync.Map
	// consent has the breaking changes that were accepted when it was planned.
	consent consent
	// upgradeIsOpen means that an upgrade of Talos was begun and has not ended.
	upgradeIsOpen bool
}

func (u *Upgrade) source(folder string) machineconfig.Source {
	return machineconfig.Source{Inventory: folder, Registry: u.Config.Registry}
}

func (u *Upgrade) newConfigs(ctx context.Context) (*nodeConfigs, error) {
	consent, err := u.readConsent(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := u.Live.Registry().Find(u.Live.Name)
	c := &nodeConfigs{u: u, wanted: map[string]func() (machineconfig.Config, error){}, undone: stored.RolledBack, consent: consent}
	c.upgradeIsOpen = slices.ContainsFunc(stored.Open, func(j record.OpenJob) bool { return j.Kind == kinds.Of(rollout.SoftwareTalos).Name })
	c.peers = sync.OnceValue(c.readPeers)
	c.unread = sync.OnceValue(func() map[string]inventory.Finding { return u.source(u.Inventory).Unread(u.Live.Nodes()) })
	for _, n := range u.Live.Nodes() {
		if hasConfig(n) {
			c.wanted[n.Name] = sync.OnceValues(func() (machineconfig.Config, error) {
				config, _, err := u.source(u.Inventory).Read(n)
				return config, err
			})
		}
	}
	return c, err
}

func hasConfig(n inventory.Node) bool { return n.MachineConfig != "" || n.GeneratesConfig() }

// compare returns the client for a node, and how the node differs from the config with the digest.
func (c *nodeConfigs) compare(ctx context.Context, name, host string) (admin live.Talos, found compare.Node, digest string, err error) {
	n, err := c.u.Live.Node(name)
	if err != nil || c.wanted[name] == nil {
		return nil, found, "", cmp.Or(err, fmt.Errorf("the inventory has no machine config for %s", name))
	}
	wanted, err := c.wanted[name]()
	if err != nil {
		return nil, found, "", err
	}
	at := n
	at.IP = host
	admin = c.u.Live.Talos(at)
	found, err = compare.OfNode(ctx, admin, host, n, wanted)
	return admin, found, wanted.Digest(), err
}

// Drift implements rollout.Configs.
func (c *nodeConfigs) Drift(ctx context.Context, name, host, talosVersion string) rollout.Drift {
	if c.wanted[name] == nil || !c.u.isCompared(name) {
		return rollout.Drift{}
	}
	admin, found, digest, err := c.compare(ctx, name, host)
	d := rollout.Drift{Keys: compare.Describe(found.Keys), Live: found.Live.Data() != nil, Reboot: found.NeedsReboot(), Digest: digest, NewHost: found.NewHost}
	d.RestartsAPI, d.Quick, d.RaisesEtcdQuota, d.Observers = found.RestartsAPI, found.Quick, found.RaisesEtcdQuota, found.Observers
	d.NotCompared = found.NotCompared
	d.ResetsMTU = found.MTUReset.Data() != nil
	d.NodeChange = found.NodeChange
	d.MayBreakScheduling = len(c.consent.of(name, digest, []string{workloads.BreaksScheduling})) > 0
	d.RestrictsPort = found.Whole.RestrictsPort
	if d.NewHoldings, d.BesidesSecrets = found.Holdings, found.BesidesSecrets; err == nil {
		d.Holdings = found.Active.Holdings
	}
	if d.Values = found.Values; found.Refusal == "" {
		d.Breaks, d.Accepted = found.Breaks(), c.consent.of(name, digest, found.Breaks())
	}
	if err == nil {
		d.Pending, d.Manifests, err = c.u.effects.of(c.u.effects.describeNode(ctx, admin, name, host, found), c.u.runID)
		d.Manifests = d.Manifests || c.u.asksForManifests()
		d.ManifestsUnconfirmed = c.u.effects.hasBegunManifests(host, found)
	}
	find := func(code finding.Code, format string, args ...any) rollout.Drift {
		d.Findings = []finding.Finding{finding.Find(code, name, format, args...)}
		return d
	}
	switch {
	case err != nil:
		return find(finding.CodeConfigUnknown, "its machine config cannot be compared: %v", err)
	case len(d.Keys) == 0:
		return d
	case found.Refusal != "":
		if d = find(finding.CodeConfigForbidden, "%s", found.Refusal); found.Rotated {
			d.Findings[0].Hint = verdict.RotatedSecretsHint.For(advice.Subject{Cluster: c.u.Live.Name})
		}
		return d
	case d.NewHost != "" && !d.Live:
		return find(finding.CodeConfigInvalid, "its new address cannot be applied in try mode without the changes that need a reboot: apply them separately")
	case c.undone[name] == digest && !c.u.Request.Retry:
		return find(finding.CodeConfigUndone, "it rolled back the same config in an earlier rollout")
	}
	if c.needsUpgrade(name, talosVersion, found.Active) {
		d.Findings = []finding.Finding{c.upgradeFirst(name, talosVersion)}
		return d
	}
	if err := c.u.checkEndpoint(ctx, found); err != nil {
		return find(finding.CodeEndpointDead, "%v", err)
	}
	d.Versions, d.RunningVersions = versions.Tags(found.Whole.Images()), versions.Tags(found.Active.Images())
	d.Findings = slices.Concat(c.validate(name, talosVersion, found.Active), missingFiles(ctx, admin, name, host, found))
	return d
}

// Send implements rollout.Configs.
func (c *nodeConfigs) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	host := r.Host
	if mode == talos.ApplyNow {
		host = cmp.Or(r.NewHost, host)
	}
	admin, found, digest, err := c.compare(ctx, r.Node, host)
	next := found.Live
	if r.Component == rollout.ComponentMTU {
		next = found.MTUReset
	}
	config := map[talos.ApplyMode]machineconfig.Config{talos.ApplyTry: next, talos.ApplyNow: found.Active, talos.ApplyStaged: found.Whole}[mode]
	switch pending := next.Data() != nil; {
	case err != nil:
		return err
	case digest != r.Config:
		return errors.New("its config in the inventory has changed since its turn started")
	case found.Refusal != "":
		return errors.New(found.Refusal)
	case mode == talos.ApplyTry && !pending:
		return nil
	case mode != talos.ApplyTry && pending:
		return errors.New("it is not running the settings that were applied in try mode")
	}
	if err := c.u.mayBreak(ctx, r, found); err != nil {
		return err
	}
	if err := c.u.effects.add(c.u.effects.describeNode(ctx, admin, r.Node, host, found), r.Run); err != nil {
		return err
	}
	return admin.Reconfigure(ctx, host, config.Data(), mode, undoAfter)
}

// Move implements rollout.Configs.
func (c *nodeConfigs) Move(name, host string) {
	c.u.Live.MoveMember(name, host)
}

// noteUndone keeps the next rollout from cutting a node off again with the same config.
func (u *Upgrade) noteUndone(result rollout.Result) error {
	digests := map[string]string{}
	for _, r := range result.Nodes {
		if r.Verdict == rollout.VerdictUndone {
			digests[r.Node] = r.Config
		} else if r.Config != "" && r.State == lifecycle.Upgraded {
			digests[r.Node] = ""
		}
	}
	if len(digests) == 0 {
		return nil
	}
	_, err := u.Live.Registry().Update(u.Live.Name, func(c *record.Cluster) {
		for node, digest := range digests {
			c.SetRolledBack(node, digest)
		}
	})
	return err
}

// wantedConfig returns an error unless a node's config in a folder is the one of its record.
func (u *Upgrade) wantedConfig(folder string, n inventory.Node, r rollout.Record) error {
	config, _, err := u.source(folder).Read(n)
	if err != nil || config.Digest() == r.Config {
		return err
	}
	err = fmt.Errorf("the inventory now has a different machine config for %s", r.Node)
	if values := strings.Fields(r.Values); len(compare.AsksFor(config, values)) < len(values) {
		return revertedError{err}
	}
	return err
}

func anyHasConfig(nodes []inventory.Node, cluster string) bool {
	return slices.ContainsFunc(nodes, func(n inventory.Node) bool { return n.Cluster == cluster && hasConfig(n) })
}
