// Package health asks a running cluster how it is, and compares its nodes with the inventory. It changes
// nothing.
package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/sweep"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/talos"
)

// member is a node of a running cluster.
type member struct {
	inventory.Node
	role   string // controlplane, worker, or "" without a machine config
	config machineconfig.Config
	// missing says which patch this host lacks, or which value the node lacks. The node has no config then, and is not compared.
	missing error
	// machine is nil until the cluster was observed.
	machine *observation.Machine
}

// address returns where the node is asked, or "".
func (m member) address() string {
	if m.machine == nil {
		return m.IP
	}
	return m.machine.Address()
}

// runsAs returns the role that the node has, or else the one that it is to have.
func (m member) runsAs() string {
	if m.machine != nil && m.machine.Role != observation.UnknownRole {
		return string(m.machine.Role)
	}
	return m.role
}

const roleControlPlane, roleWorker = "controlplane", "worker"

// Cluster is a cluster of the inventory whose nodes can be asked.
type Cluster struct {
	Name     string
	nodes    []member
	admin    live.Talos
	observer *observation.Observer
	pending  pending.Book
	accesses *machineconfig.Accesses
	// uninstalled are no members, although the inventory wants them installed and has all that they need.
	uninstalled []member
	// removed has a warning for each such node that is still on hold after its removal.
	removed []verdict.Finding
	// checkedBy is the control plane that was last asked for Talos' health check.
	checkedBy string
	// peers is the whole inventory, and omitted are the cluster's nodes that it was not opened with.
	peers, omitted []inventory.Node
	// swept has the members of the last observation.
	swept *sweep.Cluster
	// objects lists the Nodes at most once after each observation.
	objects func() map[string]workloads.KubernetesNode
	// restarted also asks only once.
	restarted func(workloads.Restart) bool
	// seen and verdict are the results of the last Inspect.
	seen      verdict.Observation
	verdict   verdict.Verdict
	unmanaged []api.UnmanagedMember
	// rotationPass is that of the unfinished rotation in the secrets bundle, or "".
	rotationPass string
	// unchecked means that no control plane has run the last Check.
	unchecked bool
}

// ListNodes returns the nodes that the cluster was opened with. After an observation, it only has the members.
func (r *Cluster) ListNodes() []inventory.Node {
	nodes := make([]inventory.Node, 0, len(r.nodes))
	for _, n := range r.nodes {
		nodes = append(nodes, n.Node)
	}

	return nodes
}

// SetMachines tells the cluster what the state knows, such as the nodes that were removed.
func (r *Cluster) SetMachines(known *machines.Known) { r.observer.Known = known }

// SetPending tells the cluster which config keys rollouts have left pending.
func (r *Cluster) SetPending(book pending.Book) { r.pending = book }

// observe finds the nodes, and leaves out those that are no members.
func (r *Cluster) observe(ctx context.Context) error {
	targets := make([]observation.Target, 0, len(r.nodes))
	for _, n := range r.nodes {
		targets = append(targets, observation.Target{Node: n.Node})
	}
	observed, err := r.observer.Observe(ctx, targets...)
	for i, m := range observed {
		r.nodes[i].machine = m
		switch {
		case !m.Node.Install || m.Member() || m.Unfinished:
		case observation.Removed(r.observer.Known, m.Node): // no drift yet, so that a script can check the cluster after a removal
			r.removed = append(r.removed, verdict.WarnOfRemoved(m.Node.Name))
		default:
			r.uninstalled = append(r.uninstalled, r.nodes[i])
		}
	}
	r.nodes = slices.DeleteFunc(r.nodes, func(n member) bool { return n.machine != nil && !n.machine.Member() })
	r.swept = r.newSweep()
	r.restarted = pending.CacheRestarted(func(restart workloads.Restart) bool {
		return r.objects() != nil && r.swept.API.HasRestarted(ctx, restart)
	})
	r.objects = sync.OnceValue(func() map[string]workloads.KubernetesNode { return r.indexNodes(ctx) })
	return err
}

// ErrNoControlPlane means that the inventory does not say where a control plane node can be asked.
var ErrNoControlPlane = errors.New("no control plane node")

// Open reads the machine configs of a cluster's nodes, and the talosconfig that the inventory names. It
// contacts no node.
func Open(name string, nodes []inventory.Node, source machineconfig.Source) (*Cluster, error) {
	return OpenWith(name, nodes, source, nil)
}

// OpenWith is Open with credentials that replace the inventory's, unless they are nil.
func OpenWith(name string, nodes []inventory.Node, source machineconfig.Source, access *talos.Access) (*Cluster, error) {
	running := &Cluster{Name: name, accesses: machineconfig.NewAccesses(source)}
	configs, err := running.readConfigs(nodes, source)
	for i := 0; i < len(nodes) && access == nil && err == nil; i++ {
		access, err = running.accesses.Of(nodes[i])
	}
	if err != nil {
		return nil, err
	}
	if access == nil {
		return nil, fmt.Errorf("the inventory has no credentials for the Talos API of %s: set talosconfig in the cluster's _defaults.yaml", name)
	}
	if i := slices.IndexFunc(running.nodes, func(n member) bool { return n.GeneratesConfig() && n.missing == nil }); i >= 0 {
		if b, err := source.Bundle(nodes[i]); err == nil && b.Rotation != nil { // its config was generated from it
			running.rotationPass = string(b.Rotation.Pass)
		}
	}
	admin := talos.Admin{Access: access}
	running.admin = admin
	running.observer = &observation.Observer{
		Fleet: observation.NewFleet(nodes), Known: machines.New(nil, nil), Probe: talos.Prober{}.Probe,
		Admin: func(inventory.Node) observation.Admin { return admin }, Config: configs,
		Nodes: func(ctx context.Context, _ inventory.Node, controlPlane string) ([]observation.Registration, error) {
			return observation.ListNodes(ctx, admin, controlPlane)
		},
	}
	return running, nil
}

// readConfigs makes the members, on all processors. It returns an Observer.Config.
func (r *Cluster) readConfigs(nodes []inventory.Node, source machineconfig.Source) (func(inventory.Node) (machineconfig.Config, bool), error) {
	r.nodes = make([]member, len(nodes))
	failures := make([]error, len(nodes))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, n := range nodes {
		group.Go(func() error {
			config, ok, err := source.Read(n)
			r.nodes[i], failures[i] = member{Node: n, config: config}, err
			switch p, is := errors.AsType[*machineconfig.Problem](err); {
			case is && (p.Finding.Rule == inventory.RuleConfigMissing && n.MachineType() != "" || len(machineconfig.Lacking(n, config)) > 0):
				r.nodes[i].role, r.nodes[i].missing, failures[i] = n.MachineType(), err, nil
			case ok && config.ControlPlane():
				r.nodes[i].role = roleControlPlane
			case ok:
				r.nodes[i].role = roleWorker
			}
			return nil
		})
	}
	_ = group.Wait() // the error of the first node is returned, and not the quickest one
	byID := make(map[string]member, len(nodes))
	for _, m := range r.nodes {
		byID[m.ID()] = m
	}
	return func(n inventory.Node) (machineconfig.Config, bool) {
		return byID[n.ID()].config, byID[n.ID()].config.Data() != nil
	}, cmp.Or(failures...)
}

// addresses returns the IP addresses of the control plane nodes, or of the other nodes.
func (r *Cluster) addresses(controlPlane bool) []string {
	var hosts []string
	for _, n := range r.nodes {
		// Talos expects a Node object of each worker that it is told about.
		registers := n.machine == nil || !n.machine.Running.Kubernetes.Unregistered
		if (n.runsAs() == roleControlPlane) == controlPlane && n.address() != "" && (controlPlane || registers) {
			hosts = append(hosts, n.address())
		}
	}
	return hosts
}

// controlPlanes returns the addresses of the nodes that may be control plane nodes. Without machine
// configs, these are all nodes.
func (r *Cluster) controlPlanes() ([]string, error) {
	hosts := r.addresses(true)
	if !slices.ContainsFunc(r.nodes, func(n member) bool { return n.runsAs() != "" }) {
		hosts = r.addresses(false)
	}
	if hosts = append(hosts, r.omittedControlPlanes()...); len(hosts) == 0 {
		return nil, fmt.Errorf("%w of %s has an ip in the inventory", ErrNoControlPlane, r.Name)
	}
	return hosts, nil
}

// askControlPlane asks one control plane node after the other until one answers. If none does, it returns
// the errors of all.
func (r *Cluster) askControlPlane(ctx context.Context, ask func(host string) error) error {
	hosts, err := r.controlPlanes()
	if err != nil {
		return err
	}
	var failures []error
	for _, host := range hosts {
		err := ask(host)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failures = append(failures, fmt.Errorf("%s: %w", host, err))
	}
	return errors.Join(failures...)
}

// Kubeconfig returns an administrator's kubeconfig from the first control plane node that answers.
func (r *Cluster) Kubeconfig(ctx context.Context) (config []byte, err error) {
	if _, err := r.controlPlanes(); err != nil {
		if err := r.observe(ctx); err != nil {
			return nil, err
		}
	}
	hosts, err := r.controlPlanes()
	if err != nil {
		return nil, err
	}
	config, _, err = sweep.FetchKubeconfig(ctx, r.listIssuers(hosts))
	return config, cmp.Or(ctx.Err(), err)
}
