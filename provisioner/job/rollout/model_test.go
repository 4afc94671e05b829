package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	schematicA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	schematicB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

var (
	errKilled = errors.New("the controller is dead")
	errAway   = errors.New("no answer")
)

// fault is what goes wrong with the next upgrade of a node; it is used up by it,
// unless it says that it stays.
type fault string

const (
	noFault          fault = ""
	exitsWithCode    fault = "installer exits with a code"
	exitsSilently    fault = "installer tells no exit code"
	rollsBack        fault = "boots the old version again"
	rollsBackUnready fault = "boots the old version again, and does not get ready"
	neverReboots     fault = "takes the order and does not reboot"
	hangs            fault = "hangs until it is power cycled"
	diesForGood      fault = "does not come back at all"
	losesConfig      fault = "comes back in maintenance"
	losesAnswers     fault = "does what it is told, and the answer is lost"
	losesInstaller   fault = "installs for a while after the connection has broken"
	bootsOther       fault = "boots a third version"
	otherSchematic   fault = "boots another schematic"
	staysUnready     fault = "boots and never gets ready"
	refusesLifecycle fault = "has no LifecycleService"
	drainStuck       fault = "pods do not move away"
	keepsCordon      fault = "pods do not move away, and it cannot be uncordoned"
	busy             fault = "installs already, for a while"
	refusesReboot    fault = "does not take the order to reboot"
	swapped          fault = "another machine takes its address"
)

// box is the model of a node.
type box struct {
	rollout.Member
	role                  string
	version, staged       string
	schematic, stagedS    string
	boot                  int
	upAt                  time.Time // it is away until then
	away                  bool      // until it is power cycled
	disk                  string    // what its disk boots, while it runs from the network
	netBoots              int
	maintenance           bool
	unready               bool
	leftEtcd              bool
	secureBoot            bool
	unanswered            bool // an order to install has not reached it
	grub                  bool // it shows no boot entries
	args                  []string
	fault                 fault
	uuid, ownUUID         string
	leaving               bool // its last cordon is that of a removal
	leftCordoned          bool // a person has told a rollout to go on without it, in the middle of its turn
	k                     workloads.KubernetesNode
	why                   string
	budgets               []string
	unregistered          bool      // its kubelet registers no node
	detached              time.Time // until then a volume is attached to it
	detachAwaited         time.Time // until then a rollout must wait for that
	orders, installs      int
	cycles                int
	busyUntil             time.Time
	takes                 time.Duration              // for a reboot; 0 means three minutes
	replaced              []talos.Component          // with their new version
	versions              map[talos.Component]string // of those that were replaced
	config, stored, tried modelConfig
	triedUntil            time.Time
	tries                 int
	dbSize, dbInUse       int64     // of its etcd member
	stalledUntil          time.Time // by a defragmentation
	defrags               int
	flips                 func(*box) // what happens to it at its next boot
}

// world is a cluster and a controller's store. Every call of the code under test
// goes through do, which can kill the controller there.
type world struct {
	t *testing.T

	mu     sync.Mutex
	boxes  map[string]*box
	leader string
	alarms []talos.Alarm
	extra  []talos.Member // members that are nobody's
	learns string         // node whose member is a learner
	// strangers are nodes of Kubernetes that are not in the inventory.
	strangers []workloads.KubernetesNode
	lag       map[string]uint64
	broken    map[string]error // what fails by name of the call
	locked    string

	run     rollout.Run
	removal rollout.Run // where it is kept apart from the upgrade of the cluster
	records map[string]rollout.Record
	events  []store.Event
	notes   map[string]record.InstallOrder // of the orders to install, by host
	pulls   []string
	badTags map[string]bool
	unsound []string // what must never happen, and did

	calls      int
	killAt     int
	killBefore bool
	dead       bool
	cancel     context.CancelFunc
	limit      int // of workers that may be cordoned by us
	windows    maintenance.Windows
	onCall     func(name, host string)
	onRecord   func(rollout.Record)
	onReboot   func(*box) // an order of the controller takes it down
	manifests  int        // how often they were applied
	rack       *rack      // nil until package cluster works on the world
	habits     *habits    // nil where the user has added nothing
}

func newWorld(t *testing.T, controlPlanes, workers int, version string) *world {
	w := &world{
		t: t, boxes: map[string]*box{}, records: map[string]rollout.Record{}, lag: map[string]uint64{},
		broken: map[string]error{}, badTags: map[string]bool{}, notes: map[string]record.InstallOrder{}, limit: 1,
	}
	for i := range controlPlanes {
		w.add(fmt.Sprintf("cp-%d", i+1), fmt.Sprintf("10.0.0.%d", i+1), rollout.ControlPlane, version)
	}
	for i := range workers {
		w.add(fmt.Sprintf("w-%d", i+1), fmt.Sprintf("10.0.1.%d", i+1), rollout.Worker, version)
	}
	w.leader = "cp-1"
	return w
}

func (w *world) add(name, host, role, version string) {
	w.boxes[name] = &box{
		Member: rollout.Member{Name: name, Host: host}, role: role, version: version, schematic: schematicA,
		versions: map[talos.Component]string{},
		uuid:     "uuid-" + name, ownUUID: "uuid-" + name, k: workloads.KubernetesNode{Name: "k-" + name, Addresses: []string{host}, Kubelet: "v1.34.1", Ready: true},
	}
}

func (b *box) up() bool { return !b.away && !time.Now().Before(b.upAt) && b.active().live != cutOff }

// votes says whether its etcd member is a healthy voter.
func (b *box) votes() bool {
	return b.role == rollout.ControlPlane && !b.leftEtcd && b.crashing() != badEtcd && b.up() && !b.maintenance &&
		time.Now().After(b.upAt.Add(10*time.Second)) && !time.Now().Before(b.stalledUntil)
}

func (w *world) controlPlanes() []*box {
	var found []*box
	for _, name := range slices.Sorted(maps.Keys(w.boxes)) {
		if w.boxes[name].role == rollout.ControlPlane && !w.boxes[name].leftEtcd {
			found = append(found, w.boxes[name])
		}
	}
	return found
}

func memberID(name string) uint64 {
	var id uint64
	for _, c := range name {
		id = id*31 + uint64(c)
	}
	return id
}

// elect finds the leader, or none without a quorum.
func (w *world) elect() string {
	var voters []string
	for _, b := range w.controlPlanes() {
		if b.votes() {
			voters = append(voters, b.Name)
		}
	}
	if len(voters) < len(w.controlPlanes())/2+1 {
		return ""
	}
	if !slices.Contains(voters, w.leader) {
		w.leader = voters[0]
	}
	return w.leader
}

func (w *world) at(host string) *box {
	for _, b := range w.boxes {
		if b.Host == host {
			return b
		}
	}
	return nil
}

// do is one call of the code under test: the controller may die before or after its effect.
func (w *world) do(ctx context.Context, name, host string, effect func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dead {
		return errKilled
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if w.onCall != nil {
		w.onCall(name, host)
	}
	w.calls++
	kill := w.calls == w.killAt
	if kill {
		w.dead = true
		w.cancel()
		if w.killBefore {
			return errKilled
		}
	}
	err := w.broken[name]
	if err == nil {
		err = effect()
	}
	if kill {
		return errKilled
	}
	return err
}

// node is do for a call of a node that has to be up.
func (w *world) node(ctx context.Context, name, host string, effect func(*box) error) error {
	return w.do(ctx, name, host, func() error {
		b := w.at(host)
		if b == nil || !b.up() {
			return errAway
		}
		if b.maintenance {
			return talos.ErrInMaintenance
		}
		return effect(b)
	})
}

func (w *world) blame(format string, args ...any) {
	w.unsound = append(w.unsound, fmt.Sprintf(format, args...))
}

// takenDown checks what must hold when the controller orders what takes a node down.
func (w *world) takenDown(b *box) {
	if time.Now().Before(b.detached) && time.Now().Before(b.detachAwaited) {
		w.blame("%s is taken down with a volume that no other node can attach then", b.Name)
	}
	if !w.habits.guards(b.Name) {
		w.blame("%s is taken down without the hooks around it", b.Name)
	}
	if b.role != rollout.ControlPlane {
		return
	}
	others := 0
	for _, o := range w.controlPlanes() {
		if o == b {
			continue
		}
		if !o.votes() {
			w.blame("%s is taken down while %s is no healthy voter", b.Name, o.Name)
			continue
		}
		others++
	}
	if n := len(w.controlPlanes()); n > 1 && others < n/2+1 {
		w.blame("%s is taken down and leaves %d voters of %d", b.Name, others, n)
	}
	if len(w.controlPlanes()) > 1 && w.elect() == b.Name {
		w.blame("%s is taken down while it leads", b.Name)
	}
}

// goDown is a reboot, with what is wrong with it.
func (w *world) goDown(b *box, takes time.Duration) {
	if w.onReboot != nil {
		w.onReboot(b)
	}
	b.boot++
	b.config, b.triedUntil = b.stored, time.Time{}
	b.upAt = time.Now().Add(takes)
	if b.disk != "" { // it ran from the network
		b.version, b.disk = b.disk, ""
	}
	if b.staged != "" {
		b.version, b.schematic = b.staged, b.stagedS
	}
	old := b.staged
	b.staged, b.stagedS = "", ""
	if b.flips != nil && old != "" {
		b.flips(b)
		b.flips = nil
	}
}
