package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Survey looks at the whole cluster. It only fails if the nodes cannot be listed. A node that does not answer is
// part of the result.
func (r *Runner) Survey(ctx context.Context) (Survey, error) {
	members, err := r.o.Members(ctx)
	if err != nil {
		return Survey{}, fmt.Errorf("list the nodes of %s: %w", r.o.Cluster, err)
	}
	s := Survey{Machines: make([]Machine, len(members))}
	var group errgroup.Group
	group.SetLimit(r.o.Parallel)
	for i, m := range members {
		group.Go(func() error {
			s.Machines[i] = r.surveyNode(ctx, m)
			return nil
		})
	}
	group.Go(func() error {
		r.surveyKubernetes(ctx, &s)
		return nil
	})
	_ = group.Wait() // the functions return no error
	r.rememberRoles(s.Machines)
	s.Etcd = r.surveyEtcd(ctx, s)
	r.matchNodeObjects(ctx, &s)
	return s, ctx.Err()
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

// surveyEtcd asks the control planes of a survey about etcd.
func (r *Runner) surveyEtcd(ctx context.Context, s Survey) verdict.Etcd {
	var controlPlanes []verdict.EtcdNode
	for _, m := range s.Machines {
		if m.Running.Role == ControlPlane {
			controlPlanes = append(controlPlanes, verdict.EtcdNode{Name: m.Name, Host: m.Host, API: r.o.Talos})
		}
	}
	return verdict.SurveyEtcd(ctx, controlPlanes, r.o.Parallel, r.o.Timeouts.Call)
}

// surveyKubernetes reads the version and the Node objects. matchNodeObjects assigns the latter to the machines.
func (r *Runner) surveyKubernetes(ctx context.Context, s *Survey) {
	if r.o.NoDrain {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	s.Kubernetes, s.KubernetesErr = r.o.Kubernetes.Version(ctx)
	if s.KubernetesErr == nil {
		s.Strangers, s.KubernetesErr = r.o.Kubernetes.Nodes(ctx)
	}
}

// matchNodeObjects gives each machine its Node object. The node itself may report the name of the object. Otherwise
// it is the one with the node's address. The remaining objects are strangers.
func (r *Runner) matchNodeObjects(ctx context.Context, s *Survey) {
	if r.o.NoDrain || s.KubernetesErr != nil {
		s.Strangers = nil
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	var budgets, unevictable map[string][]string
	budgets, unevictable, s.KubernetesErr = r.drains.read(ctx, r.o.Kubernetes)
	matches := []func(Machine, workloads.KubernetesNode) bool{
		func(m Machine, k workloads.KubernetesNode) bool { return m.Running.Kubernetes.Name == k.Name },
		func(m Machine, k workloads.KubernetesNode) bool { return slices.Contains(k.Addresses, m.Host) },
	}
	for _, match := range matches {
		for i := range s.Machines {
			m := &s.Machines[i]
			at := slices.IndexFunc(s.Strangers, func(k workloads.KubernetesNode) bool { return m.Kubernetes == nil && match(*m, k) })
			if at < 0 {
				continue
			}
			k := s.Strangers[at]
			m.Kubernetes, m.Budgets, m.Unevictable = &k, budgets[k.Name], unevictable[k.Name]
			s.Strangers = slices.Delete(s.Strangers, at, at+1)
		}
	}
}
