package install

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// world emulates machines, their BMCs and the network between them, in fake time. It has a log of
// the requests and of what really happened. The invariants are judged by this log, and never by
// what the controller stored.
type world struct {
	// ctx is the context of the machines.
	ctx context.Context // of its machines

	mu       sync.Mutex
	machines []*machine
	// squatters are the machines that use the address of a node, by address.
	squatters map[string]*machine
	log       []entry
	breaches  []string
	// c is the running controller, or nil between two. epoch is how many there were before.
	c     *Controller
	epoch int
	// runs has the run of each cluster whose plan is being carried out.
	runs map[string]string
	// tokens are all tokens for machine configs.
	tokens []string
	// calm ends all faults.
	calm bool
	// hook is called with every request that a BMC has accepted, before its effect. It may be nil.
	hook func(what string, m *machine)

	// person is whether somebody switches on a machine without a BMC when a run asks for it.
	person bool

	// zeroesTake is how long data disks need to be overwritten.
	zeroesTake time.Duration

	// modelled means that every piece of work has an order.
	modelled bool
	// clusters are by name. A world without them has neither talosconfigs nor machine configs.
	clusters map[string]*cluster
	configs  sync.Map // the machine configs by their text
	members  uint64   // counts the members of etcd
	// stirred is when something last began to answer.
	stirred time.Time
	// truths are by the cluster and the ID of a run.
	truths map[string]*runTruth
	// muddled means that a wrong machine was wiped with an excuse. Nobody can say what a node means since.
	muddled bool
	// counts says how often some things have happened.
	counts map[string]int
}

// entry is one thing that happened.
type entry struct {
	at   time.Time
	what deed
	m    *machine
	run  string // for a BMC request, the run that sent it; for an edit, what the machine is now
	// changed means that a power request changed the power state. armed means that the boot
	// override was set before a power-on, while the machine was off.
	changed, armed bool
	// up is how long the machine was in maintenance, at an address of its own, when it was powered
	// off. Otherwise it is 0.
	up time.Duration
	// since is how long ago the machine was powered on, when it came up.
	since time.Duration
}

// deed is the kind of an entry.
type deed string

const (
	didArm     deed = "arm"      // the BMC accepted the boot override
	didFailArm deed = "arm-fail" // the BMC refused the boot override
	didOff     deed = "off"
	didOn      deed = "on"
	didServe   deed = "serve" // the machine got an install script
	didUp      deed = "up"    // Talos came up in maintenance
	didWipe    deed = "wipe"
	didKill    deed = "kill"
	didHold    deed = "hold"
	didRelease deed = "release"
	didEdit    deed = "edit"    // a person changed its file or the machine itself
	didInstall deed = "install" // the machine took a config
	didReboot  deed = "reboot"  // by the Talos API
	didLeave   deed = "leave"   // its member was removed from etcd
	didOrder   deed = "order"   // work was asked for, or has ended
	didForget  deed = "forget"  // the state was lost, or replaced by a backup
)

// machine is one server with its BMC.
type machine struct {
	returned time.Time // when its power came back after an outage

	name string // its first node, as cluster/name, whatever its present name is; empty for an unknown machine
	bmc  string // placeOf the node that leads to it
	// file is that of the node by which people mean it. ownBMC is the address in that file.
	file, ownBMC string
	habits
	facts   identity.Facts // reported by its firmware and Talos
	reports identity.Facts // reported by its BMC
	address string         // the address of its system
	leased  bool           // the address is from DHCP, which still knows it
	rng     *rand.Rand     // protected by the world's lock

	on         bool
	override   bmc.BootOverride
	configured bool // its disk has a Talos with a config
	talos      string
	ready      bool
	upSince    time.Time
	onSince    time.Time
	refusesIn  int // the cycle in which its kernel has a network, plus one
	cycle      int // counts its power-ons
	// armed means that its BMC has accepted the override since the machine was off.
	armed bool
	// launched means that a controller powered it on while it was armed, and still works on it.
	// ended is when that work ended.
	launched bool
	ended    time.Time
	// hadScript means that a machine without a BMC has loaded its kernel since a person was last asked for it.
	hadScript bool
	// answered is when it was last seen ready in maintenance, at its own address.
	answered time.Time
	// busy is the epoch of the controller whose request its BMC handles, plus one. asker is the
	// node of that request. sessions has the number of open sessions, by epoch.
	busy     int
	asker    string
	sessions map[int]int
	offBy    int  // the epoch of the controller that powered it off, plus one
	squatted bool // another machine used its address for some time, or its network was cut
	spoiled  bool // a fault may have left its power in any state, which breaks no rule
	// since is when it became frozen. It is zero if it always was. found means that the program can
	// know about it.
	since time.Time
	found bool
	// named means that a run named it with --reinstall.
	named bool
	// identified is when its BMC was last asked for its identity. shown is when its configured
	// Talos last answered.
	identified, shown time.Time
	// edited means that its node was changed after the machine was booted. Then it may be booted
	// again.
	edited bool

	// volumes are nil in a world without clusters, and so is system. generation counts its installations
	// and wipes, and partitions the volumes that it ever had.
	volumes                []talos.Volume
	system                 *installation
	generation, partitions int
	version                string // of the configured Talos that runs
	data                   []*dataDisk
	installs               int
	// otherSystem means that its disk has another system than Talos, and works that this runs.
	otherSystem, works bool
	// bareTalos is the version of a Talos without a config on its disk. runsBare means that it has booted that.
	bareTalos string
	runsBare  bool
	cut       bool // the controller does not reach its Talos API

	permissions []permission
	// stopped is how the program last stopped it, and told how it was told to wipe its disk.
	stopped, told circumstances
	wiped         bool // with a permission
	// cycledOn means that it may have been on when a run switched it off. risked means that a run was
	// allowed to take it for empty.
	cycledOn, risked bool
}

// habits are how a machine differs from others.
type habits struct {
	manual        bool          // it has no BMC
	dropsOverride bool          // when it is powered off
	keepsOverride bool          // also after a boot
	mustBeOff     bool          // it takes no override while it is on and runs no Talos
	refuses       error         // the error for every override
	dead          bool          // it never sends a DHCP request
	lag           time.Duration // maximum delay of its power
	post          time.Duration // duration of its firmware
	settles       time.Duration // how long its Talos has a network before its API listens
	signed        bool          // its image takes no kernel arguments
	drops         bool          // a firewall hides that it refuses connections
	hangs         float64       // probability that a boot hangs
	faults        float64       // probability that a BMC request fails
	frozen        string        // why nobody may touch it (I1, I2); empty for a good one
	dhcp          bool          // it has no static address
	controlPlane  bool          // in its machine config and its label
	installDisk   string        // in its machine config; empty means the first disk
	splitVar      bool          // its machine config puts EPHEMERAL on the second disk
}

func newWorld(ctx context.Context) *world {
	return &world{
		ctx: ctx, squatters: map[string]*machine{}, runs: map[string]string{},
		clusters: map[string]*cluster{}, truths: map[string]*runTruth{}, counts: map[string]int{},
	}
}

// count notes that something has happened once more. The caller has the lock.
func (w *world) count(what string) { w.counts[what]++ }

// note adds to the log. The caller has the lock.
func (w *world) note(e entry) {
	e.at = time.Now()
	w.log = append(w.log, e)
}

func (w *world) noteAbout(what deed, m *machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.note(entry{what: what, m: m})
}

// breach notes that an invariant was broken. The caller has the lock.
func (w *world) breach(format string, args ...any) {
	w.breaches = append(w.breaches, fmt.Sprintf(format, args...))
}

// behind returns the machine of a BMC, under any name.
func (w *world) behind(bmc string) *machine {
	for _, m := range w.machines {
		if m.bmc == bmc {
			return m
		}
	}
	return nil
}

// controller returns the controller that answers the machines, or nil if none is running.
func (w *world) controller() (c *Controller, epoch int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.c, w.epoch
}

// at returns the machine that answers at an address. The caller has the lock.
func (w *world) at(host string) *machine {
	if m := w.squatters[host]; m != nil {
		return m
	}
	for _, m := range w.machines {
		if m.address == host && m.on && !m.cut {
			return m
		}
	}
	return nil
}

// itself reports whether no other machine uses the address of the machine. The caller has the lock.
func (w *world) itself(m *machine) bool { return w.squatters[m.address] == nil }

// chance returns true with a probability. The caller has the lock.
func (w *world) chance(m *machine, p float64) bool { return m.rng.Float64() < p }

// machineOf makes the machine of a node, as the inventory describes it.
func machineOf(n inventory.Node, number int, seed uint64) *machine {
	facts := identity.Facts{
		Serial: n.Serial, BoardSerial: fmt.Sprintf("B-%s-%d", n.Cluster, number),
		UUID: fmt.Sprintf("7a1e0000-0000-4000-8000-%012d", number), MACs: []string{macOf(number)},
	}
	if facts.Serial == "" {
		facts.Serial = fmt.Sprintf("S-%d", number)
	}
	return &machine{
		name: n.ID(), bmc: placeOf(n), file: n.File, ownBMC: placeOf(n), facts: facts, reports: facts, address: fmt.Sprintf("10.0.1.%d", number), on: true,
		rng: rand.New(rand.NewPCG(seed, uint64(number))), sessions: map[int]int{}, //nolint:gosec // only a test uses it
		habits: habits{post: 20 * time.Second, lag: 2 * time.Second, dhcp: n.IP == "", manual: n.BMC.Address == ""},
	}
}

func macOf(number int) string { return fmt.Sprintf("0c:c4:7a:00:00:%02x", number) }

// nodeOf returns a node of the model's inventory.
func nodeOf(cluster string, number int) inventory.Node {
	n := inventory.Node{
		Name: fmt.Sprintf("node-%d", number), Cluster: cluster, Install: true, Arch: "amd64", TalosVersion: inventoryVersion, SchematicID: "s",
		IP: fmt.Sprintf("10.0.1.%d", number), KernelArgs: "talos.platform=metal",
	}
	n.BMC.Address = fmt.Sprintf("10.9.0.%d", number)
	return n
}

// history returns the log of one machine, for a message.
func (w *world) history(m *machine) string {
	var b strings.Builder
	for _, e := range w.log {
		if e.m == m || e.m == nil {
			fmt.Fprintf(&b, "    %s %-8s run %s changed %t armed %t up %s\n", e.at.Format("15:04:05.000"), e.what, e.run, e.changed, e.armed, e.up)
		}
	}
	return b.String()
}

// period returns the log of all machines between two moments, for a message.
func (w *world) period(from, to time.Time) string {
	var b strings.Builder
	for _, e := range w.log {
		if !e.at.Before(from) && !e.at.After(to) {
			fmt.Fprintf(&b, "    %s %-8s %s run %s changed %t armed %t\n", e.at.Format("15:04:05.000"), e.what, cmp.Or(e.m, &machine{}).name, e.run, e.changed, e.armed)
		}
	}
	return b.String()
}
