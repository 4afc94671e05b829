package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
)

// errKilled is the error of every call of a killed controller.
var errKilled = errors.New("the process is dead")

// board is a session of one controller with the BMC of one machine.
type board struct {
	w     *world
	m     *machine
	node  inventory.Node // the node for which the session was opened
	epoch int
}

// dialer returns the Dialer for the controller of this epoch.
func (w *world) dialer(epoch int) Dialer {
	return func(ctx context.Context, n inventory.Node) (BMC, error) {
		m := w.behind(placeOf(n))
		if m == nil {
			return nil, bmc.ErrUnreachable
		}
		b := &board{w, m, n, epoch}
		if err := b.ask(ctx, "log in", nil); err != nil {
			return nil, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		m.sessions[epoch]++
		return b, nil
	}
}

// faults are the errors with which a BMC request sometimes fails.
var faults = []error{
	bmc.ErrUnreachable, bmc.ErrUnauthorized, bmc.ErrSessionLimit, bmc.ErrPowerTimeout,
	errors.New("HTTP 503, try again later"), context.DeadlineExceeded,
}

// ask handles one request. The BMC accepts it, works and answers. If the controller was killed
// meanwhile, the request has its effect in half of the cases.
func (b *board) ask(ctx context.Context, what string, effect func() error) error {
	w, m := b.w, b.m
	if err := b.takeTurn(ctx, what); err != nil {
		return err
	}
	w.mu.Lock()
	latency := time.Duration(m.rng.IntN(300)) * time.Millisecond
	var fault error
	if !w.calm && w.chance(m, m.faults) {
		fault = faults[m.rng.IntN(len(faults))]
	}
	late := w.chance(m, 0.5)
	hook := w.hook
	w.mu.Unlock()
	if hook != nil {
		hook(what, m)
	}
	waited := clock.Sleep(ctx, latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.busy == b.epoch+1 {
		m.busy = 0
	}
	dead := b.epoch != w.epoch
	if fault != nil && !m.on && (what == "log in" || what == "identify") {
		m.spoiled = true // an earlier controller left it off, and its BMC cannot be reached to power it on
	}
	switch {
	case dead && (!late || fault != nil):
		return errKilled
	case fault != nil && late:
		return fault // it had no effect
	case waited != nil:
		return waited
	}
	if effect != nil {
		if err := effect(); err != nil {
			return err
		}
	}
	if dead {
		return errKilled
	}
	if fault != nil {
		m.spoiled = true // it had its effect, but the answer is an error
	}
	return fault
}

// takeTurn waits while the BMC works for another node, and then occupies it. If a machine has two names, the daemon must
// ask its BMC in turns. Two requests for the same node are a mistake, unless nodes look at each other,
// as they do before a wipe and in a cluster.
func (b *board) takeTurn(ctx context.Context, what string) error {
	for {
		if taken, err := b.tryTurn(orderOf(ctx), what); taken || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// tryTurn looks and occupies under one lock. Otherwise two nodes could both find the BMC free.
func (b *board) tryTurn(o *order, what string) (taken bool, err error) {
	w, m := b.w, b.m
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case b.epoch != w.epoch:
		return false, errKilled
	case m.busy != b.epoch+1:
	case m.asker == b.node.ID() && (o == nil || o.kind == aRun && len(o.reinstalls) == 0 && len(w.clusters) == 0):
		w.breach("I10: the BMC of %s was asked to %s while it works on another request", m.name, what)
	default:
		return false, nil
	}
	m.busy, m.asker = b.epoch+1, b.node.ID()
	return true, nil
}

func (b *board) Identify(ctx context.Context) (id bmc.Identity, err error) {
	err = b.ask(ctx, "identify", func() error {
		id = bmc.Identity{Vendor: "V", Model: "M", Facts: b.m.reports, PowerState: bmc.Off}
		if b.m.on {
			id.PowerState = bmc.On
		}
		return nil
	})
	if err == nil {
		b.w.mu.Lock()
		defer b.w.mu.Unlock()
		b.m.identified = time.Now()
	}
	return id, err
}

func (b *board) Arm(ctx context.Context, _ bmc.BootRequest) (now bmc.BootOverride, err error) {
	err = b.ask(ctx, "arm", func() error {
		if b.m.refuses != nil {
			return b.m.refuses
		}
		if b.m.mustBeOff && b.m.on && b.m.talos == nothing {
			return bmc.ErrMustBeOff
		}
		now = bmc.BootOverride{Target: "Pxe", Enabled: "Once", Mode: "UEFI"}
		b.m.override, b.m.armed = now, true
		b.w.note(entry{what: didArm, m: b.m, run: b.run()})
		return nil
	})
	if err != nil {
		b.w.mu.Lock()
		defer b.w.mu.Unlock()
		if b.epoch == b.w.epoch {
			b.m.armed = false // nobody was told that it is
			b.w.note(entry{what: didFailArm, m: b.m, run: b.run()})
		}
	}
	return now, err
}

// run returns the run of the request. In fake time, runs of two clusters can have the same ID. The
// caller has the lock.
func (b *board) run() string {
	return b.node.Cluster + " " + b.w.runs[b.node.Cluster]
}

func (b *board) Disarm(ctx context.Context) error {
	return b.ask(ctx, "disarm", func() error {
		b.m.override = bmc.BootOverride{}
		return nil
	})
}

func (b *board) BootOverride(ctx context.Context) (now bmc.BootOverride, err error) {
	err = b.ask(ctx, "read the override", func() error {
		now = b.m.override
		return nil
	})
	return now, err
}

// PowerOff powers the machine off after some time.
func (b *board) PowerOff(ctx context.Context) error {
	w, m := b.w, b.m
	err := b.ask(ctx, "power off", func() error {
		e := entry{what: didOff, m: m, run: b.run(), changed: m.on}
		if m.on && m.talos == inMaintenance && m.ready && w.itself(m) {
			e.up = time.Since(m.upSince)
		}
		w.note(e)
		m.armed = false
		m.launched = false
		w.stop(m, orderOf(ctx), b.node, func() {
			if m.on {
				m.offBy = b.epoch + 1
				w.powerDown(m)
			}
		})
		return nil
	})
	if err != nil {
		return err
	}
	return b.settle(ctx)
}

// PowerOffGracefully and PowerCycle are the orders that a run does not need.
func (b *board) PowerOffGracefully(ctx context.Context, _ time.Duration) error {
	return b.PowerOff(ctx)
}

func (b *board) PowerCycle(ctx context.Context) error {
	w, m := b.w, b.m
	return b.ask(ctx, "power cycle", func() error {
		w.count("a rescue by the BMC")
		w.note(entry{what: didOff, m: m, run: b.run(), changed: m.on})
		w.stop(m, orderOf(ctx), b.node, func() { w.powerDown(m) })
		w.powerUp(m)
		return nil
	})
}

// Restart is for a node with bmc.neverOff.
func (b *board) Restart(ctx context.Context) error {
	w, m := b.w, b.m
	return b.ask(ctx, "restart", func() error {
		w.note(entry{what: didOff, m: m, run: b.run(), changed: m.on})
		w.stop(m, orderOf(ctx), b.node, func() { w.powerDown(m) })
		m.launched = m.armed
		w.powerUp(m)
		return nil
	})
}

// settle waits until the machine reaches its power state.
func (b *board) settle(ctx context.Context) error {
	b.w.mu.Lock()
	lag := time.Duration(b.m.rng.Int64N(int64(b.m.lag) + 1))
	b.w.mu.Unlock()
	if err := clock.Sleep(ctx, lag); err != nil {
		return err
	}
	return b.ask(ctx, "read the power state", nil)
}

// PowerOn powers the machine on. It has no effect if the machine is on.
func (b *board) PowerOn(ctx context.Context) error {
	w, m := b.w, b.m
	err := b.ask(ctx, "power on", func() error {
		w.note(entry{what: didOn, m: m, run: b.run(), changed: !m.on, armed: m.armed})
		if !m.on {
			m.launched = m.armed
			w.powerUp(m)
		}
		return nil
	})
	if err != nil {
		w.mu.Lock()
		m.spoiled = true // powering it on is what failed
		w.mu.Unlock()
		return err
	}
	if err = b.settle(ctx); err != nil {
		w.mu.Lock()
		m.spoiled = true
		w.mu.Unlock()
	}
	return err
}

func (b *board) Close(context.Context) error {
	b.w.mu.Lock()
	defer b.w.mu.Unlock()
	b.m.sessions[b.epoch]--
	return nil
}

// cutNode splits the id of a node.
func cutNode(id string) (cluster, name string, err error) {
	for i := range id {
		if id[i] == '/' {
			return id[:i], id[i+1:], nil
		}
	}
	return "", "", fmt.Errorf("%q is no node", id)
}
