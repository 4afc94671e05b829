package probe

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const interval = 30 * time.Second

// vitals are the answers of a node, and of its etcd.
type vitals struct {
	talos.Running
	Member talos.MemberStatus
}

// site is a cluster with the control plane n0 and workers, on a virtual clock. A silent node takes its whole timeout.
type site struct {
	t         *testing.T
	state     *store.Store
	file      string
	nodes     []inventory.Node
	prober    *Prober
	health    map[string]api.NodeHealth
	clusters  []api.ClusterHealth
	alarms    []talos.Alarm
	discovery []talos.ClusterMember
	events    []string // "node health", since the last call of expect
	working   map[string]Work
	// checksHardware lets the prober ask the BMCs of running nodes. Otherwise all logins are for silent ones.
	checksHardware bool

	mu                    sync.Mutex
	answers               map[string]vitals // by address; any other is silent
	lost                  map[string]int    // how many probes of an address are lost next
	power                 bmc.PowerState
	report                bmcreport.Reading
	bmcErr, accessErr     error
	logins, opens, probes int
	asking, mostAtOnce    int
	password              string
	rejections            bmc.Rejections
}

func withSite(t *testing.T, size int, test func(*site)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, file: filepath.Join(t.TempDir(), "state.db"), answers: map[string]vitals{}, lost: map[string]int{}, power: bmc.On}
		var err error
		if s.state, err = store.Open(s.file); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.state.Close() }()
		for i := range size {
			n := inventory.Node{Cluster: "prod", Name: fmt.Sprint("n", i), IP: fmt.Sprintf("10.0.%d.%d", i/250, i%250+1), UUID: fmt.Sprintf("7a1e0000-1234-4000-8000-0cc47a%06x", i+1)}
			n.BMC.Address = "bmc-" + n.Name
			s.nodes = append(s.nodes, n)
			s.revive(i)
		}
		s.restart()
		test(s)
		s.prober.Wait()
	})
}

// revive makes a node healthy.
func (s *site) revive(i int) {
	n := s.nodes[i]
	v := vitals{Running: talos.Running{
		Host: n.IP, State: talos.Configured, Reached: true, Stage: "running", Ready: true, Role: "worker", Version: "v1.14.1", Facts: identity.Facts{UUID: n.UUID},
		Kubernetes: talos.Node{Name: n.Name, Registered: true, Ready: true},
	}}
	if i == 0 {
		v.Role, v.Etcd.State, v.Member = "controlplane", "Running", talos.MemberStatus{MemberID: 1, Leader: 1}
	}
	s.answers[n.IP] = v
}

func (s *site) kill(indexes ...int) {
	for _, i := range indexes {
		delete(s.answers, s.nodes[i].IP)
	}
}

func (s *site) change(i int, change func(*vitals)) {
	v := s.answers[s.nodes[i].IP]
	change(&v)
	s.answers[s.nodes[i].IP] = v
}

// restart replaces the prober, and keeps only the state.
func (s *site) restart() {
	s.prober = &Prober{
		Store: s.state, Working: func([]store.Node) (map[string]Work, error) { return s.working, nil },
		Publish: func(health map[string]api.NodeHealth, clusters []api.ClusterHealth) {
			s.health, s.clusters = health, clusters
		},
		Tell: func(e store.Event) error {
			s.events = append(s.events, e.Node+" "+e.Health)
			return s.state.Tell(e)
		},
	}
	s.prober.Follow(s.nodes, func() Sources {
		return Sources{Talos: s.open, BMC: s.dial, Rejections: &s.rejections, Password: s.readPassword}
	})

	if !s.checksHardware {
		s.prober.began = time.Now().AddDate(1, 0, 0)
	}
}

func (s *site) open(inventory.Node, time.Duration) (Talos, error) {
	if s.opens++; s.accessErr != nil {
		return nil, s.accessErr
	}
	return s, nil
}

// apiServerError is in the log of every API server that is not ready.
const apiServerError = "kube-apiserver logs: unknown admission plugin"

func (*site) FailureCauses(context.Context, string) ([]string, error) {
	return []string{apiServerError}, nil
}

func (*site) Redact(_ context.Context, _, message string) (string, error) { return message, nil }

func (s *site) readPassword(context.Context, inventory.BMC) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.password, nil
}

func (s *site) dial(_ context.Context, n inventory.Node) (BMC, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejections.Note(bmc.Config{Address: n.BMC.Address, Password: s.password}, s.bmcErr)
	if s.logins++; s.bmcErr != nil {
		return nil, s.bmcErr
	}
	return login{s.power, s.report}, nil
}

type login struct {
	power  bmc.PowerState
	report bmcreport.Reading
}

func (l login) Identify(context.Context) (bmc.Identity, error) {
	return bmc.Identity{PowerState: l.power}, nil
}
func (l login) PowerState(context.Context) (bmc.PowerState, error) { return l.power, nil }
func (login) Close(context.Context) error                          { return nil }

func (l login) Examine(context.Context, bmcreport.Query) (bmcreport.Reading, error) {
	return l.report, nil
}

func (s *site) Vitals(ctx context.Context, host string, _ func(identity.Facts) bool) talos.Running {
	s.mu.Lock()
	v, answers := s.answers[host]
	s.probes++
	s.lost[host]--
	answers = answers && s.lost[host] < 0
	s.asking++
	s.mostAtOnce = max(s.mostAtOnce, s.asking)
	s.mu.Unlock()
	if !answers {
		_ = clock.Sleep(ctx, talosTimeout)
		v = vitals{Running: talos.Running{Host: host, Err: context.DeadlineExceeded}}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asking--
	return v.Running
}

func (*site) Kubeconfig(context.Context, string) ([]byte, error) { return nil, errors.New("no API") }

func (s *site) Members(context.Context, string) ([]talos.ClusterMember, error) {
	return s.discovery, nil
}

func (s *site) EtcdMembers(context.Context, string) (members []talos.Member, _ error) {
	for _, v := range s.answers {
		if v.IsControlPlane() {
			members = append(members, talos.Member{ID: v.Member.MemberID, Hostname: v.Kubernetes.Name})
		}
	}
	return members, nil
}

func (s *site) EtcdAlarms(context.Context, string) ([]talos.Alarm, error) { return s.alarms, nil }

func (s *site) EtcdStatus(_ context.Context, host string) (talos.MemberStatus, error) {
	return s.answers[host].Member, nil
}

// sweeps sweeps several times, each after an interval, and returns how long the last sweep took.
func (s *site) sweeps(count int) (took time.Duration) {
	s.t.Helper()
	for range count {
		time.Sleep(interval)
		began := time.Now()
		if err := s.prober.Sweep(s.t.Context(), interval); err != nil {
			s.t.Fatal(err)
		}
		took = time.Since(began)
	}
	return took
}

// is checks the health of a node, given as status/reason.
func (s *site) is(node, want string) {
	s.t.Helper()
	if h := s.health["prod/"+node]; string(h.Status)+"/"+h.Reason != want {
		s.t.Errorf("%s is %s/%s (%s), want %s", node, h.Status, h.Reason, h.Message, want)
	}
}

// expect checks the events since its last call.
func (s *site) expect(events ...string) {
	s.t.Helper()
	if !slices.Equal(events, s.events) {
		s.t.Errorf("events (-want +got):\n%s", cmp.Diff(events, s.events))
	}
	s.events = nil
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
