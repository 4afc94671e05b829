package daemon

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// campaign leads the site whenever it can, until ctx ends.
func (d *Daemon) campaign(ctx context.Context) error {
	for {
		d.leadership.standBy("is on standby: another controller leads the site")
		standby := time.AfterFunc(standbyAfter, func() {
			_ = d.leadership.whileLeading(nil, func() error { // it may have got the lead just now
				d.queue.forgetRequested()
				return nil
			})
			d.leadership.settle()
		})
		var leadership *store.Leadership
		err := d.link()
		if err == nil {
			leadership, err = d.opts.Store.Lead(ctx, d.opts.Site)
		} else {
			d.leadership.settle()
		}
		standby.Stop()
		if err == nil {
			err = d.lead(ctx, leadership, d.work)
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the end of ctx is no failure
		}
		d.leadership.standBy(fmt.Sprintf("does not lead the site: %v", err))
		d.opts.Log.Error("this controller does not lead the site; retrying", "site", d.opts.Site, "error", err)
		if clock.Sleep(ctx, retryInterval) != nil {
			return nil //nolint:nilerr // the end of ctx is no failure
		}
	}
}

// standbyAfter is how long the daemon waits for the leadership before it counts as standing by.
const standbyAfter = 3 * time.Second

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
	defer d.events.savePace()
	group.Go(func() error { return d.events.learnPace(ctx) })
	group.Go(func() error { return d.backups.scheduleBackups(l) })
	group.Go(func() error { return d.watchLink(ctx) })
	group.Go(func() error { return d.prober.probeNodes(l) })
	group.Go(func() error { return d.logConditions(l) })
	group.Go(func() error { return d.leases.renewControllerLeases(l) })
	group.Go(func() error {
		if leadership == nil {
			return nil
		}
		select {
		case <-leadership.Lost():
			// This must be visible at once. The work may need some time to end, but it changes nothing
			// any more.
			d.leadership.standBy("has lost site leadership")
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
		defer l.jobs.Wait()                 // the machines of a run need the boot services until it has ended
		defer d.leadership.standBy("stops") // no run begins from here on
		return work(l)
	})
	if leadership != nil {
		d.opts.Log.Info("this controller leads the site", "site", d.opts.Site)
	}
	d.leadership.settle()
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
	settings := d.settings.get()
	g := d.inventory.newestGeneration()
	controller, err := d.host.Controller(d.host.Inventory(g), d.events.published)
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
	l := &leading{controller: controller, services: services, ctx: ctx, woken: make(chan struct{}, 1), resumed: make(chan struct{})}
	d.leadership.beginLeading(l)
	if newest := d.inventory.newestGeneration(); newest.ID != g.ID { // it came while the services were made
		d.follow(l, newest)
	}
	return l, nil
}

// work looks for runs to continue and nodes to install or upgrade. It looks at regular intervals, and
// when something may have changed.
func (d *Daemon) work(l *leading) error {
	d.reconciler.forgetComparisons()
	d.syncClusters(l)
	d.installer.resumeFirst(l)
	d.queue.loadRequested()
	d.settleHistory(l.ctx)
	close(l.resumed)
	for {
		if err := d.opts.Store.Alive(); err == nil {
			began := time.Now()
			d.syncClusters(l)
			d.suspender.watchSuspensions(l)
			d.installer.resumeRuns(l)
			d.installer.autoInstall(l)
			d.reconciler.reconcile(l)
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
