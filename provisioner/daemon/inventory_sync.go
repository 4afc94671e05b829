package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// inventorySync has the generation of the inventory that is in use, and its source.
type inventorySync struct {
	*environment

	mu         sync.Mutex
	src        Source // nil for the daemon of a command
	generation source.Generation
	// latestReplaced is the latest time of a commit that was in use before the current one.
	latestReplaced time.Time
	reloads        int // counts the calls of Reload
}

func (inv *inventorySync) useSource(src Source, first source.Generation) {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.src = src
	inv.generation = first
}

func (inv *inventorySync) useGeneration(g source.Generation) {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	if replaced := committed(inv.generation); replaced.After(inv.latestReplaced) {
		inv.latestReplaced = replaced
	}
	inv.generation = g
}

func (inv *inventorySync) currentSource() Source {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return inv.src
}

func (inv *inventorySync) newestGeneration() source.Generation {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return inv.generation
}

func (inv *inventorySync) noteReload() {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.reloads++
	if inv.generation.Tree != nil && inv.generation.Commit == nil { // its ID leaves out the patches, so the last comparison may be outdated
		inv.generation.Loaded = time.Now().UTC()
	}
}

func (inv *inventorySync) countReloads() int {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return inv.reloads
}

// pinned returns the current generation. Its files stay until ctx ends, whatever is committed meanwhile.
func (inv *inventorySync) pinned(ctx context.Context) source.Generation {
	g := inv.newestGeneration()
	context.AfterFunc(ctx, g.Pin())
	return g
}

// findNode finds a node in the current inventory.
func (inv *inventorySync) findNode(cluster, node string) (inventory.Node, error) {
	g := inv.newestGeneration()
	if g.Tree != nil {
		if i := slices.IndexFunc(g.Tree.Nodes, func(n inventory.Node) bool { return n.Cluster == cluster && n.Name == node }); i >= 0 {
			return g.Tree.Nodes[i], nil
		}
	}
	return inventory.Node{}, api.NotFound("the inventory has no node %s in cluster %s", node, cluster)
}

// commitInUse returns the commit of the current inventory, or the zero value.
func (inv *inventorySync) commitInUse(cluster string) store.PastCommit {
	g := inv.newestGeneration()
	src := inv.currentSource()
	switch {
	case g.Commit != nil:
		return store.PastCommit{Hash: g.Commit.Hash, Author: g.Commit.Author, Subject: g.Commit.Subject}
	case inv.opts.CheckedOut == nil, src != nil && src.Status().Refusal != nil: // the folder no longer has what is in use
		return store.PastCommit{}
	}
	return inv.opts.CheckedOut(g, cluster)
}

// predates reports whether this controller has yet to see the commit that was stopped. If it has gone back from that commit to
// the generation, the branch was force-pushed instead.
func (inv *inventorySync) predates(g source.Generation, s store.Suspension) bool {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	isRewound := g.ID == inv.generation.ID && !inv.latestReplaced.Before(s.Committed)
	return committed(g).Before(s.Committed) && !isRewound
}
