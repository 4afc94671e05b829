package probe

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// powerIntervals is for how many intervals an answer of a BMC is used. Each question is a login in its audit log.
	powerIntervals = 4
	powerTimeout   = time.Minute
	parallelBMCs   = 64
)

// reading is what a BMC has said about the power.
type reading struct {
	state bmc.PowerState
	err   error
	at    time.Time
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
	for _, n := range p.nodes {
		wanted := n.silent() && n.member() && !n.working && n.known.Hold == nil && n.BMC.Address != ""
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

// silent reports whether the node was probed, and nothing answered.
func (n *node) silent() bool {
	return n.talos != nil && n.vitals.Host != "" && n.vitals.State == talos.Unreachable
}

// refresh starts a reading if one is due, and returns a channel that is closed at its end. Otherwise it returns nil.
func (c *powerCache) refresh(ctx context.Context, n inventory.Node, wanted bool, maxAge time.Duration, ask func(context.Context, inventory.Node) (bmc.PowerState, error)) <-chan struct{} {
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
		state, err := ask(ctx, n)
		c.mu.Lock()
		defer c.mu.Unlock()
		if errors.Is(err, bmc.ErrUnauthorized) {
			c.refused[account] = err
		}
		c.readings[id] = reading{state, err, time.Now()}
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
}

// Wait returns when no BMC is being asked any more. The context of the last sweep should have ended.
func (p *Prober) Wait() { p.power.asking.Wait() }
