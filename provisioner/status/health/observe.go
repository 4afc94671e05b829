package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/talos"
)

// callTimeout limits a request to Kubernetes or etcd. Neither answers without a quorum.
const callTimeout = 5 * time.Second

// connection is the Kubernetes API, and the control plane that has issued its kubeconfig.
type connection struct {
	api  *kubernetes.Cluster
	host string
}

// connect returns nil if no control plane issues a kubeconfig. The nodes must have been observed.
func (r *Cluster) connect(ctx context.Context) *connection {
	var hosts []string
	for _, n := range r.nodes {
		if n.serves() {
			hosts = append(hosts, n.address())
		}
	}
	hosts = append(hosts, r.omittedControlPlanes()...)
	const patience = time.Minute
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	for _, host := range hosts {
		kubeconfig, err := r.admin.Kubeconfig(ctx, host)
		if err != nil || kubernetes.SelfContained(kubeconfig) != nil {
			continue
		}
		api, err := kubernetes.Connect(kubeconfig, callTimeout)
		if err == nil { // each kubeconfig has the same endpoint
			return &connection{api, host}
		}
	}
	return nil
}

// listNodes returns the Node objects by name, or nil if this host cannot list them.
func (r *Cluster) listNodes(ctx context.Context) map[string]kubernetes.Node {
	c := r.connection()
	if c == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	listed, err := c.api.Nodes(ctx)
	if err != nil {
		return nil
	}
	objects := make(map[string]kubernetes.Node, len(listed))
	for _, object := range listed {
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

// serves reports whether the node is a control plane that answers for its cluster.
func (m member) serves() bool {
	return m.running().Reached && m.runsAs() == roleControlPlane && m.machine.Stale() == nil
}

// observeCluster adds etcd, the Node objects and the pods of the network to what the nodes have reported.
func (r *Cluster) observeCluster(ctx context.Context) verdict.Observation {
	objects := r.objects()
	o := verdict.Observation{Cluster: r.Name, Time: time.Now(), Listed: objects != nil, RotationPass: r.rotationPass}
	var planes []verdict.EtcdNode
	for _, n := range r.nodes {
		seen := verdict.Node{Name: n.Name, ControlPlane: n.runsAs() == roleControlPlane, Talos: verdict.AcceptFailures(n.Node, n.running()), Installed: n.installed()}
		if n.machine != nil && n.machine.Stale() != nil { // its Talos knows another etcd
			seen.Talos = talos.Running{Host: n.address()}
		}
		if n.machine != nil {
			hold := n.machine.Known.Hold
			seen.Held = hold != nil && !hold.Removed
			seen.Boot = n.machine.Known.Boot
			seen.Fallback = n.machine.Known.FallbackRemedy()
		}
		if key, same, why := identity.Compare([]identity.Facts{n.Facts()}, seen.Talos.Facts); key.OfOneNode() && !same {
			seen.Foreign = why
		}
		if object, listed := objects[seen.Talos.Kubernetes.Name]; listed {
			seen.Object = &verdict.Object{Name: object.Name, Addresses: object.Addresses, Ready: object.Ready, Pressure: object.Pressure, Cordoned: object.Ours}
			seen.Object.HasPodCIDR, seen.Object.NetworkUp = object.HasPodCIDR, object.NetworkUp
		}
		seen.PodErrors = verdict.ReadPodErrors(ctx, r.admin, seen.Talos)
		if n.serves() {
			planes = append(planes, verdict.EtcdNode{Name: n.Name, Host: n.address(), API: r.admin})
		}
		o.Nodes = append(o.Nodes, seen)
	}
	o.Partial = slices.ContainsFunc(r.nodes, func(n member) bool { return n.runsAs() == "" }) || slices.ContainsFunc(r.omitted, mayBeControlPlane)
	o.Etcd = verdict.SurveyEtcd(ctx, planes, max(len(planes), 1), callTimeout)
	if o.Listed {
		ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
		defer cancel()
		o.Network = o.SurveyNetwork(ctx, r.connection().api, r.admin, r.connection().host)
	}
	return o
}
