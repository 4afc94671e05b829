package install

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// runSteps are the bootstrap steps of a run. They run beside its nodes, which are not Ready without a CNI.
type runSteps struct {
	plannedSteps
	// etcd is closed when a node has bootstrapped etcd, or found it.
	etcd     chan struct{}
	etcdOnce sync.Once
	// working is set while a step runs, and worked is when the last one ended.
	working atomic.Bool
	worked  atomic.Pointer[time.Time]
	// stopped says why the steps have failed.
	stopped atomic.Pointer[error]
}

func (s *runSteps) etcdExists() {
	if s.etcd != nil {
		s.etcdOnce.Do(func() { close(s.etcd) })
	}
}

// lastWork returns when a step last ran. The nodes' time to become Ready begins then.
func (s *runSteps) lastWork() time.Time {
	if s.working.Load() {
		return time.Now()
	}
	if worked := s.worked.Load(); worked != nil {
		return *worked
	}
	return time.Time{}
}

// bringCNI reports whether nodes have reason to wait for a CNI from the steps.
func (s *runSteps) bringCNI() bool { return s.mayBringCNI && s.failure() == nil }

func (s *runSteps) failure() error {
	if err := s.stopped.Load(); err != nil {
		return *err
	}
	return nil
}

// openSteps forgets the steps of a cluster that is proven to be empty, before its etcd is bootstrapped (I8).
func (eb *etcdBootstrap) openSteps() error {
	n := eb.node

	return stateFailure(n.env.registry().Confirm(n.Cluster, func(c *record.Cluster) {
		c.Bootstrap, c.Bootstrapping = record.Bootstrap{Run: n.run.ID, Open: len(n.run.steps.all) > 0}, true
	}))
}

// stepRunner carries out the bootstrap steps of runs.
type stepRunner struct{ env *environment }

// stepsError means that a bootstrap step has failed. The run ends, and the next one resumes at that step.
type stepsError struct{ error }

// carryOutSteps runs the due steps. It returns only errors that leave the run unfinished, such as those of the state.
func (sr *stepRunner) carryOutSteps(ctx context.Context, r *run, nodesEnded <-chan struct{}) error {
	if len(r.steps.due) == 0 {
		return nil
	}
	if r.steps.afterEtcd {
		select {
		case <-r.steps.etcd:
		case <-nodesEnded:
		case <-ctx.Done():
		}
		select {
		case <-r.steps.etcd:
		default:
			return nil
		}
	}
	err := sr.runDueSteps(ctx, r)
	if _, failed := errors.AsType[stepsError](err); ctx.Err() != nil {
		return nil //nolint:nilerr // the caller returns the cause, with the summary
	} else if !failed {
		return err
	}
	hint := "fix it, and run the same command again, which resumes at this step"
	if r.Automatic {
		hint = "fix it, and resume with " + advice.Install.Of(r.Cluster).Inline()
	}
	event := store.Event{State: string(lifecycle.Failed), Message: "the bootstrap steps have stopped", Cause: string(api.CauseBootstrap), Error: err.Error(), Hint: hint}
	r.steps.stopped.Store(new(fmt.Errorf("%w; %s", err, hint)))
	return sr.env.announce(r, event)
}

// closeSteps stores that no step is left, after those that were have been removed from the inventory.
func (sr *stepRunner) closeSteps(r *run) error {
	if !r.steps.closes {
		return nil
	}
	_, err := sr.env.registry().Update(r.Cluster, func(c *record.Cluster) { c.Bootstrap.Open = false })
	return err
}

// stepsRight is the key of the claim that lets one controller run the steps of a cluster. No node can have this name.
const stepsRight = "(bootstrap steps)"

func (sr *stepRunner) runDueSteps(ctx context.Context, r *run) error {
	ctx, release, err := sr.env.claimKeys(ctx, r.Cluster, r.ID, []string{r.Cluster + "/" + stepsRight})
	if errors.Is(err, errBusy) {
		return stepsError{fmt.Errorf("another controller is running the bootstrap steps: %w", err)}
	} else if err != nil {
		return err
	}
	defer release()
	cluster, err := sr.env.registry().Identify(r.Cluster)
	if err != nil {
		return err
	}
	results := bootstrap.Record(cluster.Bootstrap)
	due := slices.DeleteFunc(slices.Clone(r.steps.due), func(s *bootstrap.Step) bool {
		return !r.steps.requested && (!results.OpenFor(r.ID, r.Automatic) || results.Steps[s.Name].Done)
	})
	if len(due) == 0 {
		return nil
	}
	if r.steps.problem != nil {
		return stepsError{r.steps.problem}
	}
	target, err := sr.awaitAPI(ctx, r)
	if err != nil {
		return err
	}
	if cluster, err = sr.env.registry().NoteEtcd(r.Cluster); err != nil {
		return err
	}
	target.ID = cluster.ID
	r.steps.working.Store(true)
	defer r.steps.working.Store(false)
	defer func() { r.steps.worked.Store(new(time.Now())) }()
	for _, s := range due {
		if err := sr.runStep(ctx, r, s, target); err != nil {
			return err
		}
	}
	return nil
}

// runStep stores the result of a step before the next one begins (I8).
func (sr *stepRunner) runStep(ctx context.Context, r *run, s *bootstrap.Step, target bootstrap.Target) error {
	if err := sr.authorizeStep(r, s); err != nil {
		return stepsError{fmt.Errorf("the bootstrap step %s was not run: %w", s.Name, err)}
	}
	if err := sr.tellSteps(r, lifecycle.Pending, "bootstrap step "+s.Name+" "+s.String()); err != nil {
		return err
	}
	var untold error
	failure := s.Run(ctx, target, func(obstacle string) {
		untold = errors.Join(untold, sr.tellSteps(r, lifecycle.Pending, "bootstrap step "+s.Name+" is waiting: "+obstacle))
	}, func(warning string) {
		untold = errors.Join(untold, sr.tellSteps(r, lifecycle.Pending, "bootstrap step "+s.Name+": warning: "+warning))
	})
	if failure != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	_, err := sr.env.opts.Store.UpdateCluster(target.ID, func(c *record.Cluster) {
		steps := map[string]record.StepResult{}
		maps.Copy(steps, c.Bootstrap.Steps)
		steps[s.Name] = record.StepResult{Run: r.ID, Time: time.Now().UTC(), Done: failure == nil, Digest: s.Digest}
		c.Bootstrap.Steps = steps
		c.Bootstrap.Open = c.Bootstrap.Open && !bootstrap.Record(c.Bootstrap).Finished(r.steps.all)
	})
	if err := errors.Join(untold, err); err != nil {
		return err
	}
	if failure != nil {
		return stepsError{fmt.Errorf("the bootstrap step %s failed: %w", s.Name, failure)}
	}
	return sr.tellSteps(r, lifecycle.Installed, "bootstrap step "+s.Name+" is done")
}

// authorizeStep returns an error unless the approved plan names a step, and the newest inventory still has it (I18).
func (sr *stepRunner) authorizeStep(r *run, s *bootstrap.Step) error {
	if !slices.ContainsFunc(r.approval().Bootstrap, func(a approval.BootstrapStep) bool { return a.Name == s.Name && a.Digest == s.Digest }) {
		return errors.New("it was added or changed after the plan was confirmed")
	}
	if nodes := sr.env.current().of(r.Cluster); len(nodes) == 0 || !slices.ContainsFunc(nodes[0].Bootstrap, s.Is) {
		return errors.New("it was changed in or removed from the inventory after planning")
	}
	return nil
}

// tellSteps reports progress. It is no change of a state, which webhooks and metrics would take for that of a node.
func (sr *stepRunner) tellSteps(r *run, state lifecycle.State, message string) error {
	return sr.env.announce(r, store.Event{State: string(state), Previous: string(state), Message: message})
}

// awaitAPI waits until the cluster's endpoint leads to an API server that is ready. That needs neither CNI nor kube-proxy,
// but a VIP is only elected after etcd and an API server run.
func (sr *stepRunner) awaitAPI(ctx context.Context, r *run) (bootstrap.Target, error) {
	limit := sr.env.budgets().ReadyTimeout
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	target := bootstrap.Target{Name: r.Cluster, Retry: sr.env.opts.PollInterval}
	var reason error
	var told time.Time
	for {
		err := sr.env.reachAPI(timed, r.observer, &target)
		if err == nil {
			return target, nil
		}
		if reason == nil || timed.Err() == nil {
			reason = err
		}
		if time.Since(told) >= repeatInterval && timed.Err() == nil {
			if err := sr.tellSteps(r, lifecycle.Pending, "the bootstrap steps are waiting for the Kubernetes API: "+reason.Error()); err != nil {
				return target, err
			}
			told = time.Now()
		}
		if clock.Sleep(timed, sr.env.opts.PollInterval) == nil {
			continue
		}
		if ctx.Err() != nil {
			return target, context.Cause(ctx)
		}
		return target, stepsError{fmt.Errorf("the bootstrap steps timed out after %s waiting for the Kubernetes API: %w", limit, reason)}
	}
}

func (env *environment) reachAPI(ctx context.Context, observer *observation.Observer, target *bootstrap.Target) error {
	if target.API == nil {
		kubeconfig, err := env.kubeconfig(ctx, observer, target.Name)
		if err != nil {
			return err
		}
		api, err := env.connectAPI(kubeconfig)
		if err != nil {
			return err
		}
		target.API, target.Kubeconfig = api, kubeconfig
	}
	return target.API.Ready(ctx)
}

// kubeconfig asks the nodes that may be control planes for an administrator's kubeconfig. It is never stored (I9).
func (env *environment) kubeconfig(ctx context.Context, observer *observation.Observer, cluster string) ([]byte, error) {
	failure := errors.New("the inventory has no control plane with a known address and a talosconfig or secretsBundle")
	for n, host := range env.controlPlaneHosts(ctx, observer, cluster) {
		kubeconfig, err := env.adminOf(n).Kubeconfig(ctx, host)
		if err == nil {
			return kubeconfig, nil
		}
		failure = fmt.Errorf("%s: %w", n.Name, err)
	}
	return nil, failure
}

// controlPlaneHosts yields the addresses of the nodes that may be control planes, and for which there are credentials.
func (env *environment) controlPlaneHosts(ctx context.Context, observer *observation.Observer, cluster string) iter.Seq2[inventory.Node, string] {
	return func(yield func(inventory.Node, string) bool) {
		for _, n := range env.current().of(cluster) {
			source, err := env.access(n)
			if config, has, _ := env.configOf(n); err != nil || source == nil || has && !config.ControlPlane() {
				continue
			}
			for _, host := range env.hostsOf(ctx, observer, n) {
				if !yield(n, host) {
					return
				}
			}
		}
	}
}

// hostsOf returns the addresses at which a node may run with its config, whether a run works on it or not.
func (env *environment) hostsOf(ctx context.Context, observer *observation.Observer, inventoried inventory.Node) []string {
	if n := env.active.lookup(inventoried.ID()); n != nil {
		return n.hosts()
	}
	if inventoried.IP != "" {
		return []string{inventoried.IP}
	}
	if m, err := observer.One(ctx, observation.Target{Node: inventoried}); err == nil && m.RunsConfig() {
		return []string{m.Host}
	}
	return nil
}
