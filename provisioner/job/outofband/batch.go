// Package outofband does what a person asks of BMCs directly, such as switching machines off. It needs
// neither a daemon nor a state, because both may be broken when somebody needs it. It decides which machines
// must not be changed, and which a person must confirm.
package outofband

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// Options say how a job reaches BMCs and the person.
type Options struct {
	// Inventory has the nodes that a machine must be distinguished from. It is empty with --address.
	Inventory []inventory.Node
	// Configs is where the inventory's talosconfigs and machine configs are. They tell what a machine runs.
	Configs machineconfig.Source
	// Known reads the machines of the state, for their holds.
	Known func(context.Context) (*machines.Known, error)
	// Confirm asks the person about machines, and returns an error unless the person agrees. It is nil if
	// nobody is asked. Then machines on hold are refused.
	Confirm func(context.Context, []*Machine) error
	// Meanwhile calls work, and may show the result of Waiting until it returns.
	Meanwhile func(work func())
	Power     power.Limits

	BMCs     *bmc.Pool
	Password func(context.Context, inventory.BMC) (string, error)
	Outlets  *outlet.Set // may be nil
	Trace    io.Writer   // may be nil
	Log      *slog.Logger
}

// parallel is the number of BMCs that a job works with at the same time. Each BMC gets one request at a
// time (I10).
const parallel = 64

// Batch is a job with its machines.
type Batch struct {
	Job      Job
	Machines []*Machine

	opts    Options
	waiting sync.Map // the keys are the machines whose BMC has not answered yet
	results sync.Map // a copy of the Result of each machine whose last step has succeeded
	fleet   *observation.Fleet

	mu        sync.Mutex
	observer  *observation.Observer
	holdsRead time.Time
	stateErr  error
}

// New makes a batch. It contacts no BMC.
func New(job Job, targets []Target) *Batch {
	if job.read == nil {
		job.read = readIdentity
	}
	b := &Batch{Job: job}
	for _, t := range targets {
		b.Machines = append(b.Machines, &Machine{Target: t, Result: Result{
			Cluster: t.Node.Cluster, Node: t.Node.Name, Address: t.BMC.Address, Outlet: t.Node.Power.Key(), Action: job.Action,
		}})
	}
	return b
}

// Run reads from all BMCs. For a job with changes, it then checks their identity and holds, asks the person,
// and makes the changes. The results are in the machines. The only error is that of Confirm.
func (b *Batch) Run(ctx context.Context, o Options) error {
	b.opts, b.fleet = o, observation.NewFleet(o.Inventory)
	b.each(ctx, func(ctx context.Context, m *Machine) error {
		if m.Result.Outlet != "" {
			return b.openOutlet(ctx, m)
		}
		if b.Job.change != nil {
			return b.open(ctx, m)
		}
		defer b.logOut(ctx, m)
		if err := b.logIn(ctx, m); err != nil {
			return err
		}
		return b.Job.read(ctx, m)
	})
	if b.Job.change != nil {
		if err := b.change(ctx); err != nil {
			return err
		}
	}
	if ctx.Err() == nil {
		for _, m := range b.remaining() {
			m.Result.Outcome = Done
		}
	}
	return nil
}

// change makes the changes of the job, after all checks and the question (I12).
func (b *Batch) change(ctx context.Context) error {
	defer func() {
		for _, m := range b.Machines {
			b.logOut(ctx, m)
		}
	}()
	if err := b.admit(ctx); err != nil {
		return err
	}
	window := power.NewWindow(b.opts.Power)
	b.each(ctx, func(ctx context.Context, m *Machine) error {
		defer b.logOut(ctx, m)
		if b.Job.powersOn != nil && b.Job.powersOn(m) {
			if err := window.Wait(ctx); err != nil {
				return err
			}
		}
		if allowed, err := b.recheck(ctx, m); !allowed {
			return err
		}
		if m.outlet != nil {
			return b.switchOutlet(ctx, m)
		}
		return b.Job.change(ctx, m)
	})
	return nil
}

// remaining returns the machines that have not failed and were not refused.
func (b *Batch) remaining() []*Machine {
	return slices.DeleteFunc(slices.Clone(b.Machines), func(m *Machine) bool { return m.Result.Outcome != "" })
}

// each does a step with the remaining machines, in parallel.
func (b *Batch) each(ctx context.Context, do step) {
	b.opts.Meanwhile(func() {
		var group errgroup.Group
		group.SetLimit(parallel)
		for _, m := range b.remaining() {
			b.waiting.Store(m, true)
			group.Go(func() error {
				defer b.waiting.Delete(m)
				err := ctx.Err()
				if err == nil {
					err = do(ctx, m)
				}
				if err != nil {
					m.Result.Outcome, m.Result.Error = Failed, m.errorText(err)
				} else {
					b.results.Store(m, m.Result)
				}
				return nil
			})
		}
		_ = group.Wait() // the errors are in the results
	})
}

// Waiting returns the names of the machines whose BMC has not answered yet. It may be called during Run.
func (b *Batch) Waiting() (names []string) {
	for _, m := range b.Machines {
		if _, waits := b.waiting.Load(m); waits {
			names = append(names, m.Name())
		}
	}
	return names
}

// PeekResult returns the result of a machine that has answered. It may be called during the Run of a job that changes nothing.
func (b *Batch) PeekResult(m *Machine) (_ Result, found bool) {
	stored, _ := b.results.Load(m)

	result, found := stored.(Result)
	result.Outcome = cmp.Or(result.Outcome, Done)

	return result, found
}

// open starts the session through which a machine is changed.
func (b *Batch) open(ctx context.Context, m *Machine) (err error) {
	dial := func(ctx context.Context, _ inventory.Node) (power.Client, error) {
		err := b.logIn(ctx, m)
		return m.client, err
	}
	if m.session, err = (power.BMCs{Fleet: b.fleet, Dial: dial}).Open(ctx, m.node()); err != nil {
		m.client = nil // Open has logged out
		return err
	}
	m.setIdentity(m.session.Identity)
	if b.Job.cuts {
		m.noteUpdate(ctx, b.opts.Confirm != nil)
	}
	return nil
}

// logIn starts a session with the BMC.
func (b *Batch) logIn(ctx context.Context, m *Machine) error {
	if m.BMC.Address == "" {
		return errors.New("no BMC is configured: set the node's bmc.address in the inventory")
	}
	password, err := b.opts.Password(ctx, m.BMC)
	if err != nil {
		return err
	}
	node := m.Node
	node.BMC = m.BMC
	config := power.ConfigOf(node)
	config.Password, config.Expected, config.Log, config.Trace = password, m.Node.Facts(), b.opts.Log, b.opts.Trace
	client, err := b.opts.BMCs.Dial(ctx, config)
	if err == nil {
		m.client = client
	}
	return err
}

// logOut ends the session, even if ctx has ended, because BMCs allow only a few sessions.
func (b *Batch) logOut(ctx context.Context, m *Machine) {
	if m.client == nil {
		return
	}
	if err := m.client.Close(ctx); err != nil {
		b.opts.Log.Warn("could not close the BMC session", "bmc", m.BMC.Address, "error", m.errorText(err))
	}
	m.client = nil
}
