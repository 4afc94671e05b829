package standins

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/talos-provision/provision/e2e/support/kubeapps"
)

// RookNamespace has Rook's objects.
const RookNamespace = "rook-ceph"

// RookOptions are the settings for StartRook.
type RookOptions struct {
	// Nodes have an OSD, a monitor and a copy of the data each.
	Nodes            []string
	ManagePodBudgets bool
	// Forgotten are hosts whose blocking budget has stayed behind, because their OSDs were removed or ManagePodBudgets was
	// switched off during a drain (handleInactiveDrains in disruption/clusterdisruption/osd.go, and reconcile.go).
	Forgotten []string
	// Warnings last, and are given by the names of Ceph's health checks.
	Warnings map[string]string
	// ChecksLate is the worst timing of Rook's interval: it sees nothing of an outage until most of the recovery is over.
	ChecksLate bool
}

// Rook follows pkg/operator/ceph of github.com/rook/rook.
type Rook struct {
	*Data
	state rookState
}

type rookState struct {
	RookOptions
	Hosts []*cephHost
	// Draining is the failure domain that has lost its OSD, until all placement groups are clean.
	Draining string
	// MonitorsAllowed is maxUnavailable of the monitors' budget.
	MonitorsAllowed int

	Health, LastChecked string
	Details             map[string]string
	checked             time.Time
	// objects grows, as clients write.
	objects int
}

type cephHost struct {
	Node, Monitor string
	HasCephPods   bool
}

// StartRook returns when Ceph is healthy.
func (c *Cluster) StartRook(t testing.TB, o RookOptions) *Rook {
	t.Helper()
	r := &Rook{Data: c.newData(o.Nodes), state: rookState{RookOptions: o, objects: 1200}}
	for i, node := range o.Nodes {
		r.state.Hosts = append(r.state.Hosts, &cephHost{Node: node, Monitor: string(rune('a' + i))})
	}

	c.run(t, &operator{namespace: RookNamespace, manifest: loadManifest(t, "rook.yaml"), state: &r.state, step: r.step})
	c.Apps.Set(RookNamespace, r.behave)
	c.addDriver(t, "rook-ceph.rbd.csi.ceph.com")

	const daemonsOfHost, managers = 4, 2
	c.AwaitReady(t, RookNamespace, daemonsOfHost*len(o.Nodes)+managers)
	r.AwaitCheck(t)

	return r
}

// AwaitCheck waits until the status of the CephCluster shows the present.
func (r *Rook) AwaitCheck(t testing.TB) {
	t.Helper()
	began := time.Now()
	r.cluster.await(t, "a check of Ceph", func(view) bool { return r.state.checked.After(began.Add(period)) })
}

// behave crashes an OSD whose disk has failed.
func (r *Rook) behave(pod *corev1.Pod, _ int) kubeapps.State {
	isLost := func() bool { return r.findReplica(pod.Spec.NodeName).isLost }
	if pod.Labels["app"] == "rook-ceph-osd" && read(r.cluster, isLost) {
		return kubeapps.Crashing
	}

	return kubeapps.Ready
}

func (r *Rook) step(_ context.Context, v view) {
	r.observe(v.now, func(node string) string {
		return v.identifyProcess(v.findServing(RookNamespace, labels.Set{"topology-location-host": node}))
	})

	var quorum []string
	for _, host := range r.state.Hosts {
		host.HasCephPods = hasCephPods(v, host.Node)
		if v.findServing(RookNamespace, labels.Set{"mon": host.Monitor}) != nil {
			quorum = append(quorum, host.Monitor)
		}
	}

	r.planBudgets(len(quorum))
	if r.isCheckDue(v.now) {
		r.checkStatus(v.now, quorum)
	}
}

// hasCephPods decides whether a node keeps its crash collector and exporter (cluster/nodedaemon/reconcile.go).
func hasCephPods(v view, node string) bool {
	return slices.ContainsFunc(v.selectPods(RookNamespace, nil), func(pod *corev1.Pod) bool {
		return pod.Spec.NodeName == node && pod.Labels["ceph_daemon_type"] != ""
	})
}

// planBudgets follows disruption/clusterdisruption/osd.go and cluster/mon/drain.go.
func (r *Rook) planBudgets(monitorsUp int) {
	r.state.MonitorsAllowed = max(0, 1-(len(r.state.Hosts)-monitorsUp))

	away := slices.IndexFunc(r.replicas, (*replica).IsAway)
	switch {
	case r.countCurrent() == len(r.replicas):
		r.state.Draining = ""
	case r.state.Draining == "" && away >= 0 && r.state.ManagePodBudgets:
		r.state.Draining = r.replicas[away].Node
	}
}

// isCheckDue has an interval of a second for Rook's minute (cluster/cephstatus.go).
func (r *Rook) isCheckDue(now time.Time) bool {
	isEarly := slices.ContainsFunc(r.replicas, func(c *replica) bool { return !c.isLost && c.Progress < 0.8 })
	if r.state.ChecksLate && r.isWatched && isEarly {
		return false
	}

	return now.Sub(r.state.checked) >= time.Second
}

// checkStatus has the summaries that `ceph health` prints.
func (r *Rook) checkStatus(now time.Time, quorum []string) {
	s := &r.state
	s.checked, s.LastChecked = now, formatTime(now)
	s.objects++
	s.Details = r.describeData()

	if down := len(s.Hosts) - len(quorum); down > 0 {
		s.Details["MON_DOWN"] = fmt.Sprintf("%d/%d mons down, quorum %s", down, len(s.Hosts), strings.Join(quorum, ","))
	}
	if s.Draining != "" {
		s.Details["OSD_FLAGS"] = "1 OSDs or CRUSH {nodes, device-classes} have {NOUP,NODOWN,NOIN,NOOUT} flags set"
	}
	for name, message := range s.Warnings {
		s.Details[name] = message
	}

	s.Health = "HEALTH_OK"
	if len(s.Details) > 0 {
		s.Health = "HEALTH_WARN"
	}
}

func (r *Rook) describeData() map[string]string {
	const groups = 33
	down, degraded := 0, 0
	for _, c := range r.replicas {
		if c.IsAway() {
			down++
			degraded += r.state.objects
		} else if !c.IsCurrent() {
			degraded += 1 + int((1-c.Progress)*float64(r.state.objects)/4) // only what was written meanwhile
		}
	}

	details := map[string]string{}
	if degraded > 0 {
		all := r.state.objects * len(r.replicas)
		share := 100 * float64(degraded) / float64(all)
		details["PG_DEGRADED"] = fmt.Sprintf("Degraded data redundancy: %d/%d objects degraded (%.3f%%), %d pgs degraded", degraded, all, share, groups)
	}

	if down > 0 {
		hosts := "hosts"
		if down == 1 {
			hosts = "host"
		}

		details["PG_DEGRADED"] += fmt.Sprintf(", %d pgs undersized", groups)
		details["OSD_DOWN"] = fmt.Sprintf("%d osds down", down)
		details["OSD_HOST_DOWN"] = fmt.Sprintf("%d %s (%d osds) down", down, hosts, down)
	}

	return details
}
