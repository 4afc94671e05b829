package sweep

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	timeout = 4 * time.Second

	planeIP, workerIP, otherIP = "10.0.0.1", "10.0.0.2", "10.0.0.99"
	workerMAC                  = "0c:c4:7a:00:00:02"
)

// network has a control plane and a worker. An address without an answer takes the whole timeout.
type network struct {
	Talos

	answers    map[string]talos.Running
	delays     map[string]time.Duration
	nodes      []workloads.KubernetesNode
	nodesErr   error
	discovered []talos.ClusterMember
}

func uuidOf(name string) string {
	return map[string]string{"cp": "7a1e0000-1234-4000-8000-0cc47a000001", "worker": "7a1e0000-1234-4000-8000-0cc47a000002"}[name]
}

func answerOf(name, role string) talos.Running {
	return talos.Running{State: talos.Configured, Reached: true, Role: role, Facts: identity.Facts{UUID: uuidOf(name)}, Kubernetes: talos.Node{Name: name}}
}

func newNetwork() *network {
	return &network{answers: map[string]talos.Running{planeIP: answerOf("cp", "controlplane"), workerIP: answerOf("worker", "worker")}}
}

func (n *network) read(ctx context.Context, host string) talos.Running {
	answer, responds := n.answers[host]
	answer.Host = host

	if !responds {
		_ = clock.Sleep(ctx, timeout)

		return talos.Running{Host: host, Err: os.ErrDeadlineExceeded}
	}
	if err := clock.Sleep(ctx, n.delays[host]); err != nil {
		return talos.Running{Host: host, Err: err}
	}

	return answer
}

func (n *network) Kubeconfig(ctx context.Context, host string) ([]byte, error) {
	return []byte("kubeconfig"), n.read(ctx, host).Err
}

func (n *network) Members(context.Context, string) ([]talos.ClusterMember, error) {
	return n.discovered, nil
}

func (*network) EtcdStatus(context.Context, string) (talos.MemberStatus, error) {
	return talos.MemberStatus{MemberID: 1, Leader: 1}, nil
}

func (*network) EtcdMembers(context.Context, string) ([]talos.Member, error) {
	return []talos.Member{{ID: 1}}, nil
}

func (*network) EtcdAlarms(context.Context, string) ([]talos.Alarm, error) { return nil, nil }

func (n *network) cluster() (c *Cluster, worker *Member) {
	member := func(name, ip string, macs ...string) *Member {
		return &Member{Node: inventory.Node{Name: name, IP: ip, UUID: uuidOf(name), MACs: macs}, Talos: n, Directory: n, Read: n.read}
	}

	c = &Cluster{
		Timeout: timeout, Turns: make(chan struct{}, 2), Members: []*Member{member("cp", planeIP), member("worker", workerIP, workerMAC)},
		ListNodes: func(context.Context) ([]workloads.KubernetesNode, error) { return n.nodes, n.nodesErr },
	}

	return c, c.Members[1]
}

var insisting = Options{IsMissed: func(*Member) bool { return true }, Pause: time.Second}

func TestAMemberWithTwoAddressesStaysAtItsIPAlthoughThatIsSlower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.answers[otherIP] = n.answers[workerIP]
		n.delays = map[string]time.Duration{workerIP: timeout / 2}

		c, worker := n.cluster()
		worker.Known.Address = otherIP

		if c.Sweep(t.Context(), Options{}); worker.Host != workerIP {
			t.Errorf("the worker is at %q", worker.Host)
		}
	})
}

func TestI14TheErrorOfTheNodeListIsKept(t *testing.T) {
	t.Parallel()

	n := newNetwork()
	n.nodesErr = errors.New("connection refused")
	c, _ := n.cluster()

	if c.Sweep(t.Context(), Options{}); c.Listed || !errors.Is(c.NodesErr, n.nodesErr) || !c.HasLeader(c.Members[0]) {
		t.Errorf("listed: %v, error: %v, etcd: %+v", c.Listed, c.NodesErr, c.Etcd)
	}
}

func TestANodeBelongsToOneMemberAndTheRestAreStrangers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.nodes = []workloads.KubernetesNode{{Name: "cp", Addresses: []string{workerIP}}, {Name: "old"}, {Name: "worker"}}
		delete(n.answers, workerIP)

		c, worker := n.cluster()
		c.Sweep(t.Context(), Options{})

		got := []string{c.Members[0].Object.Name, worker.Object.Name, c.Strangers[0].Name}
		if want := []string{"cp", "worker", "old"}; !slices.Equal(got, want) || len(c.Strangers) != 1 {
			t.Errorf("the Nodes are %q, want %q", got, want)
		}
	})
}

func TestASilentControlPlaneDelaysAKubeconfigByLessThanASecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		began := time.Now()

		_, host, err := FetchKubeconfig(t.Context(), []Issuer{{otherIP, n}, {planeIP, n}, {workerIP, n}})
		if took := time.Since(began); err != nil || host != planeIP || took >= time.Second {
			t.Errorf("it came from %q after %v: %v", host, took, err)
		}
	})
}
