package remove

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
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// ReinstallGuards returns the value for install.Inventory.Guards. options returns the Options of a cluster.
func ReinstallGuards(options func(cluster string) cluster.Options) guard.ReinstallSource {
	var newest atomic.Pointer[inventory.Tree] // it stays in use while the inventory has errors
	return func(ctx context.Context, q guard.ReinstallQuery) (guard.Reinstall, error) {
		o := options(q.Cluster)
		o.Request.Cluster, o.Tree = q.Cluster, cmp.Or(newest.Load(), o.Tree)
		u := cluster.Open(ctx, o)
		defer u.Lost(nil) // it takes no Lease
		if q.Reload {
			u.Live.Reload(ctx)
			u.Tree, _ = u.Live.NewestTree()
			newest.Store(u.Tree)
		}
		return reinstallGuards(u, q.Run)
	}
}

func reinstallGuards(u *cluster.Upgrade, run string) (guard.Reinstall, error) {
	u.Software, u.NoBMC = rollout.SoftwareRemoval, true
	u.ApplyPolicy()
	o, err := u.Guards()
	if err != nil {
		return guard.Reinstall{}, err
	}
	if set, configured := o.Custom.(*hooks.Set); configured {
		set.Kubernetes = u.FindKubernetes
	}
	g := guard.Reinstall{
		Windows: o.Windows, Timeouts: o.Timeouts, Custom: o.Custom, Hooks: owedHooks{newRemovalStore(u, nil), run},
		Connect:        func(ctx context.Context, bare bool) (guard.Cluster, error) { return connectForDrains(ctx, u, bare) },
		NoWorkloadWait: o.NoWorkloadWait, ReadClaims: u.ReadClaims,
		Granted: slices.DeleteFunc(o.Granted, func(r approval.Risk) bool { return r != approval.EvictBarePods }),
	}
	if g.MaxUnavailable, err = lifecycle.ParseShare(cmp.Or(u.Request.MaxUnavailable, u.Config.MaxUnavailable, "1")); err != nil {
		return g, fmt.Errorf("upgrade.maxUnavailable: %w", err)
	}
	return g, nil
}

// connectForDrains leaves it to the survey to report an API that cannot be reached.
func connectForDrains(ctx context.Context, u *cluster.Upgrade, bare bool) (guard.Cluster, error) {
	if u.Live.Clients.Kubernetes != nil {
		return drainable{u.Live.Clients.Kubernetes, u}, nil
	}
	cluster, err := u.FindKubernetes(ctx)
	if err != nil {
		return drainable{rollout.NoKubernetes(err), u}, ctx.Err()
	}
	u.Request.EvictBarePods = bare
	return drainable{u.Upgrader(cluster), u}, nil
}

// drainable implements guard.Cluster.
type drainable struct {
	rollout.Kubernetes
	u *cluster.Upgrade
}

// Survey finds what a removal finds in the cluster, without the checks for a node that does not come back.
func (d drainable) Survey(ctx context.Context, machines ...*observation.Machine) ([]guard.Standing, error) {
	situations := make([]*situation, 0, len(machines))
	for _, m := range machines {
		situations = append(situations, &situation{Machine: m})
	}
	if err := lookAtCluster(ctx, d.u, d.Kubernetes, situations...); err != nil {
		return nil, err
	}
	standings := make([]guard.Standing, len(machines))
	for i, s := range situations {
		if s.object != nil && s.object.Ready {
			standings[i].Node = s.object.Name
		} else if s.object != nil || s.kubernetesErr == nil {
			continue
		}
		found := (&Removal{nodeJob: nodeJob{live: d.u.Live, u: d.u, node: s.Node}}).clusterFindings(*s)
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
		run = rollout.Run{Cluster: h.u.Request.Cluster, Software: h.u.Software, Started: time.Now()}
	}
	run.ID, run.Begun = h.run, guard.Noted(run.Begun, hook, owed)
	return h.SaveRun(ctx, run)
}
