package daemon

import (
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// syncs returns a function that gives a node's part of the newest comparison. What was not compared, or has changed since,
// is Unknown (I14). l is nil unless the daemon leads.
func (pr *prober) syncs(l *leading, g source.Generation, records []store.Node) func(inventory.Node, api.NodeHealth) api.NodeSync {
	comparisons := pr.comparisons.listComparisons()
	running, differs, pending := indexComparisons(comparisons)
	changed := lastChanges(records)
	return func(n inventory.Node, health api.NodeHealth) api.NodeSync {
		c, found := comparisons[n.Cluster]
		ran, answered := running[n.ID()]
		s := api.NodeSync{Status: api.SyncUnknown, Checked: c.Time}
		switch {
		case pr.own && !found:
			return api.Unprobed(n.Cluster, n.Name).Sync
		case l == nil || !found:
			return api.NodeSync{Status: api.SyncUnknown, Message: "this controller has not compared its cluster"}
		case changed[n.ID()].After(c.Time), health.Checked.After(c.Time) && knownToDiffer(health.TalosVersion, ran.TalosVersion):
			s.Message, s.Changed = "it has changed since the last comparison", true
		case c.Time.Before(g.LastChange(n.Cluster).Loaded):
			s.Message = "the inventory has changed since the last comparison"
		case c.Stale(time.Now()):
			s.Message = "the last comparison is too old"
		case len(differs[n.ID()]) > 0:
			s.Status, s.Message = api.OutOfSync, strings.Join(differs[n.ID()], "; ")
		case isAtOtherAddress(g, n, health):
			s.Status, s.Message = api.OutOfSync, "address "+health.Address+", not "+n.IP
		case !answered:
			s.Message = "it was not included in the last comparison"
		case ran.Partial:
			s.Message = "it was not fully compared; " + advice.Plan.Of(n.Cluster).Inline() + " says why"
		case len(pending[n.ID()]) > 0:
			s.Status, s.Message = api.SyncPending, strings.Join(pending[n.ID()], "; ")
		default:
			s.Status = api.Synced
		}
		return s
	}
}

// indexComparisons returns what each node runs, what differs and what is pending, by the node's ID.
func indexComparisons(comparisons map[string]api.Comparison) (running map[string]api.RunningNode, differs, pending map[string][]string) {
	running, differs, pending = map[string]api.RunningNode{}, map[string][]string{}, map[string][]string{}
	for name, c := range comparisons {
		for _, n := range c.Running {
			running[name+"/"+n.Node] = n
		}
		for _, r := range c.Rollouts {
			for _, n := range r.Nodes {
				differs[name+"/"+n.Node] = append(differs[name+"/"+n.Node], n.Change)
			}
		}
		for _, n := range c.Pending {
			for _, key := range n.Keys {
				pending[name+"/"+n.Node] = append(pending[name+"/"+n.Node], key.String())
			}
		}
	}
	return running, differs, pending
}

// lastChanges returns when a job last changed each node, by its ID.
func lastChanges(records []store.Node) map[string]time.Time {
	changed := map[string]time.Time{}
	for _, r := range records {
		if state := lifecycle.State(r.State); state != lifecycle.Pending && state != lifecycle.Gated && state != lifecycle.Held {
			changed[r.Cluster+"/"+r.Name] = r.Since
		}
	}
	return changed
}

func isAtOtherAddress(g source.Generation, n inventory.Node, health api.NodeHealth) bool {
	return knownToDiffer(health.Address, n.IP) && health.Checked.After(g.LastChange(n.Cluster).Loaded)
}

func knownToDiffer(a, b string) bool { return a != "" && b != "" && a != b }
