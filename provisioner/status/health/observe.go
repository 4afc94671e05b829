package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/sweep"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// callTimeout limits a request to Kubernetes or etcd. Neither answers without a quorum.
const callTimeout = 5 * time.Second

// newSweep takes the members from the observer, which has located them as a job does.
func (r *Cluster) newSweep() *sweep.Cluster {
	c := &sweep.Cluster{Name: r.Name, Timeout: callTimeout, Turns: make(chan struct{}, 1), Outsiders: r.listIssuers(r.omittedControlPlanes())}

	for _, n := range r.nodes {
		m := &sweep.Member{
			Node: n.Node, Talos: r.admin, Directory: r.admin, Host: n.address(), IsLocated: true, ControlPlane: n.runsAs() == roleControlPlane,
			Running: n.running(), Read: func(context.Context, string) talos.Running { return n.running() },
		}
		if n.machine != nil {
			m.Known, m.Record, m.IsStale = n.machine.Known, n.machine.Record, n.machine.Stale() != nil
		}

		c.Members = append(c.Members, m)
	}

	return c
}

func (r *Cluster) listIssuers(hosts []string) []sweep.Issuer {
	issuers := make([]sweep.Issuer, 0, len(hosts))
	for _, host := range hosts {
		issuers = append(issuers, sweep.Issuer{Host: host, Directory: r.admin})
	}

	return issuers
}

// indexNodes returns the Node objects by name, or nil if this host cannot list them. It lists them unless the sweep has.
func (r *Cluster) indexNodes(ctx context.Context) map[string]workloads.KubernetesNode {
	if !r.swept.Listed && r.swept.NodesErr == nil {
		r.swept.ReadNodes(ctx)
	}
	if !r.swept.Listed {
		return nil
	}

	objects := make(map[string]workloads.KubernetesNode, len(r.swept.Nodes))
	for _, object := range r.swept.Nodes {
		objects[object.Name] = object
	}

	return objects
}

// running returns what the node's Talos has reported.
func (m member) running() talos.Running {
	switch {
	case m.machine == nil || m.machine.Host == "":
		return talos.Running{State: talos.Configured, Err: errNoAddress} // not known to be down
	case m.machine.Probe.State != talos.Configured:
		return talos.Running{Host: m.address(), State: m.machine.Probe.State, Err: m.machine.Probe.Err}
	}
	return m.machine.Running
}

// installed reports whether the state knows the machine as one of this cluster.
func (m member) installed() bool { return m.machine != nil && m.machine.Known.InstalledInCluster() }

var errNoAddress = errors.New("the inventory has no ip, and its cluster does not list it")

// observeCluster adds etcd, the Node objects, the pods of the network and the storage to what the nodes have reported.
func (r *Cluster) observeCluster(ctx context.Context) verdict.Observation {
	r.swept.Sweep(ctx, sweep.Options{})
	r.swept.ReadPods(ctx)
	r.swept.ReadStorage(ctx)

	o := r.swept.Observation()
	o.RotationPass = r.rotationPass
	o.Partial = slices.ContainsFunc(r.nodes, func(n member) bool { return n.runsAs() == "" }) || slices.ContainsFunc(r.omitted, mayBeControlPlane)

	return o
}
