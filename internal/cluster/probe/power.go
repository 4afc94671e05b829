package probe

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// powerIntervals is for how many intervals an answer of a BMC is used. Each question is a login in its audit log.
	powerIntervals = 4
	powerTimeout   = time.Minute
	parallelBMCs   = 64
	// bootTime is how long a server may take from its power-on to Talos. The self-test of much memory needs most of it.
	bootTime = 10 * time.Minute
	// rebootTime is how long the node of a rollout may be silent before its BMC is asked.
	rebootTime = 3 * time.Minute
)

// reading is what a BMC has said about the power.
type reading struct {
	state bmc.PowerState
	facts identity.Facts
	err   error
	at    time.Time
	// cameOn is the time of the first reading that was On after one that was Off.
	cameOn time.Time
}

func (r reading) isStarting() bool { return r.state == bmc.On && time.Since(r.cameOn) < bootTime }

// follow returns the next reading.
func (r reading) follow(answer bmc.Identity, err error) reading {
	next := reading{state: answer.PowerState, facts: answer.Facts, err: err, at: time.Now(), cameOn: r.cameOn}
	if r.state == bmc.Off && next.state != bmc.Off {
		next.cameOn = next.at
	}

	return next
}

// powerCache has the readings of silent nodes. A slow BMC does not delay a sweep: its answer is for the next one.
type powerCache struct {
	asking sync.WaitGroup

	mu       sync.Mutex
	turns    chan struct{}
	readings map[string]reading // by the node's ID
	underWay map[string]bool
	// refused has the accounts whose password a BMC has refused. The pool would try it again every few minutes for as long
	// as the node is down, which can lock the account (I10).
	refused map[[2]string]error
}

// askBMCs reads the power state of the silent members, unless it is younger than maxAge. A hold keeps us off the BMC.
func (p *Prober) askBMCs(ctx context.Context, maxAge time.Duration) {
	var answers []<-chan struct{}
	outages := p.findOutages()
	for _, n := range p.nodes {
		isOverdue := n.interrupted || outages[n.cluster] || time.Since(n.silentSince) > rebootTime
		mayBeOff := !n.working || n.isInRollout() && isOverdue
		wanted := n.silent() && n.member() && mayBeOff && n.known.Hold == nil && n.BMC.Address != ""
		if answered := p.power.refresh(ctx, n.Node, wanted, maxAge, p.from.Power); answered != nil {
			answers = append(answers, answered)
		}
	}
	waiting, cancel := context.WithTimeout(ctx, powerWait)
	defer cancel()
	for _, answered := range answers {
		select {
		case <-answered:
		case <-waiting.Done():
		}
	}
}

// findOutages returns the clusters with a silent member that no job explains. Their rollout may wait for a node that has lost
// its power too.
func (p *Prober) findOutages() map[*cluster]bool {
	outages := map[*cluster]bool{}

	for _, n := range p.nodes {
		if n.silent() && n.member() && !n.working && n.known.Hold == nil {
			outages[n.cluster] = true
		}
	}

	return outages
}

func (n *node) isInRollout() bool {
	return lifecycle.State(n.record.State).Between(lifecycle.Cordoned, lifecycle.Upgraded)
}

// silent reports whether the node was probed, and nothing answered.
func (n *node) silent() bool {
	return n.talos != nil && n.vitals.Host != "" && n.vitals.State == talos.Unreachable
}

// refresh starts a reading if one is due, and returns a channel that is closed at its end. Otherwise it returns nil.
func (c *powerCache) refresh(ctx context.Context, n inventory.Node, wanted bool, maxAge time.Duration, ask func(context.Context, inventory.Node) (bmc.Identity, error)) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turns == nil {
		c.turns, c.readings, c.underWay, c.refused = make(chan struct{}, parallelBMCs), map[string]reading{}, map[string]bool{}, map[[2]string]error{}
	}
	id, account := n.ID(), [2]string{n.BMC.Address, n.BMC.Username}
	switch {
	case !wanted:
		delete(c.readings, id)
		return nil
	case c.refused[account] != nil:
		c.readings[id] = reading{err: c.refused[account]}
		return nil
	case c.underWay[id] || time.Since(c.readings[id].at) < maxAge:
		return nil
	}
	c.underWay[id] = true
	answered := make(chan struct{})
	c.asking.Go(func() {
		defer close(answered)
		c.turns <- struct{}{} // the others end with ctx
		defer func() { <-c.turns }()
		ctx, cancel := context.WithTimeout(ctx, powerTimeout)
		defer cancel()
		answer, err := ask(ctx, n)
		c.mu.Lock()
		defer c.mu.Unlock()
		if errors.Is(err, bmc.ErrUnauthorized) && !errors.Is(err, bmc.ErrNotTried) { // the pool tries it again after its pause
			c.refused[account] = err
		}
		c.readings[id] = c.readings[id].follow(answer, err)
		delete(c.underWay, id)
	})
	return answered
}

func (c *powerCache) of(id string) reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readings[id]
}

// RetryPasswords allows one more try of each password that a BMC has refused, because a person may have corrected it.
func (p *Prober) RetryPasswords() {
	p.power.mu.Lock()
	defer p.power.mu.Unlock()
	clear(p.power.refused)

	maps.DeleteFunc(p.power.readings, func(_ string, r reading) bool { return r.err != nil })
}

// Wait returns when no BMC is being asked any more. The context of the last sweep should have ended.
func (p *Prober) Wait() { p.power.asking.Wait() }
