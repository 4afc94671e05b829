// Package dashboardtest is a daemon without machines, for tests and pictures of the dashboard.
package dashboardtest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Data is the state of a Control. If Err is set, every method returns it.
type Data struct {
	Nodes      []store.Node
	Fleet      []api.InventoryNode
	Boots      map[string]store.Boot // by cluster/node
	Conflicts  map[string]string     // by cluster/node
	Collisions []api.Collision
	Unknown    []store.Unknown
	Runs       []api.RunInfo
	Upgrades   []api.UpgradeInfo
	Inventory  api.InventoryInfo
	Health     []api.Check
	Holds      []store.Hold
	History    []store.Past
	KernelLog  []string
	Events     []store.Event
	Err        error

	Comparisons []api.Comparison
	Suspensions []api.Suspension
	Statuses    []api.NodeStatus
	Backups     []api.BackupStatus
	Verdicts    []api.ClusterHealth
}

// Control implements dashboard.Controller with Data. It is safe for concurrent use.
type Control struct {
	// Now is the clock of the conditions. It must be that of the dashboard, and must be set before the first call.
	Now func() time.Time

	mu     sync.Mutex
	data   Data
	news   chan struct{} // closed and replaced at every event
	follow int           // running calls of Events

	stopped []string
	reloads int
	asked   int // calls of Nodes
}

// New returns a Control with data.
func New(data Data) *Control { return &Control{Now: time.Now, data: data, news: make(chan struct{})} }

// Change changes the data. It also adds the event, unless that has no node.
func (c *Control) Change(change func(*Data), e store.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.data)
	if e.Node == "" {
		return
	}
	c.data.Events = append(c.data.Events, e)
	close(c.news)
	c.news = make(chan struct{})
}

// Followers returns how many calls of Events are running.
func (c *Control) Followers() int { c.mu.Lock(); defer c.mu.Unlock(); return c.follow }

// Asked returns how often Nodes was called.
func (c *Control) Asked() int { c.mu.Lock(); defer c.mu.Unlock(); return c.asked }

// Stopped returns the clusters whose runs or upgrades were stopped.
func (c *Control) Stopped() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.stopped)
}

// Reloads returns how often Reload was called.
func (c *Control) Reloads() int { c.mu.Lock(); defer c.mu.Unlock(); return c.reloads }

// read returns a part of the data.
func read[T any](c *Control, part func(*Data) T) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return part(&c.data), c.data.Err
}

// Nodes implements dashboard.Controller, like the methods below.
func (c *Control) Nodes(_ context.Context, cluster string) ([]store.Node, error) {
	c.mu.Lock()
	c.asked++
	c.mu.Unlock()

	return c.readNodes(cluster)
}

func (c *Control) readNodes(cluster string) ([]store.Node, error) {
	return read(c, func(d *Data) []store.Node {
		return slices.DeleteFunc(slices.Clone(d.Nodes), func(n store.Node) bool { return cluster != "" && n.Cluster != cluster })
	})
}

// Suspensions returns why clusters are suspended.
func (c *Control) Suspensions(context.Context) ([]api.Suspension, error) {
	return read(c, func(d *Data) []api.Suspension { return slices.Clone(d.Suspensions) })
}

// Comparisons returns the last comparison of each cluster with the inventory.
func (c *Control) Comparisons(context.Context) ([]api.Comparison, error) {
	return read(c, func(d *Data) []api.Comparison { return slices.Clone(d.Comparisons) })
}

// Fleet returns the nodes of the inventory.
func (c *Control) Fleet(_ context.Context, cluster string) ([]api.InventoryNode, error) {
	return read(c, func(d *Data) []api.InventoryNode {
		return slices.DeleteFunc(slices.Clone(d.Fleet), func(n api.InventoryNode) bool { return cluster != "" && n.Cluster != cluster })
	})
}

// Detail returns everything about a node.
func (c *Control) Detail(_ context.Context, cluster, node string) (api.NodeDetail, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := cluster + "/" + node
	d := api.NodeDetail{Cluster: cluster, Node: node, Conflict: c.data.Conflicts[id], Events: []api.Event{}}
	for _, n := range c.data.Fleet {
		if n.Cluster == cluster && n.Node == node {
			d.Inventory = &n
		}
	}
	for _, n := range c.data.Nodes {
		if n.Cluster == cluster && n.Name == node {
			d.Record = &n
		}
	}
	for _, h := range c.data.Holds {
		if h.Cluster == cluster && h.Node == node {
			d.Hold = &h
		}
	}
	if b, found := c.data.Boots[id]; found {
		d.Boot = &b
	}
	for i, e := range c.data.Events {
		if e.Cluster == cluster && e.Node == node {
			d.Events = append(d.Events, api.Event{Seq: uint64(i) + 1, Event: e})
		}
	}
	if c.data.Err == nil && d.Inventory == nil && d.Record == nil {
		return d, api.NotFound("neither the inventory nor the state has a node %s", id)
	}
	return d, c.data.Err
}

// KernelLog returns the same log for all nodes.
func (c *Control) KernelLog(context.Context, string, string) ([]string, error) {
	return read(c, func(d *Data) []string { return slices.Clone(d.KernelLog) })
}

// Collisions returns the values that several nodes share.
func (c *Control) Collisions(context.Context) ([]api.Collision, error) {
	return read(c, func(d *Data) []api.Collision { return slices.Clone(d.Collisions) })
}

// Unknown returns the machines that belong to no node.
func (c *Control) Unknown(context.Context) ([]store.Unknown, error) {
	return read(c, func(d *Data) []store.Unknown { return slices.Clone(d.Unknown) })
}

// Runs returns all runs.
func (c *Control) Runs(context.Context) ([]api.RunInfo, error) {
	return read(c, func(d *Data) []api.RunInfo { return slices.Clone(d.Runs) })
}

// Upgrades returns all upgrades.
func (c *Control) Upgrades(context.Context) ([]api.UpgradeInfo, error) {
	return read(c, func(d *Data) []api.UpgradeInfo { return slices.Clone(d.Upgrades) })
}

// History returns the runs and upgrades of a cluster.
func (c *Control) History(_ context.Context, cluster string) ([]store.Past, error) {
	return read(c, func(d *Data) []store.Past {
		return slices.DeleteFunc(slices.Clone(d.History), func(p store.Past) bool { return cluster != "" && p.Cluster != cluster })
	})
}

// Inventory returns the inventory in use.
func (c *Control) Inventory(context.Context) (api.InventoryInfo, error) {
	return read(c, func(d *Data) api.InventoryInfo { return d.Inventory })
}

// Health returns the health of the daemon.
func (c *Control) Health(context.Context) []api.Check {
	checks, _ := read(c, func(d *Data) []api.Check { return slices.Clone(d.Health) })
	return checks
}

// Holds returns all holds.
func (c *Control) Holds(context.Context) ([]store.Hold, error) {
	return read(c, func(d *Data) []store.Hold { return slices.Clone(d.Holds) })
}

// Hold adds a hold.
func (c *Control) Hold(_ context.Context, h store.Hold) error {
	_, err := read(c, func(d *Data) any { d.Holds = append(d.Holds, h); return nil })
	return err
}

// Release removes a hold.
func (c *Control) Release(_ context.Context, cluster, node string) error {
	found, err := read(c, func(d *Data) bool {
		before := len(d.Holds)
		d.Holds = slices.DeleteFunc(d.Holds, func(h store.Hold) bool { return h.Cluster == cluster && h.Node == node })
		return len(d.Holds) < before
	})
	if err == nil && !found {
		return api.NotFound("%s/%s is not on hold", cluster, node)
	}
	return err
}

// Reload counts its calls.
func (c *Control) Reload(context.Context) error {
	_, err := read(c, func(*Data) any { c.reloads++; return nil })
	return err
}

// Events visits the events. With follow, it continues with new ones.
func (c *Control) Events(ctx context.Context, after uint64, follow bool, visit func(uint64, store.Event) error) error {
	c.mu.Lock()
	c.follow++
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.follow--
		c.mu.Unlock()
	}()
	for {
		c.mu.Lock()
		news, all := c.news, c.data.Events
		c.mu.Unlock()
		for ; after < uint64(len(all)); after++ {
			if err := visit(after+1, all[after]); err != nil {
				return err
			}
		}
		if !follow {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-news:
		}
	}
}

// Hardware returns the same parts for all nodes.
func (c *Control) Hardware(context.Context, string, string) (bmc.Parts, error) {
	return read(c, func(*Data) bmc.Parts {
		return bmc.Parts{
			Model: "Supermicro X13", Health: "OK", MemoryGiB: 256, Firmware: []bmc.Firmware{{Name: "BIOS", Version: "2.1"}},
			Disks: []bmc.Drive{{Name: "Disk 0", Size: 960e9, Type: "NVMe SSD"}},
		}
	})
}
