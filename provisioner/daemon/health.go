package daemon

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Settled returns when the daemon serves its site, or when it is known to stand by. It returns the error
// of ctx if that ends first.
func (d *Daemon) Settled(ctx context.Context) error {
	select {
	case <-d.leadership.settled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lifeTimeout is how long the daemon may take to answer Lives.
const lifeTimeout = 5 * time.Second

// Lives reports whether the daemon answers. It does not if it is in a deadlock.
func (d *Daemon) Lives(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lifeTimeout)
	defer cancel()
	answered := make(chan struct{})
	go func() {
		d.Standing()
		d.queue.blockedUpgrades()
		d.comparisons.countAllChanges()
		close(answered)
	}()
	select {
	case <-answered:
		return true
	case <-ctx.Done():
		return false
	}
}

// Standing returns one line about what the daemon does.
func (d *Daemon) Standing() string {
	l, standby := d.leadership.current()
	if l == nil {
		return standby
	}
	nodes := english.Plural(len(d.inventory.newestGeneration().Tree.Nodes), "node", "")
	runs := english.Plural(len(activeJobsOf[*installOp](d.jobs)), "active run", "")
	return fmt.Sprintf("leads site %q with %s, and has %s", d.opts.Site, nodes, runs)
}

// Health says what works and what does not.
func (d *Daemon) Health(context.Context) []api.Check {
	l, standby := d.leadership.current()
	leads := l != nil
	src := d.inventory.currentSource()
	tree := d.inventory.newestGeneration().Tree
	site := api.Check{Name: "site", OK: leads, What: "leads the site and serves machines"}
	if !leads {
		site.What = standby
	}
	state := api.Check{Name: api.StateCheck, OK: true, What: "the state store is reachable"}
	if err := d.opts.Store.Alive(); err != nil {
		state.OK, state.What = false, err.Error()
	} else if err := d.opts.Store.Writable(); err != nil {
		state.OK, state.What = false, err.Error()
	}
	inventory := api.Check{Name: "inventory", OK: true, What: "the latest inventory is in use"}
	var refusal *source.Refusal
	if src != nil { // the daemon of a single command has no source
		refusal = src.Status().Refusal
	}
	switch {
	case tree == nil:
		inventory.OK, inventory.What = false, "no inventory has been loaded yet"
	case refusal != nil:
		// The check is still OK, because the daemon works with the last good inventory.
		inventory.What = "the latest inventory was refused, the last good one stays in use: " + refusal.Error()
	}
	checks := []api.Check{site, state, inventory}
	blocked := d.queue.blockedUpgrades()
	for _, name := range slices.Sorted(maps.Keys(blocked)) {
		checks = append(checks, api.Check{Name: kinds.NameWaitingCheck(name), OK: true, Warns: true, What: "the rollout of " + name + " is waiting for " + blocked[name]})
	}
	if leads && d.opts.Checks != nil {
		checks = append(checks, d.opts.Checks()...)
	}
	return checks
}
