package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// leading is one period in which the daemon leads its site. Only then does it serve machines and work on
// them.
type leading struct {
	controller *install.Controller
	services   Services
	ctx        context.Context // ends with the leadership
	jobs       sync.WaitGroup
	woken      chan struct{} // has room for one signal to look for work
	resumed    chan struct{} // closed when the interrupted runs have their nodes again
	// installsSeen identifies what autoInstall has completely handled.
	installsSeen string
	synced       string // the generation whose renames the cluster records have
	backups      backupSchedules
	compared     map[string]*comparison // by cluster
	suspensions  []store.Suspension     // as watchSuspensions has last seen them
	swept        atomic.Pointer[sweep]  // nil before the first one
	renewing     sync.Mutex             // keeps an older generation from replacing a newer one in the controller
}

func (l *leading) wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
}

// errLost means that another controller may lead the site now.
var errLost = errors.New("site leadership was lost")

// refuseLost is the answer to a request that came while the leadership was lost.
func refuseLost() error { return web.Unavailable(errLost, "retry in a few seconds") }

// leader returns the current leadership, or an error that says why there is none.
func (d *Daemon) leader() (*leading, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		return nil, web.Unavailable(errors.New("this controller is not managing nodes now: it "+d.standby), "use the controller that leads the site, or wait until this one does")
	}
	return d.leading, nil
}

// campaign leads the site whenever it can, until ctx ends.
func (d *Daemon) campaign(ctx context.Context) error {
	for {
		d.standBy("is on standby: another controller leads the site")
		standby := time.AfterFunc(standbyAfter, func() {
			d.forgetRequested()
			d.settle()
		})
		var leadership *store.Leadership
		err := d.link()
		if err == nil {
			leadership, err = d.opts.Store.Lead(ctx, d.opts.Site)
		} else {
			d.settle()
		}
		standby.Stop()
		if err == nil {
			err = d.lead(ctx, leadership, d.work)
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the end of ctx is no failure
		}
		d.standBy(fmt.Sprintf("does not lead the site: %v", err))
		d.opts.Log.Error("this controller does not lead the site; retrying", "site", d.opts.Site, "error", err)
		if clock.Sleep(ctx, retryInterval) != nil {
			return nil //nolint:nilerr // the end of ctx is no failure
		}
	}
}

// standBy ends the leadership. why completes a sentence that begins with the name of the controller.
func (d *Daemon) standBy(why string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leading, d.standby = nil, why
}

// standbyAfter is how long the daemon waits for the leadership before it counts as standing by.
const standbyAfter = 3 * time.Second

func (d *Daemon) settle() { d.settling.Do(func() { close(d.settled) }) }

// lead serves the site until work returns, ctx ends, the leadership is lost, or a boot service fails. A
// nil leadership cannot be lost.
func (d *Daemon) lead(ctx context.Context, leadership *store.Leadership, work func(*leading) error) (err error) {
	defer d.resign(ctx, leadership)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	l, err := d.setUp(ctx)
	if err != nil {
		return err
	}
	defer l.services.Close()
	defer d.savePace()
	group.Go(func() error { return d.learnPace(ctx) })
	group.Go(func() error { return d.scheduleBackups(l) })
	group.Go(func() error { return d.watchLink(ctx) })
	group.Go(func() error { return d.probeNodes(l) })
	group.Go(func() error { return d.logConditions(l) })
	group.Go(func() error { return d.renewControllerLeases(l) })
	group.Go(func() error {
		if leadership == nil {
			return nil
		}
		select {
		case <-leadership.Lost():
			// This must be visible at once. The work may need some time to end, but it changes nothing
			// any more.
			d.standBy("has lost site leadership")
			return errLost
		case <-ctx.Done():
			return nil
		}
	})
	group.Go(func() error {
		// A machine that boots for an interrupted run must not be sent to its disk. The ports are
		// already bound, so its requests wait until the run has its nodes again.
		select {
		case <-l.resumed:
		case <-ctx.Done():
		}
		return l.services.Run(ctx)
	})
	group.Go(func() error {
		defer stop()
		defer l.jobs.Wait()      // the machines of a run need the boot services until it has ended
		defer d.standBy("stops") // no run begins from here on
		return work(l)
	})
	if leadership != nil {
		d.opts.Log.Info("this controller leads the site", "site", d.opts.Site)
	}
	d.settle()
	return group.Wait()
}

// link returns an error while the controller cannot reach the machines.
func (d *Daemon) link() error {
	if d.opts.Link == nil {
		return nil
	}
	return d.opts.Link()
}

// watchLink ends the leadership when the link is missing at two looks in a row. A shorter loss is not
// worth a takeover.
func (d *Daemon) watchLink(ctx context.Context) error {
	var before error
	for d.opts.Link != nil && !d.own && clock.Sleep(ctx, retryInterval) == nil {
		err := d.link()
		if err != nil && before != nil {
			return err
		}
		before = err
	}
	return nil
}

// resign lets another controller lead the site at once.
func (d *Daemon) resign(ctx context.Context, leadership *store.Leadership) {
	if leadership == nil {
		return
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), retryInterval)
	defer cancel()
	if err := leadership.Resign(bounded); err != nil {
		d.opts.Log.Warn("this controller could not release its leadership; another one takes over when it expires", "error", err)
	}
}

// setUp makes the controller and the boot services for the current inventory, and listens.
func (d *Daemon) setUp(ctx context.Context) (*leading, error) {
	settings, g := d.current()
	controller, err := d.host.Controller(d.host.Inventory(g), d.published)
	if err != nil {
		return nil, err
	}
	services, err := d.host.Services(controller, g)
	if err != nil {
		return nil, err
	}
	if err := services.Listen(ctx); err != nil {
		return nil, err
	}
	controller.SetLimits(settings.Power, settings.Budgets)
	l := &leading{controller: controller, services: services, ctx: ctx, woken: make(chan struct{}, 1), resumed: make(chan struct{}), compared: map[string]*comparison{}}
	d.mu.Lock()
	d.leading, d.standby = l, ""
	newest := d.generation
	d.mu.Unlock()
	if newest.ID != g.ID { // it came while the services were made
		d.follow(l, newest)
	}
	return l, nil
}

// work looks for runs to continue and nodes to install or upgrade. It looks at regular intervals, and
// when something may have changed.
func (d *Daemon) work(l *leading) error {
	d.syncClusters(l)
	d.resumeFirst(l)
	d.loadRequested()
	d.settleHistory(l.ctx)
	close(l.resumed)
	for {
		if err := d.opts.Store.Alive(); err == nil {
			began := time.Now()
			d.syncClusters(l)
			d.watchSuspensions(l)
			d.resumeRuns(l)
			d.autoInstall(l)
			d.reconcile(l)
			d.opts.Log.Debug("looked for work", "began", began)
		}
		select {
		case <-l.ctx.Done():
			return nil
		case <-l.woken:
		case <-time.After(retryInterval):
		}
	}
}
