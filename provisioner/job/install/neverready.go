package install

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A node that has never been Ready has no work that a rollout's gates would protect. Both the state and the node must say
// so, because it may have become Ready while no run was looking (I14).

const (
	// cniCache is created on EPHEMERAL when the first pod gets its network (containernetworking/cni, libcni/api.go).
	// Talos itself creates the directory above it.
	cniCache = "/var/lib/cni/results"
	// etcdData is created when etcd starts for the first time.
	etcdData = constants.EtcdDataPath + "/member"
)

// installingOn returns a copy of the unfinished installation of a machine, or nil.
func installingOn(machine machines.Found) *record.Installing {
	if machine.Installing == nil || machine.Doubt() != "" {
		return nil
	}
	return new(*machine.Installing)
}

// installingAt returns what to store about the node's installation together with a record.
func installingAt(n *node, r store.Node) *record.Installing {
	isEmpty := lifecycle.State(r.State) == lifecycle.Maintenance && step(r.Step) != stepApplying
	if n.installing == nil || isEmpty || lifecycle.State(r.State) == lifecycle.Ready {
		return nil
	}
	return new(*n.installing)
}

func mayHaveFile(ctx context.Context, admin Admin, host, path string) bool {
	has, err := admin.HasFile(ctx, host, path)
	return has || err != nil
}

func mayHaveWorked(ctx context.Context, admin Admin, host string, running talos.Running) bool {
	return running.Kubernetes.Ready || notReady(running) == "" || mayHaveFile(ctx, admin, host, cniCache)
}

func isNeverReady(ctx context.Context, admin Admin, m *observation.Machine) bool {
	return m.System == observation.Configured && installingOn(m.Known) != nil && !mayHaveWorked(ctx, admin, m.Host, m.Running)
}

func (env *environment) observeCluster(ctx context.Context, cluster string, known *machines.Known) ([]*observation.Machine, error) {
	nodes := env.current().of(cluster)
	targets := make([]observation.Target, 0, len(nodes))
	for _, n := range nodes {
		targets = append(targets, observation.Target{Node: n, NoBMC: true})
	}
	return env.observer(known).Observe(ctx, targets...)
}

// hasNeverWorked reports whether no node of a cluster has been Ready. Only then may the members of its etcd restart together.
func (pl *planner) hasNeverWorked(ctx context.Context, cluster string, known *machines.Known) bool {
	observed, err := pl.env.observeCluster(ctx, cluster, known)
	for _, m := range observed {
		// A worker is silent until a control plane has signed its certificate.
		unused := m.Known.Installed() == "" || installingOn(m.Known) != nil
		isNewWorker := m.System == observation.Silent && m.Role == observation.Worker && unused
		if m.System != observation.Maintenance && !isNewWorker && !isNeverReady(ctx, pl.env.adminOf(m.Node), m) {
			return false
		}
	}
	return err == nil
}

// awaitsFirstEtcd reports whether a node still waits for the bootstrap of its cluster, so that its wipe takes nothing from that.
func (pl *planner) awaitsFirstEtcd(ctx context.Context, m *observation.Machine) bool {
	admin := pl.env.adminOf(m.Node)
	if showsEtcd(m.Running) || m.Etcd.Member == observation.Yes || !isNeverReady(ctx, admin, m) {
		return false
	}
	return pl.env.knowsNoEtcd(m.Node.Cluster) && !mayHaveFile(ctx, admin, m.Host, etcdData)
}

func (env *environment) knowsNoEtcd(name string) bool {
	cluster, err := env.registry().Identify(name)
	return err == nil && cluster.EtcdSince.IsZero()
}

// explainEtcdHold replaces the advice to bring other control planes back, if none was ever up. A silent node cannot prove that.
func (pl *planner) explainEtcdHold(p PlanNode, m *observation.Machine) PlanNode {
	isNew := m.System == observation.Silent && installingOn(m.Known) != nil && m.Etcd.Member != observation.Yes
	if p.Cause != api.CauseEtcd || !isNew || !pl.env.knowsNoEtcd(p.Cluster) {
		return p
	}
	f := held(api.CauseEtcd, "it does not respond, so it cannot show that it has no etcd data; the state knows no etcd of %s", p.Cluster)
	f.Hint = "unless the cluster was bootstrapped by other means, repeat this command with --accept-data-loss"
	return p.refuse(f)
}

// permitChange returns the failure for a node that has been held or swapped since the plan (I15).
func (pm *permits) permitChange(ctx context.Context) error {
	_, err := pm.preflight(ctx, preflight.Adopt)
	return err
}
