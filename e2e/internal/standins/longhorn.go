package standins

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/labels"
)

// LonghornNamespace has Longhorn's objects.
const LonghornNamespace = "longhorn-system"

// DrainPolicy is a value of Longhorn's setting node-drain-policy (types/setting.go).
type DrainPolicy string

// The policies that the stand-in knows. Only the last one moves replicas.
const (
	BlockIfLastReplica    DrainPolicy = "block-if-contains-last-replica"
	AllowIfReplicaStopped DrainPolicy = "allow-if-replica-is-stopped"
	AlwaysAllow           DrainPolicy = "always-allow"
	BlockForEviction      DrainPolicy = "block-for-eviction"
)

// Volume is a volume of Longhorn.
type Volume struct {
	Name string
	// Nodes have a replica each.
	Nodes []string
	// Wanted is numberOfReplicas. 0 means one for each of the Nodes.
	Wanted int
	// PodNode, if set, is the only node on which its pod may run.
	PodNode string
	// CopyTime is how long it takes to build a replica on another node.
	CopyTime time.Duration
	// Detached means that no pod uses it, and NeverUsed that none ever has.
	Detached, NeverUsed bool
}

// Longhorn follows the folder controller of github.com/longhorn/longhorn-manager.
type Longhorn struct {
	cluster *Cluster
	state   longhornState
}

type longhornState struct {
	Policy   DrainPolicy
	Managers map[string]*instanceManager
	Volumes  []*longhornVolume
}

type instanceManager struct {
	Name, State       string
	HasPod, HasBudget bool
	// retry is when its failed pod is created again.
	retry time.Time
}

type longhornVolume struct {
	Volume
	// AttachedTo is the node of the pod that uses it, and of its engine.
	AttachedTo string
	// Pod is the last one that has used it.
	Pod string
	// Leaving is the node whose replica is being evicted.
	Leaving string
	data    *Data
}

func (v *longhornVolume) Replicas() []*replica { return v.data.replicas }

// Unscheduled counts the replicas for which there is no node.
func (v *longhornVolume) Unscheduled() int { return max(0, v.Wanted-len(v.data.replicas)) }

// StartLonghorn runs an instance manager on each of the nodes, and returns when the volumes are healthy.
func (c *Cluster) StartLonghorn(t testing.TB, nodes []string, volumes ...Volume) *Longhorn {
	t.Helper()
	l := &Longhorn{cluster: c, state: longhornState{Policy: BlockIfLastReplica, Managers: map[string]*instanceManager{}}}
	for _, node := range nodes {
		hash := sha256.Sum256([]byte(node))
		l.state.Managers[node] = &instanceManager{Name: fmt.Sprintf("instance-manager-%x", hash[:16])}
	}

	for _, volume := range volumes {
		l.state.Volumes = append(l.state.Volumes, c.newLonghornVolume(volume))
	}

	c.run(t, &operator{namespace: LonghornNamespace, manifest: loadManifest(t, "longhorn.yaml"), state: &l.state, step: l.step})
	c.run(t, &operator{namespace: "longhorn-clients", manifest: loadManifest(t, "longhorn-clients.yaml"), state: &l.state})
	c.addDriver(t, "driver.longhorn.io")

	c.AwaitReady(t, LonghornNamespace, len(nodes))
	c.await(t, "the volumes of Longhorn", func(view) bool {
		return !slices.ContainsFunc(l.state.Volumes, func(v *longhornVolume) bool { return !v.Detached && !v.data.isWatched })
	})

	return l
}

func (c *Cluster) newLonghornVolume(volume Volume) *longhornVolume {
	volume.Detached = volume.Detached || volume.NeverUsed
	volume.Wanted = cmp.Or(volume.Wanted, len(volume.Nodes))
	data := c.newData(volume.Nodes)

	if volume.Detached && !volume.NeverUsed {
		for _, r := range data.replicas {
			r.process, r.Progress, r.HealthyAt = "earlier", 1, formatTime(time.Now())
		}
	}

	return &longhornVolume{Volume: volume, data: data}
}

// AddVolume creates a volume, and does not wait for it.
func (l *Longhorn) AddVolume(volume Volume) {
	l.cluster.change(func() { l.state.Volumes = append(l.state.Volumes, l.cluster.newLonghornVolume(volume)) })
}

// Data returns the account of a volume.
func (l *Longhorn) Data(volume string) *Data {
	i := slices.IndexFunc(l.state.Volumes, func(v *longhornVolume) bool { return v.Name == volume })

	return l.state.Volumes[i].data
}

// NameManager returns the name of a node's instance manager, its pod and its budget.
func (l *Longhorn) NameManager(node string) string { return l.state.Managers[node].Name }

// SetPolicy returns when the Setting has the value.
func (l *Longhorn) SetPolicy(t testing.TB, policy DrainPolicy) {
	t.Helper()
	l.cluster.change(func() { l.state.Policy = policy })
	l.cluster.AwaitRound(t)
}

func (l *Longhorn) step(_ context.Context, v view) {
	for _, volume := range l.state.Volumes {
		volume.AttachedTo = ""
		client := v.findServing("longhorn-clients", labels.Set{"app": volume.Name})

		// Nothing is written to a detached volume, so its replicas neither fail nor are rebuilt.
		if client != nil {
			volume.AttachedTo, volume.Pod = client.Spec.NodeName, client.Name
			l.evictReplica(v, volume)
			volume.data.observe(v.now, func(node string) string {
				return v.identifyProcess(v.findPod(LonghornNamespace, l.NameManager(node)))
			})
		}
	}

	for node, manager := range l.state.Managers {
		manager.planPod(v, node)
	}

	for node, manager := range l.state.Managers {
		if manager.State == "running" {
			manager.HasBudget = v.isSchedulable(node) || manager.HasBudget && !l.canDeleteBudget(v, node)
		}
	}
}

// evictReplica follows shouldEvictReplica in node_controller.go, and EvictReplicas in volume_controller.go.
func (l *Longhorn) evictReplica(v view, volume *longhornVolume) {
	data := volume.data
	i := slices.IndexFunc(data.replicas, func(r *replica) bool { return v.isUp(r.Node) && !v.isSchedulable(r.Node) })
	if i < 0 || l.state.Policy != BlockForEviction {
		volume.Leaving = ""
		return
	}
	volume.Leaving = data.replicas[i].Node

	nodes := slices.Sorted(maps.Keys(l.state.Managers))
	free := slices.IndexFunc(nodes, func(node string) bool { return v.isSchedulable(node) && data.findReplica(node) == nil })
	switch {
	case data.countCurrent() > volume.Wanted:
		data.replicas = slices.Delete(data.replicas, i, i+1)
	case len(data.replicas) == volume.Wanted && free >= 0:
		data.replicas = append(data.replicas, &replica{Node: nodes[free], recovery: volume.CopyTime})
	}
}

// planPod follows handlePod in instance_manager_controller.go.
func (m *instanceManager) planPod(v view, node string) {
	pod := v.findPod(LonghornNamespace, m.Name)

	switch {
	case hasFailed(pod):
		m.State, m.HasPod, m.retry = "error", false, v.now.Add(2*time.Second)
	case pod == nil:
		m.State, m.HasPod = "error", v.isSchedulable(node) && v.now.After(m.retry)
	case v.isServing(pod):
		m.State = "running"
	default:
		m.State = "starting"
	}
}

// canDeleteBudget follows canDeleteInstanceManagerPDB in instance_manager_controller.go.
func (l *Longhorn) canDeleteBudget(v view, node string) bool {
	isProtected := func(peer *replica) bool {
		manager := l.state.Managers[peer.Node]
		return peer.IsCurrent() && v.isSchedulable(peer.Node) && manager.State == "running" && manager.HasBudget
	}

	for _, volume := range l.state.Volumes {
		isAllowed := l.state.Policy == AlwaysAllow || l.state.Policy == AllowIfReplicaStopped && volume.AttachedTo == ""
		hasData := volume.data.findReplica(node) != nil && !volume.NeverUsed
		isLastCopy := hasData && !slices.ContainsFunc(volume.Replicas(), isProtected)
		mustMove := l.state.Policy == BlockForEviction && volume.data.findReplica(node) != nil

		if volume.AttachedTo == node || mustMove || isLastCopy && !isAllowed {
			return false
		}
	}

	return true
}

// Robustness follows ReconcileEngineReplicaState in volume_controller.go.
func (v *longhornVolume) Robustness() string {
	switch current := v.data.countCurrent(); {
	case v.AttachedTo == "":
		return "unknown"
	case current == 0:
		return "faulted"
	case current < v.Wanted:
		return "degraded"
	default:
		return "healthy"
	}
}
