package sweep

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// leads are the ways to learn that the worker may be at otherIP.
var leads = map[string]func(*network, *Cluster, *Member){
	"its last address": func(_ *network, _ *Cluster, m *Member) { m.Known.Address = otherIP },
	"its lease": func(_ *network, c *Cluster, _ *Member) {
		c.Leases = map[string][]netip.Addr{workerMAC: {netip.MustParseAddr(otherIP)}}
	},
	"the Node of its name": func(n *network, _ *Cluster, _ *Member) {
		n.nodes = []workloads.KubernetesNode{{Name: "worker.example.org", Addresses: []string{otherIP}}}
	},
	"the Node of its UUID": func(n *network, _ *Cluster, _ *Member) {
		n.nodes = []workloads.KubernetesNode{{Name: "talos-abc-def", SystemUUID: uuidOf("worker"), Addresses: []string{otherIP}}}
	},
	"the Node of its ip": func(n *network, _ *Cluster, _ *Member) {
		n.nodes = []workloads.KubernetesNode{{Name: "talos-abc-def", Addresses: []string{workerIP, otherIP}}}
	},
	"Talos' discovery": func(n *network, _ *Cluster, _ *Member) {
		n.nodesErr = errors.New("connection refused")
		n.discovered = []talos.ClusterMember{{Hostname: "worker", Addresses: []string{otherIP}}}
	},
}

// finders return the address at which the worker has proven to be, or "".
var finders = map[string]func(*testing.T, *network, *Cluster, *Member) string{
	"a sweep": func(t *testing.T, _ *network, c *Cluster, worker *Member) string {
		c.Sweep(t.Context(), insisting)

		if worker.ControlPlane || !worker.Answers() && worker.Running.Host != workerIP {
			t.Errorf("the worker has the answer %+v", worker.Running)
		}

		return worker.Host
	},
	"an observation": func(t *testing.T, n *network, c *Cluster, worker *Member) string {
		m, err := n.observer(c).One(t.Context(), observation.Target{Node: worker.Node})
		if err != nil {
			t.Fatal(err)
		}
		if !m.RunsConfig() {
			return ""
		}

		return m.Address()
	},
	"a job that waits": func(t *testing.T, n *network, c *Cluster, worker *Member) string {
		if m := n.observer(c).Locate(t.Context(), worker.Node, workerIP); m != nil {
			return m.Host
		}

		return ""
	},
}

// admin is the network as an Observer calls it.
type admin struct {
	observation.Admin

	network *network
}

func (a admin) Inspect(ctx context.Context, host string) talos.Running {
	return a.network.read(ctx, host)
}

func (admin) Endpoints() []string { return nil }

// Members has the control plane also without discovery, because it is a member of etcd.
func (a admin) Members(context.Context, string) ([]talos.ClusterMember, error) {
	plane := talos.ClusterMember{Hostname: "cp", Addresses: []string{planeIP}, Role: "controlplane"}

	return append(slices.Clone(a.network.discovered), plane), nil
}

// probe shares its answers and its waits as talos.Prober.Probe does.
func (n *network) probe(ctx context.Context, host string) talos.Observation {
	connect := func() (talos.State, error) {
		seen := n.read(ctx, host)

		return seen.State, seen.Err
	}

	state, err := memo.Ask(ctx, host, "probe", func() (talos.State, error) { return memo.Dial(ctx, host+":50000", connect) })

	return talos.Observation{Host: host, State: state, Err: err}
}

// observer knows what the sweep of a cluster knows, and has further nodes in its inventory.
func (n *network) observer(c *Cluster, further ...inventory.Node) *observation.Observer {
	nodes := make([]inventory.Node, 0, len(c.Members)+len(further))
	known := make([]store.Machine, 0, len(c.Members))

	for _, m := range c.Members {
		nodes = append(nodes, m.Node)
		known = append(known, store.Machine{ID: m.Name, Node: m.Name, Facts: identity.Facts{UUID: m.UUID}, Address: m.Known.Address})
	}

	return &observation.Observer{
		Fleet: observation.NewFleet(append(nodes, further...)), Known: machines.New(known, nil),
		Probe:  n.probe,
		Admin:  func(inventory.Node) observation.Admin { return admin{network: n} },
		Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
		Leases: func() map[string][]netip.Addr { return c.Leases },
		Nodes: func(context.Context, inventory.Node, string) ([]observation.Registration, error) {
			return observation.RegistrationsOf(n.nodes), n.nodesErr
		},
	}
}

func TestI14EachLeadFindsAMemberThatHasLeftItsIPAndNoOtherMachine(t *testing.T) {
	t.Parallel()

	for finder, find := range finders {
		for name, lead := range leads {
			for want, there := range map[string]talos.Running{otherIP: answerOf("worker", "worker"), "": answerOf("cp", "controlplane")} {
				synctest.Test(t, func(t *testing.T) {
					n := newNetwork()
					c, worker := n.cluster()
					lead(n, c, worker)

					n.answers[otherIP] = there
					delete(n.answers, workerIP)

					if got := find(t, n, c, worker); got != want {
						t.Errorf("with %s, %s has the worker at %q, want %q", name, finder, got, want)
					}
				})
			}
		}
	}
}

func TestTheTimeoutsOfASilentServerDoNotAddUpInAnObservation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.nodes = []workloads.KubernetesNode{{Name: "worker", Addresses: []string{workerIP}}}
		n.discovered = []talos.ClusterMember{{Hostname: "worker", Addresses: []string{workerIP}}}
		delete(n.answers, workerIP)

		c, worker := n.cluster()
		worker.Known.Address = otherIP
		worker.UUID, worker.MACs, worker.BMC.Address = "", nil, "10.9.0.2"

		o := n.observer(c)
		o.Known = machines.New([]store.Machine{{ID: "m", Node: "worker", BMC: worker.BMC.Key(), Address: otherIP}}, nil)
		o.Identify = func(ctx context.Context, _ inventory.Node) (bmc.Identity, error) {
			return bmc.Identity{}, errors.Join(clock.Sleep(ctx, timeout), context.DeadlineExceeded)
		}

		began := time.Now()

		m, err := o.One(t.Context(), observation.Target{Node: worker.Node})
		if took := time.Since(began); err != nil || m.System != observation.Silent || took >= 2*timeout {
			t.Errorf("after %v, the observation is %+v, %v", took, m, err)
		}
	})
}

func TestTheSearchForOneSilentNodeRendersNoConfigOfAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		delete(n.answers, workerIP)

		further := make([]inventory.Node, 20)
		for i := range further {
			further[i] = inventory.Node{Name: fmt.Sprint("node-", i), IP: fmt.Sprint("10.0.1.", i)}
		}

		var rendered atomic.Int32

		c, worker := n.cluster()
		o := n.observer(c, further...)
		o.Config = func(of inventory.Node) (machineconfig.Config, bool) {
			if of.Name != worker.Name {
				rendered.Add(1)
			}

			return machineconfig.Config{}, false
		}

		if _, err := o.One(t.Context(), observation.Target{Node: worker.Node}); err != nil || rendered.Load() > 0 {
			t.Errorf("%d configs were rendered: %v", rendered.Load(), err)
		}
	})
}
