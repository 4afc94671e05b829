package install

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// sim runs the controller with its default limits and the real Redfish client against emulated BMCs.
// HTTP goes through pipes, so that it works on the virtual clock of testing/synctest.
type sim struct {
	*site // for the calls that need no machine

	t       *testing.T
	options Options
	servers []*simServer
	byHost  map[string]*simServer // by the addresses of node and BMC
	onEvent func(store.Event)     // may be nil
	trial   bool                  // runs try one server before the others

	lock         sync.Mutex
	c            *Controller
	events       []store.Event
	bootstrapped time.Time
}

// newSim makes servers that are on and have found nothing to boot.
func newSim(t *testing.T, size int, profile redfishtest.Profile) *sim {
	t.Helper()
	state, err := store.Open(filepath.Join(stateDir(t), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	s := &sim{site: &site{}, t: t, byHost: map[string]*simServer{}}
	pool := &bmc.Pool{DialContext: s.serveBMCs()}
	s.options = Options{
		Store: state, Prober: s, Power: power.Limits{Parallel: 8, Window: 10 * time.Second, Jitter: 2 * time.Second}, OnEvent: s.note,
		Inventory: Inventory{Configs: s, Access: func(inventory.Node, func(identity.Facts) error) (Admin, error) { return s, nil }},
		Dial: func(ctx context.Context, n inventory.Node) (BMC, error) {
			return pool.Dial(ctx, bmc.Config{Address: "http://" + n.BMC.Address, Username: redfishtest.DefaultUsername, Password: redfishtest.DefaultPassword})
		},
	}
	s.options.Inventory.Pods = func(context.Context, string) (Pods, error) { return s, nil }
	for i := 1; i <= size; i++ {
		s.add(i, profile)
	}
	s.restart()
	return s
}

func (s *sim) add(number int, profile redfishtest.Profile) {
	high, low := number/250, number%250
	n := nodeOf("a", number)
	n.IP, n.BMC.Address, n.Serial = fmt.Sprintf("10.0.%d.%d", high, low), fmt.Sprintf("10.9.%d.%d", high, low), fmt.Sprintf("SN-%d", number)
	m := &simServer{
		sim: s, ip: netip.MustParseAddr(n.IP), post: time.Minute, kernel: 45 * time.Second, off: func() {}, progress: redfishtest.InFirmware,
		rng: rand.New(rand.NewPCG(1, uint64(number))), //nolint:gosec // only a test uses it
		facts: identity.Facts{
			Serial: n.Serial, UUID: fmt.Sprintf("7a1e0000-0000-4000-8000-%012d", number),
			MACs: []string{fmt.Sprintf("0c:c4:7a:00:%02x:%02x", high, low), fmt.Sprintf("0c:c4:7a:01:%02x:%02x", high, low)},
		},
	}
	m.bmc = redfishtest.New(redfishtest.Config{Profile: profile, Machine: m, Serial: n.Serial, BoardSerial: "B" + n.Serial, UUID: m.facts.UUID, MACs: m.facts.MACs})
	s.t.Cleanup(m.bmc.Close)
	s.servers, s.byHost[n.IP], s.byHost[n.BMC.Address] = append(s.servers, m), m, m
	s.options.Inventory.Nodes = append(s.options.Inventory.Nodes, n)
}

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// serveBMCs lets each request take 1 to 3 seconds.
func (s *sim) serveBMCs() func(context.Context, string, string) (net.Conn, error) {
	listener := make(pipeListener)
	server := &http.Server{ReadHeaderTimeout: time.Hour, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m := s.byHost[r.Host]; clock.Sleep(s.t.Context(), m.draw(time.Second, 3*time.Second)) == nil {
			m.bmc.ServeHTTP(w, r)
		}
	})}
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	return func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		listener <- theirs
		return ours, nil
	}
}

// restart replaces the controller with one that knows only the state.
func (s *sim) restart() {
	c, err := New(s.options)
	if err != nil {
		s.t.Fatal(err)
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	s.c = c
}

func (s *sim) controller() *Controller {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.c
}

func (*sim) DiskOrigin(inventory.Node) string { return "" }

// Render makes the first three nodes control planes.
func (s *sim) Render(n inventory.Node) (machineconfig.Config, bool, error) {
	text := controlPlaneConfig
	if n.Name != "node-1" && n.Name != "node-2" && n.Name != "node-3" {
		text = strings.Replace(text, "controlplane", "worker", 1)
	}
	config, err := machineconfig.Parse([]byte(text))
	return config, true, err
}

func (s *sim) note(e store.Event) {
	s.events = append(s.events, e)
	if s.onEvent != nil {
		s.onEvent(e)
	}
}

// told returns the events whose message contains a text.
func (s *sim) told(text string) (events []store.Event) {
	for _, e := range s.events {
		if strings.Contains(e.Message, text) {
			events = append(events, e)
		}
	}
	return events
}

// run plans and carries out a request over all nodes, and interrupts it after the limit. It returns
// the last event.
func (s *sim) run(r Request, limit time.Duration) store.Event {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	r.Cluster, r.Selected, r.AllAtOnce = "a", s.options.Inventory.Nodes, !s.trial
	plan, err := s.c.Plan(ctx, r)
	if err == nil {
		_, err = s.c.Run(ctx, plan)
	}
	if err != nil && ctx.Err() == nil {
		s.t.Fatal(err)
	}
	for _, m := range s.servers {
		if open := m.bmc.OpenSessions(); open != 0 {
			s.t.Errorf("%d sessions are left at the BMC of %s", open, m.ip)
		}
	}
	return s.events[len(s.events)-1]
}
