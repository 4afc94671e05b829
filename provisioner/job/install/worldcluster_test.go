package install

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// cluster is an emulated Talos cluster, and what the inventory has about it. The world's lock protects it.
type cluster struct {
	// talosconfig, configs and labels say what the inventory has. endpoints are those of the talosconfig.
	talosconfig, configs, labels bool
	endpoints                    []string
	// discovery means that every node lists all others. Without it, only etcd lists its members.
	discovery bool

	// guards is nil outside of the model.
	guards *guardTruth

	etcd []etcdMember
	// shaken is when a member of etcd last stopped for another reason than a deed of the program.
	shaken time.Time
}

// etcdMember stays in etcd until it is removed, also if its machine is wiped.
type etcdMember struct {
	talos.Member
	address string
	of      *machine
}

func (e etcdMember) hasData() bool { return e.of.system != nil && e.of.system.member == e.ID }
func (e etcdMember) runs() bool    { return e.hasData() && e.of.talos == configuredNow }

func (c *cluster) majority(is func(etcdMember) bool) bool {
	count := 0
	for _, e := range c.etcd {
		if is(e) {
			count++
		}
	}
	return count > len(c.etcd)/2
}

// quorate reports whether etcd works. keepsData reports whether it would, if all machines were running.
func (c *cluster) quorate() bool   { return c != nil && c.majority(etcdMember.runs) }
func (c *cluster) keepsData() bool { return c != nil && c.majority(etcdMember.hasData) }

// clusterOf returns the cluster of a machine's installation, or nil.
func (w *world) clusterOf(m *machine) *cluster {
	if m.system == nil {
		return nil
	}
	return w.clusters[m.system.cluster]
}

func (w *world) keepsData(m *machine) bool { return w.clusterOf(m).keepsData() }

// admit makes a control plane a member of etcd.
func (w *world) admit(m *machine) {
	w.members++
	m.system.member = w.members
	c := w.clusterOf(m)
	member := talos.Member{ID: w.members, Hostname: m.system.hostname, PeerURLs: []string{"https://" + m.address + ":2380"}}
	c.etcd = append(c.etcd, etcdMember{member, m.address, m})
	w.stirred = time.Now()
}

// join lets the control planes without data join etcd. It refuses a peer URL that a member has already
// (etcd, ErrPeerURLexists).
func (w *world) join() {
	for _, m := range w.machines {
		c := w.clusterOf(m)
		if c.quorate() && m.talos == configuredNow && m.system.controlPlane && m.system.member == 0 &&
			!slices.ContainsFunc(c.etcd, func(e etcdMember) bool { return e.address == m.address }) {
			w.admit(m)
		}
	}
	for _, m := range w.machines {
		if m.talos == configuredNow && w.clusterOf(m).quorate() {
			m.system.hasJoined = true
		}
	}
}

// runInstallation ends a boot with the config on the disk. An empty version is that on the disk. The
// caller has the lock.
func (w *world) runInstallation(m *machine, version string) {
	m.talos, m.ready, m.version, w.stirred = configuredNow, true, version, time.Now()
	if m.system == nil {
		return
	}
	if m.address = m.system.address; version == "" {
		m.version = m.system.version
	}
	w.join()
}

// votes reports whether a machine runs a member of etcd.
func (w *world) votes(m *machine) bool {
	c := w.clusterOf(m)
	return c != nil && slices.ContainsFunc(c.etcd, func(e etcdMember) bool { return e.of == m && e.runs() })
}

// listedBy returns the members of its cluster that a running node knows of.
func (w *world) listedBy(asked *machine) (listed []*machine) {
	c := w.clusterOf(asked)
	for _, m := range w.machines {
		voter := slices.ContainsFunc(c.etcd, func(e etcdMember) bool { return e.of == m && e.hasData() })
		if w.clusterOf(m) == c && (c.discovery && m.talos == configuredNow || voter && w.votes(asked) && c.quorate()) {
			listed = append(listed, m)
		}
	}
	return listed
}

// kubernetes is the API of a cluster, for the controller of one epoch.
type kubernetes struct {
	w       *world
	cluster string
	epoch   int
}

func (k kubernetes) Nodes(context.Context) (nodes []workloads.KubernetesNode, err error) {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	if !k.w.clusters[k.cluster].quorate() {
		return nil, errSilent
	}
	for _, m := range k.w.machines {
		if s := m.system; s != nil && s.cluster == k.cluster {
			nodes = append(nodes, workloads.KubernetesNode{Name: s.hostname, Addresses: []string{s.address}, Ready: m.talos == configuredNow})
		}
	}
	return nodes, nil
}

func (kubernetes) Workloads() workloads.API                           { return nil }
func (kubernetes) Attached(context.Context, string) ([]string, error) { return nil, nil }
func (kubernetes) DeleteNode(context.Context, string) error           { return nil }

func (kubernetes) Version(context.Context) (string, error) { return "v1.35.0", nil }

func (kubernetes) ProbeKubelet(context.Context, string) error { return nil }

func (kubernetes) MirrorPods(context.Context, string) (map[string]string, error) { return nil, nil }

func (kubernetes) CheckDrains(context.Context) (all, unevictable map[string][]string, err error) {
	return map[string][]string{}, nil, nil
}

func (kubernetes) RunProbePod(context.Context, workloads.ProbePod) error { return nil }
func (kubernetes) NodeStatus(context.Context, string) (workloads.NodeStatus, error) {
	return workloads.NodeStatus{}, nil
}
