package install

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// modelSeeds is how many random histories are tried. MODEL_SEEDS changes the number, and MODEL_SEED
// repeats one history.
const modelSeeds = 180

// raceSeeds is how many of them are tried with the race detector, which makes each several times slower.
const raceSeeds = 40

// PlayModel plays the random histories. doJob carries out an upgrade or a removal, and guards are those of the product.
func PlayModel(t *testing.T, doJob func(context.Context, ClusterJob) error, guards func(GuardSettings) guard.ReinstallSource) {
	t.Helper()
	required := []string{
		"a wipe", "a finished reinstallation", "a reset", "a member leaves etcd", "a reboot", "a restore", "a loss that was shown", "another install disk", "a script without a BMC", excuseTrial, countGuarded, countDrained,
		countDataWiped, countDataContinued, countDataChanged,
	}
	PlaySeeds(t, modelSeeds, required, func(t *testing.T, seed uint64) map[string]int {
		t.Helper()
		m := newModel(t, seed, doJob)
		if m.inherited {
			m.guards = m.guardsWith(guards)
		}
		m.play()
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		return maps.Clone(m.w.counts)
	})
}

// PlaySeeds plays a history for each seed on the virtual clock. play returns what has happened in it. With the usual number
// of seeds or more, each required thing must happen, because a model whose work is always refused would prove nothing.
func PlaySeeds(t *testing.T, usual uint64, required []string, play func(*testing.T, uint64) map[string]int) {
	t.Helper()
	first, count := uint64(1), usual
	if needs.Race {
		count = min(count, raceSeeds)
	}
	if n, err := strconv.ParseUint(os.Getenv("MODEL_SEEDS"), 10, 32); err == nil {
		count = n
	}
	if n, err := strconv.ParseUint(os.Getenv("MODEL_SEED"), 10, 32); err == nil {
		first, count = n, 1
	}
	if count < usual {
		required = nil
	}
	var mu sync.Mutex
	counts := map[string]int{}
	t.Cleanup(func() { judgeCounts(t, counts, required) })
	const workers = 4
	for worker := range uint64(workers) {
		t.Run(fmt.Sprintf("part %d", worker), func(t *testing.T) {
			t.Parallel()
			for seed := first + worker; seed < first+count; seed += workers {
				if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						happened := play(t, seed)
						mu.Lock()
						defer mu.Unlock()
						for what := range happened {
							counts[what]++
						}
					})
				}) {
					return // one history is enough to look at
				}
			}
		})
	}
}

// judgeCounts logs in how many histories each thing has happened.
func judgeCounts(t *testing.T, counts map[string]int, required []string) {
	t.Helper()
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d histories have %s", counts[what], what)
	}
	for _, what := range required {
		if counts[what] == 0 && !t.Failed() {
			t.Errorf("no history has %s", what)
		}
	}
}

// model is one random history.
type model struct {
	*lab
	rng *rand.Rand
	// guardRNG is apart, so that the guards change the rest of a history as little as possible.
	guardRNG *rand.Rand
	dataRNG  *rand.Rand // the same for data disks
	c        *Controller
	good     []*machine        // these must be up in the end
	held     map[*machine]bool // at this moment
	gone     []inventory.Node  // the nodes with deleted files
	fresh    int               // counts the names and addresses that edits have given
	killAt   int               // after how many writes the controller is killed; 0 means never
	after    bool              // the last write succeeds before the kill
	work     sync.WaitGroup
	busy     map[string]*atomic.Bool // the clusters that a run works on
	doJob    func(context.Context, ClusterJob) error
	// inherited means that the world began with clusters of another tool. tidy means that all its machines
	// were healthy members with correct files, without which no upgrade begins.
	inherited, tidy bool
	// backup is the latest one, or nil. backupAt is after how many writes the next one is made.
	backup   *backup
	backupAt int
}

func newModel(t *testing.T, seed uint64, doJob func(context.Context, ClusterJob) error) *model {
	t.Helper()
	m := &model{
		rng:      rand.New(rand.NewPCG(seed, 7)), //nolint:gosec // only a test uses it
		guardRNG: rand.New(rand.NewPCG(seed, 8)), //nolint:gosec // only a test uses it
		dataRNG:  rand.New(rand.NewPCG(seed, 9)), //nolint:gosec // only a test uses it
		held:     map[*machine]bool{}, busy: map[string]*atomic.Bool{"a": {}, "b": {}}, doJob: doJob, inherited: seed%2 == 0,
	}
	count, clusters := 3+m.rng.IntN(4), []string{"a", "a", "b"}
	if m.inherited {
		count, clusters = count+1, []string{"a", "a", "a", "a", "a", "a", "b"}
	}
	nodes := make([]inventory.Node, 0, count)
	for i := range count {
		n := nodeOf(clusters[m.rng.IntN(len(clusters))], i+1)
		n.File = n.ID() + ".yaml"
		n.Labels = map[string]string{"rack": []string{"r1", "r2"}[m.rng.IntN(2)]}
		if m.rng.IntN(5) == 0 {
			n.IP = "" // it gets its address from DHCP
		}
		if m.rng.IntN(3) == 0 {
			n.Serial = "CHASSIS"
		}
		if (seed/2+uint64(i))%5 == 0 && seed%3 == 0 {
			n = withoutBMC(n, i+1)
		}
		nodes = append(nodes, n)
	}
	m.lab = newLab(t, seed, nodes...)
	m.power = power.Limits{Parallel: 1 + m.rng.IntN(2), Window: 30 * time.Second, Jitter: time.Duration(m.rng.IntN(2)) * 3 * time.Second, RackLabel: "rack"}
	m.power.PerChassis, m.power.PerRack = m.rng.IntN(2), m.rng.IntN(2)
	for i, machine := range m.w.machines {
		m.habits(i, machine)
		if !m.inherited {
			m.character(nodes, i, machine)
		}
	}
	m.onRecord, m.w.modelled, m.w.person = m.write, true, true
	m.installEarlier()
	if m.inherited {
		m.inherit()
		m.plugInDataDisks()
		if m.oneIn(4) {
			m.exchangeBMCs(nodes[0], nodes[m.rng.IntN(count)])
		}
	}
	return m
}

// habits decides how a machine and its BMC behave.
func (m *model) habits(i int, of *machine) {
	of.lag = time.Duration(m.rng.IntN(3)) * 20 * time.Second
	of.dropsOverride, of.keepsOverride = m.rng.IntN(3) == 0, m.rng.IntN(6) == 0
	of.hangs, of.faults = float64(m.rng.IntN(3))*0.2, float64(m.rng.IntN(3))*0.02
	of.on, of.mustBeOff = m.rng.IntN(5) > 0, i%3 == 1
}

// character decides what kind of machine it is.
func (m *model) character(nodes []inventory.Node, i int, of *machine) {
	kind := m.rng.IntN(15)
	if (kind == 0 || kind == 2 || kind == 4) && (of.manual || i > 0 && m.w.machines[i-1].manual) {
		kind = 5 // these are faults of BMCs
	}
	switch kind {
	case 0: // the BMC of another machine is behind the node's address
		of.reports.BoardSerial, of.reports.UUID, of.frozen, of.faults = "OTHER", "", "not the node's", 0
		nodes[i].BoardSerial = of.facts.BoardSerial
	case 1:
		of.talos, of.ready, of.configured, of.on, of.frozen = configuredNow, true, true, true, configuredByOthers
		nodes[i].IP = of.address
	case 2:
		of.refuses = []error{bmc.ErrOverrideNotKept, bmc.ErrOverrideRefused}[m.rng.IntN(2)]
	case 3:
		of.dead = true
	case 4:
		if i == 0 || m.w.machines[i-1].frozen != "" || nodes[i-1].Cluster != nodes[i].Cluster || m.w.machines[i-1].talos != nothing {
			break
		}
		// These are twins: two BMCs report the same board.
		twin := m.w.machines[i-1]
		of.reports, of.facts = twin.reports, twin.facts
		of.frozen, twin.frozen, of.faults, twin.faults = aTwin, aTwin, 0, 0
		m.good = slices.DeleteFunc(m.good, func(of *machine) bool { return of == twin })
	case 5:
		if of.address == nodes[i].IP {
			of.on = true
			of.upNow()
		}
		m.good = append(m.good, of)
	case 6, 7, 8: // an earlier run has installed it, and it is silent
		of.configured, of.frozen, of.found = true, "installed by an earlier run", true
	default:
		m.good = append(m.good, of)
	}
}

// write is called for every write of the controller. At the chosen one, the controller is killed.
func (m *model) write(write func() error, _ store.Node) error {
	m.mu.Lock()
	m.killAt--
	m.backupAt--
	now, after, backUp := m.killAt == 0, m.after, m.backupAt == 0
	m.mu.Unlock()
	if backUp {
		m.backUp()
	}
	if !now {
		return write()
	}
	if after {
		if err := write(); err != nil {
			return err
		}
	}
	m.kill()
	return errKilled
}

// play runs the history. First there are faults. Then there are none, and every machine that can
// come up must come up.
func (m *model) play() {
	lives := 1 + m.rng.IntN(3)
	if m.inherited {
		lives += 2 // it takes several to make a backup, to go on, and to restore it
	}
	for range lives {
		m.trouble()
	}
	m.reinstallWithData()
	m.reinstallWorking()
	m.calm()
	m.verdict()
}

// trouble is the life of one controller.
func (m *model) trouble() {
	m.mu.Lock()
	m.killAt, m.after = m.rng.IntN(40), m.rng.IntN(2) == 0
	something, meddle := m.something, m.editAndRepair
	if m.inherited {
		m.killAt, m.backupAt, something, meddle = m.rng.IntN(100), m.rng.IntN(30), m.befall, m.meddle
	}
	m.mu.Unlock()
	m.c = m.open()
	ctx := m.context()
	m.continueRuns()
	m.startSome()
	for range m.rng.IntN(12) {
		if clock.Sleep(ctx, time.Duration(m.rng.IntN(240_000))*time.Millisecond) != nil {
			break
		}
		something()
	}
	if m.rng.IntN(3) == 0 {
		m.interrupt()
	}
	m.kill()
	m.work.Wait()
	meddle()
	m.pause(m.rng.IntN(3) * m.rng.IntN(20))
}

// editAndRepair lets people change files and boards while no controller runs.
func (m *model) editAndRepair() {
	for range m.rng.IntN(4) {
		m.edit()
	}
	m.replaceBoard()
}

// startSome starts runs of clusters that have none.
func (m *model) startSome() {
	for _, cluster := range []string{"a", "b"} {
		if m.rng.IntN(5) > 0 && !m.busy[cluster].Load() {
			m.start(cluster)
		}
	}
}

// interrupt ends the runs like Ctrl-C. A machine that is off at that moment is powered on first
// (I6).
func (m *model) interrupt() {
	_, epoch := m.w.controller()
	m.mu.Lock()
	stop := m.stop
	m.mu.Unlock()
	if stop == nil {
		return // it was killed
	}
	stop()
	m.work.Wait()
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.w.epoch != epoch {
		return // it was killed meanwhile
	}
	for _, of := range m.w.machines {
		if !of.on && of.offBy == epoch+1 && !of.spoiled {
			m.w.breach("I6: %s was left off by an interrupt\n%s", of.name, m.w.history(of))
		}
	}
}

func (m *model) pause(minutes int) {
	_ = clock.Sleep(m.t.Context(), time.Duration(minutes)*time.Minute)
}

// start begins work on a cluster, in parallel with the others.
func (m *model) start(cluster string) {
	if m.inherited {
		m.askAnything(cluster)
		return
	}
	o, r := m.newRun(cluster), m.request(cluster)
	m.nameForReinstall(o, r)
	m.askToRun(o, r)
}

// askToRun decides who asks for a run, and whether it tries one machine first.
func (m *model) askToRun(o *order, r Request) {
	o.automatic = len(r.Reinstall) == 0 && m.oneIn(4)
	o.allAtOnce = !o.automatic && m.oneIn(3) == m.inherited
	r.Automatic, r.AllAtOnce = o.automatic, o.allAtOnce
	m.startRun(o, r)
}

// calm is the end of the history, without faults and holds.
func (m *model) calm() {
	m.w.mu.Lock()
	m.w.calm, m.w.stirred = true, time.Now()
	clear(m.w.squatters)
	m.w.calmGuards()
	for _, of := range m.w.machines {
		of.cut, of.dead = false, of.dead && !m.inherited
	}
	m.w.mu.Unlock()
	m.mu.Lock()
	m.killAt, m.backupAt = 0, 0
	m.mu.Unlock()
	m.restoreAll()
	m.c = m.open()
	defer m.close()
	for _, n := range m.nodes {
		m.release(n)
	}
	defer m.judgeCordons()
	defer m.reinstallMisnamed()
	// A machine that turns out to be installed stops the trial of all others. So the last runs select only
	// the good ones.
	for _, all := range []bool{true, true, false, false} {
		for _, cluster := range []string{"a", "b"} {
			o, r := m.newRun(cluster), m.request(cluster)
			r.Selected = slices.DeleteFunc(r.Selected, func(n inventory.Node) bool { return !all && !slices.Contains(m.good, m.w.meant(n)) })
			r.AllAtOnce = all && !m.inherited
			o.allAtOnce = r.AllAtOnce
			m.startRun(o, r)
		}
		m.work.Wait()
	}
	for _, n := range m.nodes {
		id, of := n.ID(), m.w.behind(placeOf(n))
		if !slices.Contains(m.good, of) {
			continue
		}
		record := m.record(id)
		m.w.mu.Lock()
		up, over := of.talos == inMaintenance && of.ready, of.generation > 0 && m.inherited || m.w.muddled
		m.w.mu.Unlock()
		// Without a BMC, a MAC does not show that it is another machine than the installed one that had its name, ip or serial.
		doubted := id != of.name || n.Serial != "" || strings.Contains(record.Message+record.Error, "it may be the machine that was")
		// The same holds for the other boards in its chassis, because the state may know it only by the serial and MAC of its file.
		beside := slices.ContainsFunc(m.w.machines, func(other *machine) bool {
			return other != of && other.manual && other.facts.Serial == of.facts.Serial
		})
		over = over || (of.manual && doubted || beside) && api.Cause(record.Cause) == api.CauseConfigured
		if !over && (!up || lifecycle.State(record.State) != lifecycle.Maintenance) {
			m.t.Errorf("I8: %s is recorded as %s (%s: %s), and is up: %t\n%s", id, record.State, record.Message, record.Error, up, m.w.history(of))
		}
	}
}
