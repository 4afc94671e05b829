package talosnode

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc"

	"github.com/talos-provision/provision/internal/clock"
)

// system is one boot of the node. It holds everything that a reset loses.
type system struct {
	node      *Node
	act       behaviour
	mode      mode
	installs  bool // the system runs from memory and installs itself
	version   string
	schematic string
	entry     string // the default boot entry when this boot began
	unproven  bool   // META had the upgrade tag when this boot began
	args      args
	devices   []Device
	// logicalVolumes were activated by this boot.
	logicalVolumes []Device
	bootID         string
	hostname       string // guarded by mu
	since          time.Time
	events         *events

	life      context.Context //nolint:containedctx // ends with this boot
	end       context.CancelFunc
	work      sync.WaitGroup
	resources state.State // without access rules
	server    *grpc.Server
	port      *port
	wires     *wires
	keys      pki
	ended     chan ending
	// kubeletWork wakes superviseKubelet.
	kubeletWork chan struct{}

	stacking sync.Mutex  // held while the resources of the block devices change
	stale    []Partition // guarded by stacking; only the kernel still has them
	unread   []string    // guarded by stacking; the disks whose table udev has once failed to read again
	zeroing  sync.Map    // has the paths of the devices that are being overwritten

	applying sync.Mutex
	applied  bool               // guarded by applying
	stopTry  context.CancelFunc // guarded by applying; nil before the first try
	changing sync.Mutex         // held while the active config changes
	// stopRenewal ends the requests of a worker for a new certificate. It is guarded by changing, and may be nil.
	stopRenewal func()

	configMu sync.Mutex      // a change of config holds this lock and mu, so a reader needs one of them
	config   config.Provider // nil in maintenance mode and for a bare node
	cluster  *cluster        // nil without a config
	self     *peer
	// etcdCrash, if set, is why etcd exits at every start.
	etcdCrash string

	mu       sync.Mutex // guards the fields below
	progress progress
	running  string // the sequence in progress
	writing  bool   // an upgrade is being written
	images   map[storedImage]bool
	wants    Components // what Talos has made of the config
	log      []string   // what Talos writes to the kernel log about its installation
	// secrets are the versions of the active config's secrets, and kubeletSecrets is the one that the kubelet has started with.
	secrets        secretVersions
	kubeletSecrets string
	// These are the logs that the API streams.
	controllerLog, machinedLog ringLog
	// loggedFailures are the errors of the controllers that had failed at the last read of their log, by name.
	loggedFailures map[string]string
	wasReady       bool
	// manifestFailure is why some extra manifests of the active config are missing.
	manifestFailure string
	// membersIndex is the change of the cluster that the resources Member show.
	membersIndex uint64
	// unreadyPods are the static pods with a status that is not ready.
	unreadyPods []string
	// written are the bytes of zeroes by device.
	written map[string]uint64
}

// ending describes how a boot ends.
type ending struct {
	kind   endingKind
	system *system
	// data and config are the machine config for endsInstalling. They contain secrets.
	data   []byte
	config config.Provider
	// kexec means that the sequence has loaded the installed kernel.
	kexec bool
}

type endingKind int

const (
	endsWithPower  endingKind = iota // the power was cut
	endsForgetting                   // a config was accepted, but there is no disk for it
	endsInstalling                   // a config was accepted
	endsInReset
	endsInPowerOff
)

// start fills the node's resources. It does not serve anything yet.
func (s *system) start(ctx context.Context) error {
	s.life, s.end = context.WithCancel(ctx)
	s.ended, s.kubeletWork = make(chan ending, 1), make(chan struct{}, 1)
	s.bootID, s.since = newUUID(), time.Now()
	s.images = map[storedImage]bool{}
	s.events = newEvents()
	s.hostname = s.chooseHostname(s.config)
	if s.config != nil {
		s.join()
	}
	if err := s.fill(); err != nil {
		return err
	}
	if s.disk().Installed() {
		s.tellInstall(runtime.UnattendedInstallPhaseInstalled, nil)
	}
	return nil
}

// serve answers calls until this boot ends, and returns how it ended.
func (s *system) serve() ending {
	s.work.Go(func() { _ = s.server.Serve(s.wires) })
	s.work.Go(s.bootSequence)
	var how ending
	select {
	case <-s.life.Done():
	case how = <-s.ended:
		if s.node.cfg.Faults.HalfOpen && how.kind == endsInReset {
			s.abandon()
			break
		}
		// The answer to the call that ended the boot must still be sent. Streams are cut.
		answered := make(chan struct{})
		go func() { s.server.GracefulStop(); close(answered) }()
		select {
		case <-answered:
		case <-s.life.Done():
		case <-time.After(answerTime):
		}
	}
	s.server.Stop()
	s.stop()
	how.system = s
	return how
}

// abandon leaves the connections half open, after the answer to the call that ended this boot has
// been sent. They end when the machine loses power.
func (s *system) abandon() {
	_ = clock.Sleep(s.life, answerTime)
	s.wires.orphan()
	context.AfterFunc(s.node.power, s.wires.cut)
}

// answerTime is how long pending answers may take when a boot ends, also on a busy host. A boot
// without open calls does not wait for it.
const answerTime = 2 * time.Second

func (s *system) stop() {
	s.end()
	s.work.Wait()
	if s.cluster != nil {
		s.cluster.change(func() { s.self.up, s.self.etcdRuns = false, false })
	}
}

// finish ends this boot. Only the first call counts.
func (s *system) finish(how ending) {
	select {
	case s.ended <- how:
	default:
	}
}

// disk returns the current content of the node's disk.
func (s *system) disk() DiskState { return s.node.cfg.Disk.State() }

// newUUID returns a random UUID (RFC 9562, version 4).
func newUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
