package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/cluster/sweep"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Survey looks at the whole cluster. It only fails if the nodes cannot be listed. A node that does not answer is
// part of the result. A run searches for it first. For a plan, the caller has just done that.
func (r *Runner) Survey(ctx context.Context) (Survey, error) {
	s, err := r.surveyMembers(ctx)
	if err != nil || !r.isRunning || r.o.Software.kind().OneNode { // such a kind observes its node by itself
		return s, err
	}

	if hasMoved, err := r.followSilent(ctx, s); err != nil || !hasMoved {
		return s, err
	}

	return r.surveyMembers(ctx)
}

func (r *Runner) surveyMembers(ctx context.Context) (Survey, error) {
	members, err := r.o.Members(ctx)
	if err != nil {
		return Survey{}, fmt.Errorf("list the nodes of %s: %w", r.o.Cluster, err)
	}
	s := Survey{Machines: make([]Machine, len(members))}
	c := r.newSweep(members)
	for i, m := range c.Members {
		m.Read = func(ctx context.Context, _ string) talos.Running {
			s.Machines[i] = r.surveyNode(ctx, members[i])
			return s.Machines[i].Running
		}
	}
	c.ListNodes = r.askKubernetes(ctx, &s)
	c.Sweep(ctx, sweep.Options{})
	r.rememberRoles(s.Machines)
	s.Etcd = c.Etcd
	if s.KubernetesErr = c.NodesErr; !r.o.NoDrain && s.KubernetesErr == nil {
		r.addKubernetes(ctx, &s, c)
	}
	return s, ctx.Err()
}

// newSweep takes the roles from earlier surveys, because a control plane must also count while it is unavailable.
func (r *Runner) newSweep(members []Member) *sweep.Cluster {
	c := &sweep.Cluster{Name: r.o.Cluster, Timeout: r.o.Timeouts.Call, Turns: make(chan struct{}, r.o.Parallel)}

	r.mu.Lock()
	defer r.mu.Unlock()

	for _, m := range members {
		c.Members = append(c.Members, &sweep.Member{
			Name: m.Name, Host: m.Host, IsLocated: true, ControlPlane: r.roles[m.Name] == ControlPlane, Talos: r.o.Talos,
		})
	}

	return c
}

// askKubernetes begins beside the nodes, so that the timeouts of a silent node and a silent API do not add up. The version comes
// first, because an API server still tells it without etcd, and a repair needs it. It is in the survey once await has returned.
func (r *Runner) askKubernetes(ctx context.Context, s *Survey) (await func(context.Context) ([]workloads.KubernetesNode, error)) {
	var (
		nodes  []workloads.KubernetesNode
		err    error
		asking sync.WaitGroup
	)

	if !r.o.NoDrain {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
			defer cancel()

			if s.Kubernetes, err = r.o.Kubernetes.Version(ctx); err == nil {
				nodes, err = r.o.Kubernetes.Nodes(ctx)
			}
		})
	}

	return func(context.Context) ([]workloads.KubernetesNode, error) {
		asking.Wait()

		return nodes, err
	}
}

// surveyNode asks one node.
func (r *Runner) surveyNode(ctx context.Context, m Member) Machine {
	machine := Machine{Member: m, ServesAPI: r.o.APIHost != "" && m.Host == r.o.APIHost}
	machine.Running = r.inspect(ctx, m.Host)
	if r.isLost(machine) {
		machine.Running.Role = m.Fallback.Role
	}
	if machine.Running.Reached {
		ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
		defer cancel()
		machine.Details, machine.DetailsErr = r.o.Talos.Details(ctx, m.Host)
	}
	return machine
}

// inspect looks at a node once. The client makes a new connection for it, because an old one may stay half open
// for a long time after a kexec (siderolabs/talos#14242).
func (r *Runner) inspect(ctx context.Context, host string) talos.Running {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	return r.excuseOtherCA(r.o.Talos.Inspect(ctx, host))
}

// rememberRoles fills in the roles of nodes that answered before and do not answer now. A control plane must also
// count while it is unavailable.
func (r *Runner) rememberRoles(machines []Machine) {
	r.mu.Lock()
	defer r.mu.Unlock()
	roles := map[string]string{}
	for i := range machines {
		m := &machines[i]
		m.Running.Role = cmp.Or(m.Running.Role, r.roles[m.Name])
		roles[m.Name] = m.Running.Role
	}
	r.roles = roles
}

// addKubernetes gives each machine its Node object, and adds what blocks a drain.
func (r *Runner) addKubernetes(ctx context.Context, s *Survey, c *sweep.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()

	var budgets, unevictable map[string][]string
	budgets, unevictable, s.KubernetesErr = r.drains.read(ctx, r.o.Kubernetes)
	s.Strangers = c.Strangers

	for i, m := range c.Members {
		machine := &s.Machines[i]

		if machine.Kubernetes = m.Object; m.Object == nil {
			machine.Kubernetes = s.takeStrangerAt(machine.Host)
		}
		if k := machine.Kubernetes; k != nil {
			machine.Budgets, machine.Unevictable = budgets[k.Name], unevictable[k.Name]
		}
	}
}

// takeStrangerAt is for a node whose new name is not registered. The Node of its old name has its pods, and perhaps our cordon.
func (s *Survey) takeStrangerAt(host string) *workloads.KubernetesNode {
	i := slices.IndexFunc(s.Strangers, func(k workloads.KubernetesNode) bool { return slices.Contains(k.Addresses, host) })
	if i < 0 {
		return nil
	}

	object := s.Strangers[i]
	s.Strangers = slices.Delete(s.Strangers, i, i+1)

	return &object
}
