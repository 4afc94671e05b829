package install

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/singleflight"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// unbooted has the silent nodes of a cluster without an etcd that have got their config, and were never seen running from their disk.
type unbooted struct {
	names []string
	// waiting also has the other nodes that a run has booted.
	waiting []string
}

// findUnbooted finds none if any node shows an etcd.
func (env *environment) findUnbooted(ctx context.Context, cluster string) (found unbooted) {
	known, err := machines.Load(env.opts.Store)
	if err != nil || !env.knowsNoEtcd(cluster) {
		return unbooted{}
	}
	observed, err := env.observeCluster(ctx, cluster, known)
	if err != nil {
		return unbooted{}
	}
	for _, m := range observed {
		if showsEtcd(m.Running) {
			return unbooted{}
		}
		isCut := m.System == observation.Silent && installingOn(m.Known) != nil && awaitsFirstBoot(m.Record)
		if isCut {
			found.names = append(found.names, m.Node.Name)
		}
		if isCut || !m.Record.LastPowerOn.IsZero() {
			found.waiting = append(found.waiting, m.Node.Name)
		}
	}
	return found
}

// awaitsFirstBoot is false for a node that its operator has taken over after --until configured.
func awaitsFirstBoot(r store.Node) bool {
	isInstalling := lifecycle.State(r.State) == lifecycle.Configured || step(r.Step) == stepApplying
	hasTimedOut := api.Cause(r.Cause) == api.CauseNotInstalled || api.Cause(r.Cause) == api.CauseNetworkAgain
	return api.Goal(r.Goal) != api.UntilConfigured && (isInstalling || hasTimedOut)
}

// advisePowerCut names all of them, because etcd is not bootstrapped while any control plane is silent.
func (u unbooted) advisePowerCut(n inventory.Node) string {
	if slices.Contains(u.names, n.Name) {
		command := advice.Install.Of(n.Cluster, wording.FoldNames(u.waiting)).With("--reinstall", wording.FoldNames(u.names)).String()
		// A silent control plane cannot show that it has no etcd data.
		return "if the power failed during the installation, and nobody has bootstrapped the cluster by other means, run `" + command + " --accept-data-loss`"
	}
	return "if the power failed during the installation, run `" + reinstallCommand(n, Request{}) + "`"
}

// advisePowerOn is for a node that has its config, and is off.
func advisePowerOn(n inventory.Node, cut unbooted) string {
	return fmt.Sprintf("run %s first; %s", advice.PowerOn.Of(n.Cluster, n.Name).Inline(), cut.advisePowerCut(n))
}

// recentUnbooted lets the nodes that time out together share one look at their cluster.
type recentUnbooted struct {
	looking singleflight.Group
}

func (r *recentUnbooted) find(ctx context.Context, env *environment, cluster string) unbooted {
	result := <-r.looking.DoChan("", func() (any, error) { return env.findUnbooted(ctx, cluster), nil })
	found, _ := result.Val.(unbooted)
	return found
}
