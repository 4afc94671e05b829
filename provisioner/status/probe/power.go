package probe

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	// powerIntervals is for how many intervals an answer of a BMC is used. Each question is a login in its audit log.
	powerIntervals = 4
	powerTimeout   = time.Minute
	parallelBMCs   = 64
	// examineWait is how much longer than powerWait a request waits for BMCs that have reported their power.
	examineWait = 10 * time.Second
	// longestLog is how far back the event log of a silent machine is read.
	longestLog = 24 * time.Hour
	// cycleTime is longer than a power cycle leaves a machine off. The BMC of a rollout's node is not asked sooner after a step.
	cycleTime = 15 * time.Second
	// rebootTime is how long the node of a rollout may be silent before a single reading counts.
	rebootTime = 3 * time.Minute
)

// reading is what a BMC has said about the machine of a silent node.
type reading struct {
	state bmc.PowerState
	facts identity.Facts
	err   error
	at    time.Time
	// isRejected means that the BMC has rejected the login, now or before.
	isRejected bool
	// cameOn is the time of the first reading that was On after one that was Off.
	cameOn time.Time
	// wentOff is the time of the first of the readings that were Off in a row, up to this one.
	wentOff time.Time
	// report follows the other fields, and isExamining is true until then.
	report      bmcreport.Reading
	isExamining bool
}

func (r reading) isStarting() bool {
	return r.state == bmc.On && time.Since(r.cameOn) < diagnosis.BootTime
}

// staysOff reports whether the machine has been off for longer than in a power cycle.
func (r reading) staysOff() bool { return r.state == bmc.Off && r.at.Sub(r.wentOff) >= cycleTime }

// isFresh is false for a BMC that was unreachable, because another try costs it no login, and it may just have been mended.
// A rejected login is only repeated with another password.
func (r reading) isFresh(maxAge time.Duration) bool {
	return time.Since(r.at) < maxAge && !errors.Is(r.err, bmc.ErrUnreachable) && !r.isRejected
}

// follow returns the next reading.
func (r reading) follow(answer bmc.Identity, err error) reading {
	next := reading{state: answer.PowerState, facts: answer.Facts, err: err, at: time.Now(), cameOn: r.cameOn}
	if r.state == bmc.Off && next.state != bmc.Off {
		next.cameOn = next.at
	}

	if next.state == bmc.Off {
		next.wentOff = cmp.Or(r.wentOff, next.at)
	}

	next.isExamining = err == nil
	if next.isExamining && next.state == r.state {
		next.report = r.report
	}

	return next
}

// BMC is a login at the BMC of a node. *bmc.Client implements it.
type BMC interface {
	Identify(ctx context.Context) (bmc.Identity, error)
	PowerState(ctx context.Context) (bmc.PowerState, error)
	Examine(ctx context.Context, q bmcreport.Query) (bmcreport.Reading, error)
	Close(ctx context.Context) error
}

type dialBMC = func(context.Context, inventory.Node) (BMC, error)

// bmcCache has the readings of the BMCs. A slow one does not delay a sweep: its answer is for the next one.
type bmcCache struct {
	asking sync.WaitGroup

	mu                sync.Mutex
	turns, checkTurns chan struct{}
	// readings are of the silent nodes, and hardware of those that run. Both are by the node's ID.
	readings map[string]reading
	hardware map[string]hardwareCheck
	underWay map[string]bool
}

func newBMCCache() *bmcCache {
	return &bmcCache{
		turns: make(chan struct{}, parallelBMCs), checkTurns: make(chan struct{}, parallelChecks),
		readings: map[string]reading{}, hardware: map[string]hardwareCheck{}, underWay: map[string]bool{},
	}
}

// askBMCs reads the machines of the silent members, unless their reading is younger than maxAge. A hold keeps us off the BMC.
func (p *Prober) askBMCs(ctx context.Context, maxAge time.Duration) {
	onRequest := maxAge == 0
	p.recallRejections(ctx, onRequest)

	answers := p.checkHardware(ctx, onRequest)
	outages := p.findOutages()

	var asked []*node

	for _, n := range p.nodes {
		isOverdue := n.interrupted || outages[n.cluster] || n.isLateFromReboot()
		n.mayCycle = n.InJob && n.isInRollout() && !isOverdue

		isPastCycle := time.Since(n.Record.Since) > cycleTime
		mayBeOff := !n.InJob || (n.isInRollout() && (isOverdue || isPastCycle)) || (n.interrupted && n.isPastConfig())
		wanted := n.silent() && n.member() && mayBeOff && n.Known.Hold == nil && n.BMC.Address != ""
		if answered := p.bmcs.refresh(ctx, n, wanted, maxAge, p.from.BMC); answered != nil {
			answers = append(answers, answered)
			asked = append(asked, n)
		}
	}

	awaitAll(ctx, answers, powerWait)

	// An operator rather waits a little longer than gets half an answer from a BMC that works.
	isExamining := func(n *node) bool { return p.bmcs.of(n.ID()).isExamining }
	if onRequest && slices.ContainsFunc(asked, isExamining) {
		awaitAll(ctx, answers, examineWait)
	}
}

func awaitAll(ctx context.Context, answers []<-chan struct{}, limit time.Duration) {
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for _, answered := range answers {
		select {
		case <-answered:
		case <-waiting.Done():
		}
	}
}

// askWhyDown reads the log from when the node was last seen. A command has never seen it.
func (n *node) askWhyDown() bmcreport.Query {
	since := time.Now().Add(-longestLog)
	if n.Host != "" && n.answered.After(since) {
		since = n.answered
	}

	return bmcreport.AskWhyDown(since)
}

// findOutages returns the clusters with a silent member that no job explains. Their rollout may wait for a node that has lost
// its power too.
func (p *Prober) findOutages() map[*cluster]bool {
	outages := map[*cluster]bool{}

	for _, n := range p.nodes {
		if n.silent() && n.member() && !n.InJob && n.Known.Hold == nil {
			outages[n.cluster] = true
		}
	}

	return outages
}

func (n *node) isInRollout() bool {
	return lifecycle.State(n.Record.State).Between(lifecycle.Cordoned, lifecycle.Upgraded)
}

// isLateFromReboot also goes by the node's record, because a command only sees the silence when it is asked.
func (n *node) isLateFromReboot() bool {
	isRebooting := lifecycle.State(n.Record.State) == lifecycle.Rebooting

	return time.Since(n.silentSince) > rebootTime || isRebooting && time.Since(n.Record.Since) > rebootTime
}

// isPastConfig reports whether an installation has sent the node its config, after which it never switches the power.
func (n *node) isPastConfig() bool {
	return lifecycle.State(n.Record.State).Between(lifecycle.Configured, lifecycle.Ready)
}

// silent reports whether the node was probed, and nothing answered.
func (n *node) silent() bool {
	return n.Talos != nil && n.Running.Host != "" && n.Running.State == talos.Unreachable
}

// refresh starts a reading if one is due, and returns a channel that is closed at its end. Otherwise it returns nil.
func (c *bmcCache) refresh(ctx context.Context, n *node, wanted bool, maxAge time.Duration, dial dialBMC) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()

	id := n.ID()
	if last := c.readings[id]; n.mayCycle && last.state == bmc.Off && !last.staysOff() {
		maxAge = min(maxAge, cycleTime)
	}

	switch {
	case !wanted:
		delete(c.readings, id)
		return nil
	case n.isRejected:
		c.readings[id] = reading{isRejected: true}
		return nil
	case c.readings[id].isFresh(maxAge):
		return nil
	}

	listed, q := n.Node, n.askWhyDown() // the work may outlast the sweep

	return c.start(ctx, id, c.turns, func(ctx context.Context) { c.readSilent(ctx, listed, q, dial) })
}

// start returns nil if the work with that key is under way already. The caller holds the lock.
func (c *bmcCache) start(ctx context.Context, key string, turns chan struct{}, work func(context.Context)) <-chan struct{} {
	if c.underWay[key] {
		return nil
	}

	c.underWay[key] = true
	answered := make(chan struct{})

	c.asking.Go(func() {
		defer close(answered)

		turns <- struct{}{} // the others end with ctx
		defer func() { <-turns }()

		ctx, cancel := context.WithTimeout(ctx, powerTimeout)
		defer cancel()

		work(ctx)

		c.mu.Lock()
		defer c.mu.Unlock()

		delete(c.underWay, key)
	})

	return answered
}

// readSilent stores the power state before it examines the machine, which takes a slow BMC much longer.
func (c *bmcCache) readSilent(ctx context.Context, n inventory.Node, q bmcreport.Query, dial dialBMC) {
	var machine bmc.Identity

	client, err := dial(ctx, n)
	isRejected := errors.Is(err, bmc.ErrUnauthorized)

	if err == nil {
		defer func() { _ = client.Close(ctx) }() // a failed logout does not change the answer

		machine, err = identify(ctx, client)
	}

	c.mu.Lock()
	next := c.readings[n.ID()].follow(machine, err)
	next.isRejected = isRejected
	c.readings[n.ID()] = next
	c.mu.Unlock()

	if err != nil {
		return
	}

	report, _ := client.Examine(ctx, q) // what it could not read is unknown

	c.mu.Lock()
	defer c.mu.Unlock()

	if r, isWanted := c.readings[n.ID()]; isWanted {
		r.report = report
		r.isExamining = false
		c.readings[n.ID()] = r
	}
}

// identify falls back to the power state, which a BMC may report although it cannot list its serials.
func identify(ctx context.Context, client BMC) (bmc.Identity, error) {
	machine, err := client.Identify(ctx)
	if err == nil || errors.Is(err, bmc.ErrUnreachable) || errors.Is(err, bmc.ErrUnauthorized) {
		return machine, err
	}

	state, err := client.PowerState(ctx)

	return bmc.Identity{PowerState: state}, err
}

func (c *bmcCache) of(id string) reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readings[id]
}

// RetryPasswords allows one more try of each password that a BMC has refused, because a person may have corrected it.
func (p *Prober) RetryPasswords() {
	if p.from.Rejections == nil {
		return
	}

	p.from.Rejections.AllowRetry()

	p.bmcs.mu.Lock()
	defer p.bmcs.mu.Unlock()

	maps.DeleteFunc(p.bmcs.readings, func(_ string, r reading) bool { return r.err != nil })
}

// Wait returns when no BMC is being asked any more. The context of the last sweep should have ended.
func (p *Prober) Wait() {
	if p.bmcs != nil {
		p.bmcs.asking.Wait()
	}
}
