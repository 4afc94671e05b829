package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// versionsTimeout is how long a plan waits for the control planes to tell their versions.
const versionsTimeout = 5 * time.Second

// getsConfig reports whether a run would begin to install the node with a machine config, or correct that.
func (p PlanNode) getsConfig() bool {
	if p.correction != nil {
		return p.failure == nil
	}
	return (p.Action == api.ActionInstall || p.Action == api.ActionConfigure) && p.config.Data() != nil
}

// judgeJoining holds each node whose machine config has versions that do not fit its Talos or its cluster, secrets that
// the cluster rejects, or the address of a running node (I12).
func (pl *planner) judgeJoining(ctx context.Context, plan *Plan, known *machines.Known) {
	if !slices.ContainsFunc(plan.Nodes, PlanNode.getsConfig) {
		return
	}
	pl.holdAddressTakers(ctx, plan)
	staying := pl.stayingControlPlanes(*plan, known)
	var running runningSecrets
	var reading sync.WaitGroup // so that a silent control plane costs one timeout
	reading.Go(func() { running = pl.readControlPlaneConfigs(ctx, staying) })
	cluster, silent := pl.readVersions(ctx, *plan, staying)
	reading.Wait()
	mayReplace := plan.request.AcceptDataLoss || !pl.env.current().isInstalled(plan.Cluster, known)
	if mayReplace && slices.ContainsFunc(plan.Nodes, PlanNode.installsControlPlane) {
		running.rejected = false // those machines run a cluster that this one replaces
	}
	for i, p := range plan.Nodes {
		if !p.getsConfig() {
			continue
		}
		if p = p.withVersions(cluster); p.getsConfig() && len(cluster.APIServers) == 0 && len(silent) > 0 {
			p.Warnings = append(p.Warnings, "its Kubernetes and etcd versions were not compared with the cluster's, because they cannot be read from "+wording.FoldNames(silent))
		}
		if isAheadOf(cluster.NewestTalos, p.TalosVersion) {
			p.Warnings = append(p.Warnings, "it gets Talos "+p.TalosVersion+", but the control planes run "+cluster.NewestTalos+", which is newer than this version of provision")
		}
		plan.Nodes[i] = p.withSecrets(running)
	}
	pl.judgeSharedSecrets(plan, known, len(running.configs) > 0)
}

// withVersions only warns of the skew that the next upgrade ends. A commit may add a node and raise kubernetesVersion, and that
// upgrade waits for the node.
func (p PlanNode) withVersions(cluster versions.Cluster) PlanNode {
	faults := versions.Check(versions.Node{Talos: p.TalosVersion, Images: p.config.Images()}, cluster)
	fault, refused := faults.First(versions.Unsupported, versions.Behind, versions.FarAhead, versions.EtcdFlags, versions.EtcdDowngrade)
	if refused {
		f := held(api.CauseMachineConfig, "its machine config would start %s", fault)
		return p.refuseConfig(f, versionsHint(fault, cluster))
	}
	if fault, differs := faults.First(versions.Ahead, versions.Downgrade); differs {
		p.Warnings = append(p.Warnings, "its machine config starts "+fault.String())
	}
	return p
}

func versionsHint(fault versions.Fault, cluster versions.Cluster) string {
	switch runs := versions.Of(cluster.Replaced[talos.APIServer]); {
	case fault.Rule == versions.EtcdDowngrade:
		return fmt.Sprintf("give it the talosVersion and the cluster.etcd.image of the other control planes, which run etcd 3.%d", cluster.EtcdStorage)
	case fault.Rule == versions.EtcdFlags:
		return "remove cluster.etcd.image, or fix its tag or talosVersion"
	case runs != "":
		return "set kubernetesVersion, and the tag of each image that has a digest, to v" + runs + ", which the cluster runs"
	}
	return "give all images of Kubernetes a version that its Talos supports; `provision inventory validate` shows where they are"
}

// readVersions asks the control planes that the run leaves alone. Silence is no reason to hold a node, because the preflight
// guards what would be wiped.
func (pl *planner) readVersions(ctx context.Context, plan Plan, staying []nodeAt) (cluster versions.Cluster, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
	defer cancel()
	needsEtcd := slices.ContainsFunc(plan.Nodes, func(p PlanNode) bool { return p.getsConfig() && p.config.ControlPlane() })
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, cp := range staying {
		admin := pl.env.adminOf(cp.node)
		asking.Go(func() {
			specs, err := admin.Components(ctx, cp.host)
			var etcd talos.MemberStatus
			if needsEtcd && len(specs) > 0 {
				etcd, _ = admin.EtcdStatus(ctx, cp.host)
			}
			storage, _ := versions.Minor(etcd.StorageVersion)
			var runs string
			if len(specs) > 0 {
				runs = admin.Inspect(ctx, cp.host).Version
			}
			mu.Lock()
			defer mu.Unlock()
			if versions.Compare(runs, cluster.NewestTalos) > 0 {
				cluster.NewestTalos = runs
			}
			if err != nil {
				silent = append(silent, cp.node.Name)
			}
			if cluster.EtcdStorage = max(cluster.EtcdStorage, storage); versions.Of(specs[talos.APIServer].Image) != "" {
				cluster.APIServers = append(cluster.APIServers, specs[talos.APIServer].Image)
			}
		})
	}
	if asking.Wait(); len(cluster.APIServers) > 0 {
		cluster.Replaced = versions.Images{talos.APIServer: slices.MinFunc(cluster.APIServers, versions.Compare)}
	}
	slices.Sort(silent)
	return cluster, silent
}

// describeOtherVersion advises no upgrade that would be a downgrade from a Talos that this program does not know.
func describeOtherVersion(running string, n inventory.Node) string {
	if isAheadOf(running, n.TalosVersion) {
		return fmt.Sprintf("already installed with Talos %s, which is newer than %s", running, n.TalosVersion)
	}

	return fmt.Sprintf("already installed with Talos %s, not %s: use %s to change the version", running, n.TalosVersion, advice.Upgrade.Of(n.Cluster).Inline())
}

// isAheadOf reports whether a running Talos is newer than the known ones, and than a wanted one.
func isAheadOf(running, wanted string) bool {
	number, _ := release.Parse(running)

	return release.JudgeTalos(number.Major, number.Minor) > release.Known && versions.Compare(running, wanted) > 0
}

type nodeAt struct {
	node inventory.Node
	host string
}

// stayingControlPlanes returns those of the plan that run a config and keep it, and those that the plan has not observed.
func (pl *planner) stayingControlPlanes(plan Plan, known *machines.Known) (staying []nodeAt) {
	planned := map[string]PlanNode{}
	for _, p := range plan.Nodes {
		planned[p.Node] = p
	}
	observer := pl.env.observer(known)
	for _, n := range pl.env.current().of(plan.Cluster) {
		switch p := planned[n.Name]; {
		case p.correction != nil:
		case p.configured != nil:
			if p.role == observation.ControlPlane && (!p.Reinstall || p.failure != nil) {
				staying = append(staying, nodeAt{n, p.host})
			}
		case p.Action != "" && p.Action != api.ActionSkip, n.MachineType() == "worker", observation.Removed(known, n):
		case observer.PlannedRole(n) == observation.ControlPlane:
			if host := cmp.Or(n.IP, known.Find(n, identity.Facts{}).Address); host != "" {
				staying = append(staying, nodeAt{n, host})
			}
		}
	}
	return staying
}
