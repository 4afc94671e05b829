package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// ReinstallGuards returns the value for install.Inventory.Guards. options returns the Options of a cluster.
func ReinstallGuards(options func(cluster string) Options) guard.ReinstallSource {
	var newest atomic.Pointer[inventory.Tree] // it stays in use while the inventory has errors
	return func(ctx context.Context, q guard.ReinstallQuery) (guard.Reinstall, error) {
		o := options(q.Cluster)
		o.Request.Cluster, o.Tree = q.Cluster, cmp.Or(newest.Load(), o.Tree)
		u := newUpgrade(ctx, o)
		defer u.lost(nil) // it takes no Lease
		if q.Reload {
			u.live.Reload(ctx)
			u.Tree, _ = u.live.NewestTree()
			newest.Store(u.Tree)
		}
		return u.reinstallGuards(q.Run)
	}
}

func (u *Upgrade) reinstallGuards(run string) (guard.Reinstall, error) {
	u.software, u.noBMC = rollout.SoftwareRemoval, true
	u.applyPolicy()
	o, err := u.guards()
	if err != nil {
		return guard.Reinstall{}, err
	}
	if set, configured := o.Custom.(*hooks.Set); configured {
		set.Kubernetes = u.findKubernetes
	}
	g := guard.Reinstall{
		Windows: o.Windows, Timeouts: o.Timeouts, Custom: o.Custom, Hooks: owedHooks{removalStore{runStore: runStore{u}}, run}, Connect: u.connectForDrains,
		NoWorkloadWait: o.NoWorkloadWait, ReadClaims: u.readClaims,
		Granted: slices.DeleteFunc(o.Granted, func(r approval.Risk) bool { return r != approval.EvictBarePods }),
	}
	if g.MaxUnavailable, err = lifecycle.ParseShare(cmp.Or(u.Request.MaxUnavailable, u.Config.MaxUnavailable, "1")); err != nil {
		return g, fmt.Errorf("upgrade.maxUnavailable: %w", err)
	}
	return g, nil
}

// findKubernetes is connect for a cluster that was not observed. It looks for the control planes only if none is at its ip.
func (u *Upgrade) findKubernetes(ctx context.Context) (*kubernetes.Cluster, error) {
	if cluster, err := u.connect(ctx); err == nil {
		return cluster, nil
	}
	if err := u.identify(ctx); err != nil {
		return nil, err
	}
	return u.connect(ctx)
}

// connectForDrains leaves it to the survey to report an API that cannot be reached.
func (u *Upgrade) connectForDrains(ctx context.Context, bare bool) (guard.Cluster, error) {
	if u.live.Clients.Kubernetes != nil {
		return drainable{u.live.Clients.Kubernetes, u}, nil
	}
	cluster, err := u.findKubernetes(ctx)
	if err != nil {
		return drainable{rollout.NoKubernetes(err), u}, ctx.Err()
	}
	u.Request.EvictBarePods = bare
	return drainable{u.upgrader(cluster), u}, nil
}

// drainable implements guard.Cluster.
type drainable struct {
	rollout.Kubernetes
	u *Upgrade
}

// Survey finds what a removal finds in the cluster, without the checks for a node that does not come back.
func (d drainable) Survey(ctx context.Context, machines ...*observation.Machine) ([]guard.Standing, error) {
	situations := make([]*situation, 0, len(machines))
	for _, m := range machines {
		situations = append(situations, &situation{Machine: m})
	}
	if err := d.u.lookAtCluster(ctx, d.Kubernetes, situations...); err != nil {
		return nil, err
	}
	standings := make([]guard.Standing, len(machines))
	for i, s := range situations {
		if s.object != nil && s.object.Ready {
			standings[i].Node = s.object.Name
		} else if s.object != nil || s.kubernetesErr == nil {
			continue
		}
		found := (&Removal{nodeJob: nodeJob{live: d.u.live, u: d.u, node: s.Node}}).clusterFindings(*s)
		standings[i].Findings = slices.DeleteFunc(found, func(f finding.Finding) bool {
			return !slices.Contains([]finding.Code{CodeUnfinished, finding.CodeKubernetesAPI, finding.CodeBudget}, f.Code)
		})
	}
	return standings, ctx.Err()
}

// owedHooks stores the hooks of a reinstallation as those of a removal, so EndRemovalHooks also ends what a killed one owes.
type owedHooks struct {
	removalStore
	run string
}

func (h owedHooks) Owed(ctx context.Context) ([]guard.Hook, error) {
	run, _, err := h.Run(ctx, h.u.Request.Cluster)
	return guard.Owed(run.Begun), err
}

func (h owedHooks) Note(ctx context.Context, hook guard.Hook, owed bool) error {
	run, found, err := h.Run(ctx, h.u.Request.Cluster)
	if err != nil {
		return err
	}
	if !found {
		run = rollout.Run{Cluster: h.u.Request.Cluster, Software: h.u.software, Started: time.Now()}
	}
	run.ID, run.Begun = h.run, guard.Noted(run.Begun, hook, owed)
	return h.SaveRun(ctx, run)
}
