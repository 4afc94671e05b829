package install

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
)

const (
	simDownload = 15 * time.Second // from DHCP to the end of the initramfs
	simInstall  = 90 * time.Second
	simJoin     = time.Minute     // until Ready, when the node is installed and etcd runs
	simPod      = 3 * time.Second // until a probe pod runs; the limit of a fleet does not allow for it
	simNoRoute  = 3 * time.Second // until Linux gives up on an address without an answer to ARP
)

// simServer is a machine of a sim. It boots from the network only if its BMC says so.
type simServer struct {
	sim   *sim
	bmc   *redfishtest.Service
	ip    netip.Addr
	facts identity.Facts

	post, kernel time.Duration
	wipe         time.Duration // how long the kernel runs that wipes the disk
	noCable      bool
	loops        bool // its kernel panics, and it boots from the network again
	kexec        bool // it skips the self-test after its installation
	crashes      func() []talos.Crash

	mu         sync.Mutex
	rng        *rand.Rand
	off        context.CancelFunc // nil while it is off
	progress   redfishtest.Progress
	up         time.Time // from when Talos answers; zero if no kernel runs
	configured bool
	wipes      int
	poweredOn  time.Time
	logins     int // before the last power-on
}

func (m *simServer) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *simServer) draw(least, most time.Duration) (d time.Duration) {
	m.locked(func() { d = least + time.Duration(m.rng.Int64N(int64(most-least))) })
	return d
}

func (m *simServer) Powered() (on bool) {
	m.locked(func() { on = m.off != nil })
	return on
}

func (m *simServer) Progress() (p redfishtest.Progress) {
	m.locked(func() { p = m.progress })
	return p
}

func (m *simServer) PowerOff(context.Context) error {
	m.locked(func() { m.off(); m.off, m.up = nil, time.Time{} })
	return nil
}

func (m *simServer) PowerOn(_ context.Context, boot redfishtest.Boot) error {
	life, off := context.WithCancel(m.sim.t.Context())
	logins := m.bmc.Logins()
	m.locked(func() { m.off, m.poweredOn, m.logins = off, time.Now(), logins })
	go func() {
		for m.boot(life, boot.Target == "Pxe" || m.loops) {
			boot = m.bmc.WarmReset()
		}
	}()
	return nil
}

// stay spends some time in a phase. It returns false if the power is cut.
func (m *simServer) stay(life context.Context, p redfishtest.Progress, d time.Duration) bool {
	m.locked(func() { m.progress = p })
	return clock.Sleep(life, d) == nil
}

// boot reports whether the machine resets itself in the end.
func (m *simServer) boot(life context.Context, network bool) bool {
	if !m.stay(life, redfishtest.SelfTest, m.post) || !m.stay(life, redfishtest.InFirmware, 0) || !network || m.noCable {
		return false
	}
	m.sim.controller().ObserveLease(dhcp.Lease{MAC: m.facts.MACs[0], IP: m.ip, Class: dhcp.ClassPXE})
	answer := httpboot.Answer{Kind: httpboot.Wait}
	for answer.Kind != httpboot.Install {
		answer = m.sim.controller().Direct(life, httpboot.Request{Facts: m.facts, Arch: "amd64", Platform: "efi", Source: m.ip})
		if !m.stay(life, redfishtest.InFirmware, simDownload) {
			return false
		}
	}
	m.sim.controller().ObserveHTTP(httpboot.Transfer{Source: m.ip, Name: "initramfs-amd64.xz", Method: http.MethodGet})
	switch {
	case m.loops:
		return true
	case strings.Contains(answer.Args, wipeArg):
		if !m.stay(life, redfishtest.InFirmware, m.kernel) || !m.stay(life, redfishtest.KernelRuns, m.wipe) {
			return false
		}
		m.locked(func() { m.configured, m.wipes = false, m.wipes+1 })
		return true
	}
	m.locked(func() { m.progress, m.up = redfishtest.KernelRuns, time.Now().Add(m.kernel) })
	return false
}

// installTime is the time from the machine config to an answer from the disk.
func (m *simServer) installTime() time.Duration {
	if m.kexec {
		return simInstall + m.kernel
	}
	return simInstall + m.post + m.kernel
}

// connect returns what answers at the machine's address, and since when.
func (m *simServer) connect(ctx context.Context) (state talos.State, since time.Time) {
	m.locked(func() {
		switch since = m.up; {
		case since.IsZero() || time.Now().Before(since):
			state = talos.Unreachable
		case m.configured:
			state = talos.Configured
		default:
			state = talos.Maintenance
		}
	})
	if state == talos.Unreachable {
		_ = clock.Sleep(ctx, simNoRoute)
	}
	return state, since
}

func (s *sim) Probe(ctx context.Context, host string) talos.Observation {
	m := s.byHost[host]
	if state, _ := m.connect(ctx); state != talos.Maintenance {
		return talos.Observation{Host: host, State: state}
	}
	return talos.Observation{Host: host, State: talos.Maintenance, Stage: "maintenance", Ready: true, Facts: m.facts, Volumes: []talos.Volume{}}
}

func (s *sim) Apply(ctx context.Context, host string, _ []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error) {
	err := confirm(s.Probe(ctx, host))
	if m := s.byHost[host]; err == nil && !dryRun {
		m.locked(func() { m.configured, m.up = true, time.Now().Add(m.installTime()) })
	}
	return talos.Applied{}, err
}

func (s *sim) Bootstrap(context.Context, string) error {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.bootstrapped = time.Now()
	return nil
}

func (s *sim) Inspect(ctx context.Context, host string) talos.Running {
	m := s.byHost[host]
	state, since := m.connect(ctx)
	if state != talos.Configured {
		return talos.Running{}
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	r := etcdOf(m.facts, s.bootstrapped.IsZero())
	switch {
	case r.Etcd.Waiting:
	case m.crashes != nil:
		r.Crashes = m.crashes()
	case min(time.Since(since), time.Since(s.bootstrapped)) >= simJoin:
		r.Stage, r.Ready, r.Kubernetes = "running", true, talos.Node{Registered: true, Ready: true}
	}
	return r
}

func (*sim) SandboxImage(context.Context, string) (string, error) { return "pause", nil }

func (*sim) RunProbePod(ctx context.Context, _ workloads.ProbePod) error {
	return clock.Sleep(ctx, simPod)
}

func (*sim) FindNetworkFaults(context.Context, map[string]bool) ([]*workloads.PodFault, error) {
	return nil, nil
}
