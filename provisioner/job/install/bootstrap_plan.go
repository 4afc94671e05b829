package install

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// judgeEtcd adds the bootstrap of etcd to a plan whose nodes are judged, or holds the nodes that would need it (I22).
func (pl *planner) judgeEtcd(ctx context.Context, plan *Plan, observer *observation.Observer) error {
	possible, certain := pl.foreseeBootstrap(ctx, observer, *plan)
	if plan.steps.afterEtcd = possible; !possible {
		return nil
	}
	if err := clusters.RefuseDuringRestore(pl.env.registry(), plan.Cluster); errors.Is(err, clusters.ErrRestoreUnfinished) {
		plan.holdForEtcd(held(api.CauseBootstrap, "its cluster has no etcd, and %w", clusters.ErrRestoreUnfinished),
			"continue it with "+advice.Restore.Of(plan.Cluster).Inline())
		return nil
	} else if err != nil {
		return err
	}
	accepted, err := pl.acceptsEmptyEtcd(*plan)
	if err != nil {
		return err
	}
	switch evidence, unread := pl.findEarlierEtcd(ctx, *plan); {
	case evidence == "" && unread == nil:
		plan.Etcd = &api.PlanEtcd{Reason: "no earlier etcd of " + plan.Cluster + " is known"}
	case evidence == "" && !plan.request.Automatic: // the storage may be one that the new cluster will run
		plan.Etcd = &api.PlanEtcd{Reason: fmt.Sprintf("the state knows no earlier etcd of %s, but its backups cannot be read: %v", plan.Cluster, unread)}
	case evidence == "":
		plan.holdForEtcd(held(api.CauseBootstrap, "it is unknown whether %s has had an etcd: %w", plan.Cluster, unread), "fix the backup storage, and run "+advice.Install.Of(plan.Cluster).Inline())
	case accepted:
		plan.Etcd = &api.PlanEtcd{Reason: evidence + ", and --accept-data-loss gives up its data", DataLoss: true}
	case certain:
		plan.holdForEtcd(held(api.CauseBootstrap, "an empty etcd would be bootstrapped, but %s", evidence), restoreHint(plan.Cluster, slices.ContainsFunc(plan.Nodes, PlanNode.installsControlPlane)))
	default: // a silent control plane may still have the cluster, which the nodes would join
		plan.steps.afterEtcd = false
	}
	return ctx.Err()
}

// foreseeBootstrap reports whether the run brings up a control plane, and none that stays is a member of etcd. certain means
// that all of them have said so.
func (pl *planner) foreseeBootstrap(ctx context.Context, observer *observation.Observer, plan Plan) (possible, certain bool) {
	begins := func(p PlanNode) bool { return p.seeksReady() && p.Action != api.ActionDone && p.config.ControlPlane() }
	if !slices.ContainsFunc(plan.Nodes, begins) {
		return false, false
	}
	empty := map[string]bool{}
	for _, p := range plan.Nodes {
		// A correction takes a node back to Configured, with the etcd that it has.
		mayBeMember := p.Action == api.ActionResume && lifecycle.State(p.record.State) == lifecycle.Configured && p.config.ControlPlane()
		if mayBeMember {
			if member, _ := pl.env.askEtcd(ctx, observer, p.node); member {
				return false, false
			}
		}

		empty[p.Node] = p.startsEmpty()
	}
	certain = true
	for _, n := range pl.env.current().of(plan.Cluster) {
		if empty[n.Name] {
			continue
		}
		if config, has, err := pl.env.configOf(n); err != nil || !has || !config.ControlPlane() {
			continue
		}
		member, doubt := pl.env.askEtcd(ctx, observer, n)
		if member {
			return false, false
		}
		certain = certain && doubt == ""
	}
	return true, certain
}

// startsEmpty reports whether the node gets a new installation before it joins its cluster.
func (p PlanNode) startsEmpty() bool {
	return p.Action == api.ActionInstall || p.Action == api.ActionConfigure ||
		p.Action == api.ActionResume && lifecycle.State(p.record.State).Rank() < lifecycle.Installed.Rank()
}

func (p PlanNode) installsControlPlane() bool { return p.startsEmpty() && p.config.ControlPlane() }

// showsEtcd reports whether the node is an etcd member or registered in Kubernetes, as it only is in a cluster that has had an etcd.
func (p PlanNode) showsEtcd() bool {
	m := p.configured
	return m != nil && m.System == observation.Configured && showsEtcd(m.Running)
}

func showsEtcd(r talos.Running) bool { return r.Kubernetes.Registered || r.Etcd.State == "Running" }

// findEarlierEtcd says what shows that the cluster has had an etcd, or returns "". The error is that of the backup storage.
func (pl *planner) findEarlierEtcd(ctx context.Context, plan Plan) (evidence string, err error) {
	if !plan.cluster.EtcdSince.IsZero() {
		return plan.Cluster + " has had an etcd", nil
	}
	if i := slices.IndexFunc(plan.Nodes, PlanNode.showsEtcd); i >= 0 {
		return fmt.Sprintf("%s has had an etcd, as %s shows", plan.Cluster, plan.Nodes[i].Node), nil
	}
	newest := pl.env.current().NewestSnapshot
	if newest == nil {
		return "", nil
	}
	location, err := newest(ctx, plan.Cluster)
	if location == "" {
		return "", err
	}
	return fmt.Sprintf("%s has the etcd backup %s", plan.Cluster, location), nil
}

// acceptsEmptyEtcd reports whether an operator has given up the data of the cluster's latest etcd: with this request, or for the
// interrupted run that it continues (I8, I15).
func (pl *planner) acceptsEmptyEtcd(plan Plan) (bool, error) {
	request := plan.request
	switch {
	case request.Automatic:
		return false, nil
	case request.AcceptDataLoss && !request.Continued:
		return true, nil
	case pl.env.opts.Store == nil:
		return false, nil
	}
	run, unfinished, err := pl.env.opts.Store.UnfinishedRun(plan.Cluster, pl.env.opts.Site)
	if err != nil || !unfinished || run.Stopped || run.Approved == nil {
		return false, err
	}
	return run.Approved.Etcd.Allows(plan.cluster.EtcdSince) && run.Approved.Etcd.DataLoss, nil
}

// approvedEtcd returns nil unless the plan bootstraps etcd.
func (p Plan) approvedEtcd() *approval.EtcdBootstrap {
	if p.Etcd == nil {
		return nil
	}
	return &approval.EtcdBootstrap{Replaces: p.cluster.EtcdSince, DataLoss: p.Etcd.DataLoss}
}

// holdForEtcd holds the nodes that cannot become Ready without an etcd.
func (p *Plan) holdForEtcd(f *Failure, hint string) {
	f.Hint, p.steps.afterEtcd = hint, false
	for i, n := range p.Nodes {
		if n.seeksReady() && n.Action != api.ActionDone {
			n.Destroys, n.Warnings, n.MayBeInUse = nil, nil, false
			p.Nodes[i] = n.refuse(f)
		}
	}
}

// restoreHint names the restore first, because the other way loses the data for good. A restore needs installed control planes.
func restoreHint(cluster string, installFirst bool) string {
	restore := advice.Restore.Of(cluster).Inline()
	if installFirst {
		restore = advice.Install.Of(cluster).With("--until", "installed").Inline() + ", and then " + restore
	}
	return "to get its data back, run " + restore + "; to start without it, run " + advice.Install.Of(cluster).With("--accept-data-loss").Inline()
}

// recordCluster stores the record that the run follows through a rename, with an etcd that the plan has found. An approval to
// replace that needs its time, or a probe that finds it later would revoke the approval.
func (c *Controller) recordCluster(plan *Plan) (err error) {
	replaces := plan.Etcd != nil && plan.Etcd.DataLoss && plan.cluster.EtcdSince.IsZero()
	switch {
	case replaces, plan.Etcd == nil && slices.ContainsFunc(plan.Nodes, PlanNode.showsEtcd):
		plan.cluster, err = c.env.registry().NoteEtcd(plan.Cluster)
	case slices.ContainsFunc(plan.Nodes, PlanNode.installsControlPlane): // without a config, the ID could not be derived
		_, err = c.env.registry().Update(plan.Cluster, func(*record.Cluster) {})
	}
	return err
}
