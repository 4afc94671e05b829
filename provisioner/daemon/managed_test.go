package daemon

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// leaseAPI is the Kubernetes API of the cluster demo.
type leaseAPI struct {
	silent   atomic.Bool
	connects atomic.Int64
	mu       sync.Mutex
	leases   map[[2]string]kubernetes.ControllerLease
}

func newLeaseAPI() *leaseAPI { return &leaseAPI{leases: map[[2]string]kubernetes.ControllerLease{}} }

func (a *leaseAPI) ControllerLeases(ctx context.Context) ([]kubernetes.ControllerLease, error) {
	if a.silent.Load() {
		return nil, untilStopped(ctx)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.leases)), nil
}

func (a *leaseAPI) RenewControllerLease(ctx context.Context, l kubernetes.ControllerLease) error {
	if a.silent.Load() {
		return untilStopped(ctx)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.leases[[2]string{l.State, l.Site}] = l
	return nil
}

type leasingHost struct {
	*upgrading
	api *leaseAPI
}

func (h leasingHost) ControllerLeases(context.Context, string, source.Generation) (controllers.API, error) {
	h.api.connects.Add(1)
	return h.api, nil
}

// logCounter counts the messages about controller Leases that are logged at the level info or above.
type logCounter struct{ failures, rivals atomic.Int64 }

func (c *logCounter) Write(line []byte) (int, error) {
	c.failures.Add(int64(strings.Count(string(line), "controller Lease")))
	c.rivals.Add(int64(strings.Count(string(line), "another state")))
	return len(line), nil
}

// twoSites has node-1 in paris and node-2 in berlin.
func twoSites() source.Generation {
	g := versions("g1", good, good)
	for i, site := range []string{"paris", "berlin"} {
		g.Tree.Nodes[i].Labels = map[string]string{install.SiteLabel: site}
	}
	return g
}

func (a *leaseAPI) options(t *testing.T, state *store.Store) Options {
	t.Helper()
	h, _ := newUpgrading(t, state, done)
	return Options{Store: state, Host: leasingHost{h, a}}
}

func (a *leaseAPI) serve(t *testing.T, state *store.Store, site string) (log *logCounter, stop func()) {
	t.Helper()
	o, log := a.options(t, state), &logCounter{}
	o.Site, o.Log = site, slog.New(slog.NewTextHandler(log, nil))
	o.Contact = func() kubernetes.Contact { return kubernetes.Contact{Host: "host-" + site} }
	d, err := New(o)
	must(t, err)
	stop = start(t, d, twoSites())
	synctest.Wait()
	return log, stop
}

// managingHost runs a command, and returns the host that its refusal names, or "".
func managingHost(t *testing.T, o Options, duty Duty, command func(context.Context, *Own) error) string {
	t.Helper()
	own, err := NewOwn(o, "ada")
	must(t, err)
	own.Apply(twoSites())
	err = own.Attend(t.Context(), duty, func(ctx context.Context) error { return command(ctx, own) })
	if managed, is := errors.AsType[*ManagedError](err); is {
		return managed.Lease.Host
	}
	must(t, err)
	return ""
}

// submitting skips the preview.
func submitting(ctx context.Context, o *Own) error {
	_, err := o.runner.submit(ctx, "confirmed", func(context.Context, *leading) (*job, error) { return &job{op: defragOp{}}, nil })
	return err
}

func planningUpgrade(nodes string) func(context.Context, *Own) error {
	return func(ctx context.Context, o *Own) error {
		_, err := o.PlanUpgrade(ctx, api.UpgradeRequest{Cluster: "demo", To: bad, Nodes: nodes})
		return err
	}
}

func TestOnlyAChangeFromAnotherStateIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kube := newLeaseAPI()
		kube.serve(t, openState(t), "berlin")
		installsNothing := func(ctx context.Context, o *Own) error {
			_, err := o.Plan(ctx, api.RunRequest{Cluster: "demo"})
			return err
		}
		for name, c := range map[string]struct {
			duty    Duty
			ignore  bool
			command func(context.Context, *Own) error
			want    string
		}{
			"any kind of job":                  {Works, false, submitting, "host-berlin"},
			"the plan before the confirmation": {Works, false, planningUpgrade(""), "host-berlin"},
			"a node of another site":           {Works, false, planningUpgrade("node-1"), ""},
			"a dry run":                        {Plans, false, planningUpgrade(""), ""},
			"an installation without work":     {Boots, false, installsNothing, ""},
			"an emergency":                     {Works, true, submitting, ""},
		} {
			o := kube.options(t, openState(t))
			o.IgnoreController = c.ignore
			if got := managingHost(t, o, c.duty, c.command); got != c.want {
				t.Errorf("%s: refused for %q, want %q", name, got, c.want)
			}
			if last, err := o.Store.LastEvent(); c.want != "" && (last != 0 || err != nil) {
				t.Errorf("%s: the refusal left %d events, %v", name, last, err)
			}
			if history, err := o.Store.History("demo"); c.want != "" && (len(history) > 0 || err != nil) {
				t.Errorf("%s: the refusal left the history %+v, %v", name, history, err)
			}
		}
		if len(kube.leases) != 1 {
			t.Errorf("a command has written a Lease: %+v", kube.leases)
		}
	})
}

func TestALeaseOutlastsARestartAndThenExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api, state := newLeaseAPI(), openState(t)
		_, stop := api.serve(t, state, "")
		time.Sleep(3 * time.Hour)
		if connects := api.connects.Load(); connects != 1 {
			t.Errorf("the renewals fetched %d kubeconfigs", connects)
		}
		stop()
		time.Sleep(10 * time.Minute)
		own, other := managingHost(t, api.options(t, state), Works, submitting), managingHost(t, api.options(t, openState(t)), Works, submitting)
		if own != "" || other == "" {
			t.Errorf("while the daemon is stopped, its state is refused for %q, and another for %q", own, other)
		}
		time.Sleep(6 * time.Minute)
		if got := managingHost(t, api.options(t, openState(t)), Works, submitting); got != "" {
			t.Errorf("the expired Lease of %q blocks", got)
		}
	})
}

func TestASilentAPIBlocksNothingAndIsLoggedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newLeaseAPI()
		log, _ := api.serve(t, openState(t), "")
		api.silent.Store(true)
		began := time.Now()
		got := managingHost(t, api.options(t, openState(t)), Works, func(ctx context.Context, o *Own) error {
			return errors.Join(planningUpgrade("")(ctx, o), submitting(ctx, o))
		})
		if took := time.Since(began); got != "" || took > controllers.Timeout {
			t.Errorf("refused for %q after %v", got, took)
		}
		time.Sleep(time.Hour)
		api.silent.Store(false)
		time.Sleep(2 * controllers.RenewInterval)
		if got := managingHost(t, api.options(t, openState(t)), Works, submitting); got == "" || log.failures.Load() != 1 {
			t.Errorf("after the outage: refused for %q, and %d messages in the log", got, log.failures.Load())
		}
	})
}

func TestDaemonsWithSeparateStatesKeepWorkingAndWarnIfTheyShareNodes(t *testing.T) {
	t.Parallel()
	for sites, warnings := range map[[2]string]int64{{"paris", "berlin"}: 0, {"", ""}: 1, {"", "berlin"}: 1, {"", "rome"}: 0} {
		synctest.Test(t, func(t *testing.T) {
			api, first := newLeaseAPI(), openState(t)
			logFirst, stopFirst := api.serve(t, first, sites[0])
			logSecond, _ := api.serve(t, openState(t), sites[1])
			time.Sleep(time.Hour)
			if a, b := logFirst.rivals.Load(), logSecond.rivals.Load(); a != warnings || b != warnings {
				t.Errorf("sites %q: %d and %d warnings, want %d each", sites, a, b, warnings)
			}
			stopFirst()
			if got := managingHost(t, api.options(t, first), Works, submitting); (got != "") != (warnings > 0) { // the other daemon may hold its nodes
				t.Errorf("sites %q: the first state is refused for %q", sites, got)
			}
		})
	}
}
