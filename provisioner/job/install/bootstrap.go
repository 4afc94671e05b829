package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// etcdBootstrap is a control plane's part in the start of a new cluster.
type etcdBootstrap struct {
	node *node

	// isDone means that the etcd of its cluster runs, or was told to bootstrap. Before that, obstacle says why it has to wait.
	isDone   bool
	obstacle string
	claim    *store.Claim // nil without the right to bootstrap
}

// bootstrap bootstraps the etcd of a new cluster if this node must begin, and if it is proven that
// the cluster has no etcd member anywhere (I6). A second bootstrap would split the nodes into two
// clusters.
func (eb *etcdBootstrap) bootstrap(ctx context.Context) error {
	n := eb.node

	eb.obstacle = ""
	if !n.config.ControlPlane() || eb.isDone || n.env.active.bootstrapper(n.Cluster) != n {
		return nil
	}
	if waits, err := eb.takeClaim(ctx); err != nil || waits != "" {
		eb.obstacle = waits
		return err
	}
	found, err := n.env.census(ctx, n.run.observer, n.Node)
	switch {
	case err != nil:
		return err
	case found.member != "":
		defer eb.releaseClaim(ctx)
		return eb.noteEtcd() // the cluster exists, and this node joins it
	case found.doubt != "":
		eb.obstacle = found.doubt
		return nil
	}
	if err := eb.authorize(); err != nil {
		return err
	}
	if step(n.snapshot().Step) != stepBootstrapping {
		if err := n.saveTransition(transition{State: lifecycle.Installed, Step: stepBootstrapping, Message: "bootstrapping etcd: every control plane of the cluster is waiting for it"}); err != nil {
			return err
		}
	}
	m, err := n.observe(ctx, observation.Target{})
	if err != nil {
		return err
	}
	m.Etcd.Empty = observation.Yes
	permit, refusals := preflight.Check(m, preflight.Bootstrap, preflight.Consent{})
	if refusals != nil {
		eb.obstacle = refusals[0].Text
		return nil
	}
	if err := eb.openSteps(); err != nil {
		return err
	}
	err = permit.Bootstrap(ctx, n.admin)
	switch {
	case err == nil, errors.Is(err, talos.ErrAlreadyBootstrapped):
		return eb.noteEtcd() // the claim is kept until the node is Ready, because others see no etcd member before
	case ctx.Err() != nil:
		return ctx.Err()
	}
	// The node is asked again at the next poll. Talos refuses a second bootstrap of the same node.
	eb.obstacle = fmt.Sprintf("asking %s to bootstrap: %v", n.Name, err)
	return nil
}

// authorize returns the failure that holds the node, unless the approved plan has this bootstrap (I18, I22).
func (eb *etcdBootstrap) authorize() error {
	n := eb.node

	cluster, err := n.env.registry().Identify(n.Cluster)
	if err != nil || n.run.approval().Etcd.Allows(cluster.EtcdSince) {
		return stateFailure(cluster, err)
	}
	f := held(api.CauseBootstrap, "no control plane of %s has an etcd, and the approved plan does not bootstrap an empty one", n.Cluster)
	f.Hint = restoreHint(n.Cluster, false)
	return f
}

// noteEtcd ends the node's attempts to bootstrap, and lets the steps begin.
func (eb *etcdBootstrap) noteEtcd() error {
	n := eb.node

	if err := stateFailure(n.env.registry().NoteEtcd(n.Cluster)); err != nil {
		return err
	}
	eb.isDone = true
	n.run.steps.etcdExists()
	return nil
}

// bootstrapRight is the key of the claim that lets one controller bootstrap a cluster. Several
// controllers may work on the same cluster. No node can have this name.
const bootstrapRight = "(etcd bootstrap)"

// takeClaim takes the right to bootstrap the cluster, before its control planes are asked. If
// another controller has the right, waits says so.
func (eb *etcdBootstrap) takeClaim(ctx context.Context) (waits string, err error) {
	n := eb.node

	if eb.claim != nil {
		return "", nil
	}
	claim, err := n.env.opts.Store.Claim(ctx, []string{n.Cluster + "/" + bootstrapRight}, "bootstrap etcd on "+n.Name)
	switch {
	case errors.Is(err, store.ErrClaimed):
		return fmt.Sprintf("another controller may be bootstrapping the cluster: %v", err), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", &lifecycle.StoreError{Err: err}
	}
	eb.claim = claim
	return "", nil
}

// releaseClaim gives the right to bootstrap back, if the node has it.
func (eb *etcdBootstrap) releaseClaim(ctx context.Context) {
	if eb.claim == nil {
		return
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), claimTimeout)
	defer cancel()
	if err := eb.claim.Release(bounded); err != nil {
		eb.node.env.opts.Log.Warn("the cluster bootstrap lock could not be released; it will expire", "node", eb.node.ID(), "error", err)
	}
	eb.claim = nil
}

// bootstrapper returns the only node of a run that may bootstrap the cluster. This is the node that
// has begun to, or else the first control plane that was not given up.
func (an *activeNodes) bootstrapper(cluster string) *node {
	an.mu.Lock()
	defer an.mu.Unlock()
	var first *node
	for _, n := range an.nodes {
		record := n.snapshot()
		if n.Cluster != cluster || !n.config.ControlPlane() || lifecycle.State(record.State).GivenUp() {
			continue
		}
		if step(record.Step) == stepBootstrapping {
			return n
		}
		if first == nil || n.Name < first.Name {
			first = n
		}
	}
	return first
}

// etcdCensus is what the control planes of a cluster report about etcd.
type etcdCensus struct {
	// member is a node whose etcd runs, so the cluster exists.
	member string
	// doubt says why it is not proven yet that no member exists anywhere.
	doubt string
}

// census asks every control plane of the inventory, also those that are not part of the run. A
// silent one may have the cluster's data.
func (env *environment) census(ctx context.Context, observer *observation.Observer, first inventory.Node) (etcdCensus, error) {
	if err := clusters.RefuseDuringRestore(env.registry(), first.Cluster); err != nil { // all control planes are empty in the middle of one
		return etcdCensus{doubt: err.Error()}, nil //nolint:nilerr // the node waits for its end
	}
	var found etcdCensus
	for _, n := range env.current().of(first.Cluster) {
		config, has, err := env.configOf(n)
		if len(machineconfig.Lacking(n, config)) > 0 && outsideEtcd(ctx, observer, n) {
			continue
		}
		if err != nil {
			found.doubt = fmt.Sprintf("it is unknown whether %s is a control plane: %v", n.Name, err)
			continue
		}
		if !has || !config.ControlPlane() {
			continue
		}
		member, doubt := env.askEtcd(ctx, observer, n)
		if err := ctx.Err(); err != nil {
			return etcdCensus{}, err
		}
		if member {
			return etcdCensus{member: n.Name}, nil
		}
		if doubt != "" {
			found.doubt = doubt
		}
	}
	if found.doubt != "" {
		return found, nil
	}
	if other, listed := observer.StrangeControlPlane(ctx, first); listed {
		stop := advice.Stop.Of(first.Cluster)
		restore := advice.Restore.Of(first.Cluster).With("--lost", other.Name())
		found.doubt = fmt.Sprintf("the cluster lists the control plane %s, which is not in the inventory and may hold the cluster's data: if it is lost for good, "+
			"end this job with %s, and run %s", other, stop.Inline(), restore.Inline())
	}
	return found, ctx.Err()
}

// askEtcd reports whether etcd runs on a control plane. If this is not known, doubt says why.
func (env *environment) askEtcd(ctx context.Context, observer *observation.Observer, inventoried inventory.Node) (member bool, doubt string) {
	name, fresh := inventoried.Name, false
	// A restore has given up the data of a stale machine, which is kept off. It only counts if it responds.
	stale := observer.Known.Find(inventoried, identity.Facts{}).Stale != nil
	if n := env.active.lookup(inventoried.ID()); n != nil {
		record := n.snapshot()
		state := lifecycle.State(record.State)
		switch {
		case state == lifecycle.Configured, state == lifecycle.Maintenance, waitsForPower(state), state.InFlight():
			return false, fmt.Sprintf("control plane %s is still %s", name, state)
		case state.GivenUp() && step(record.Step) == stepBootstrapping:
			// It may have bootstrapped, and only the node itself can tell.
		case state.GivenUp() && record.SeenInMaintenance:
			return false, "" // it was in maintenance in this run, so it is no etcd member
		case state == lifecycle.Failed && api.Cause(record.Cause) == api.CauseNotReady:
			// It has only run out of time before this one, and can tell why.
		case state.GivenUp() && !stale:
			return false, fmt.Sprintf("control plane %s is %s, and may hold the data of an earlier cluster: repair it and retry, or remove it from the inventory", name, state)
		}
		fresh, stale = record.SeenInMaintenance, stale && !record.SeenInMaintenance // this run has wiped it, and it may have a new etcd
	}
	for _, host := range env.hostsOf(ctx, observer, inventoried) {
		running := env.adminOf(inventoried).Inspect(ctx, host)
		if running.Reached {
			return askReachedEtcd(ctx, env.adminOf(inventoried), inventoried, host, running, fresh)
		}
	}
	if stale {
		return false, ""
	}
	doubt = fmt.Sprintf("control plane %s does not respond, and may hold the cluster's data: start it, or remove it from the inventory", name)
	if installingOn(observer.Known.Find(inventoried, identity.Facts{})) != nil {
		doubt += "; its installation is unfinished, so include it with " + advice.Install.Of(inventoried.Cluster).Inline()
	}
	return false, doubt
}

// askReachedEtcd is askEtcd for a control plane that responds.
func askReachedEtcd(ctx context.Context, admin Admin, n inventory.Node, host string, running talos.Running, fresh bool) (member bool, doubt string) {
	if running.Stall.HasCause() && running.Etcd.State != "Running" {
		return false, fmt.Sprintf("on control plane %s, %s", n.Name, running.Stall.Describe())
	}

	if awaitsKubelet(running) {
		return false, fmt.Sprintf("the kubelet of control plane %s has not started yet", n.Name)
	}

	if running.Etcd.Waiting {
		return false, mayHaveData(ctx, admin, n.Name, host, fresh)
	}

	members, err := admin.EtcdMembers(ctx, host)
	if err == nil && len(members) > 0 {
		return true, ""
	}

	return false, notWaiting(n, running)
}

// awaitsKubelet reports whether it is too early for a bootstrap. Talos 1.15 accepts one before it has pulled any image, and
// forgets it in the reboot for a corrected mirror.
func awaitsKubelet(r talos.Running) bool {
	return r.Etcd.Waiting && r.Etcd.Phase != "" && !r.KubeletUp
}

// notWaiting says why the etcd of a control plane neither waits for a bootstrap nor has members.
func notWaiting(n inventory.Node, r talos.Running) string {
	for _, condition := range talos.ParseUnmet(r.Unmet) {
		if condition.Name == talos.ConditionTime {
			return fmt.Sprintf("etcd on control plane %s is waiting for time sync: %s; "+
				"name another server in its machine config, or in `ntp` if that config is generated", n.Name, condition.Reason)
		}
	}
	return fmt.Sprintf("etcd on control plane %s is %q, neither waiting for a bootstrap nor a member: %s", n.Name, r.Etcd.State, cmp.Or(r.Etcd.Message, "Talos reports no details"))
}

// mayHaveData says why an etcd that seems to wait for a bootstrap may have data, or returns "". It looks
// the same while it pulls its image. fresh means that this run has seen the node in maintenance.
func mayHaveData(ctx context.Context, admin Admin, name, host string, fresh bool) string {
	empty, err := admin.EtcdEmpty(ctx, host)
	if errors.Is(err, errors.ErrUnsupported) { // the client cannot ask
		empty, err = fresh, nil
	}
	switch {
	case fresh && errors.Is(err, talos.ErrNotSupported), fresh && errors.Is(err, talos.ErrNotAuthorized): // nothing better is to be had
	case err != nil:
		return fmt.Sprintf("it is unknown whether etcd on control plane %s has data: %v", name, err)
	case !empty:
		return fmt.Sprintf("etcd on control plane %s is preparing and not yet confirmed empty: it may be pulling its image", name)
	}
	return ""
}
