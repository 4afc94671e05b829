package provisioner

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/store"
)

// modelSeeds is how many random histories are tried. MODEL_SEEDS changes the number, and MODEL_SEED
// repeats one history.
const modelSeeds = 240

// The invariants I1 to I11, without I9, are true in random histories. Machines and BMCs have
// faults, people hold nodes, and the inventory changes names, clusters and addresses. Several
// clusters have runs at the same time, and the controller is killed at any write and at any moment.
// The log of the emulated world decides, by machines and not by names.
func TestModelI1ToI11HoldInRandomHistories(t *testing.T) {
	t.Parallel()
	first, count := uint64(1), uint64(modelSeeds)
	if n, err := strconv.ParseUint(os.Getenv("MODEL_SEEDS"), 10, 32); err == nil {
		count = n
	}
	if n, err := strconv.ParseUint(os.Getenv("MODEL_SEED"), 10, 32); err == nil {
		first, count = n, 1
	}
	if testing.Short() {
		count = min(count, 40)
	}
	const workers = 4
	for worker := range uint64(workers) {
		t.Run(fmt.Sprintf("part %d", worker), func(t *testing.T) {
			t.Parallel()
			for seed := first + worker; seed < first+count; seed += workers {
				if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { newModel(t, seed).play() })
				}) {
					return // one history is enough to look at
				}
			}
		})
	}
}

// model is one random history.
type model struct {
	*lab
	rng    *rand.Rand
	c      *Controller
	good   []*machine        // these must be up in the end
	held   map[*machine]bool // at this moment
	gone   []inventory.Node  // the nodes with deleted files
	fresh  int               // counts the names and addresses that edits have given
	killAt int               // after how many writes the controller is killed; 0 means never
	after  bool              // the last write succeeds before the kill
	work   sync.WaitGroup
	busy   map[string]*atomic.Bool // the clusters that a run works on
}

func newModel(t *testing.T, seed uint64) *model {
	t.Helper()
	m := &model{
		rng:  rand.New(rand.NewPCG(seed, 7)), //nolint:gosec // only a test uses it
		held: map[*machine]bool{}, busy: map[string]*atomic.Bool{"a": {}, "b": {}},
	}
	count := 3 + m.rng.IntN(4)
	nodes := make([]inventory.Node, 0, count)
	for i := range count {
		n := nodeOf([]string{"a", "a", "b"}[m.rng.IntN(3)], i+1)
		n.File = n.ID() + ".yaml"
		n.Labels = map[string]string{"rack": []string{"r1", "r2"}[m.rng.IntN(2)]}
		if m.rng.IntN(5) == 0 {
			n.IP = "" // it gets its address from DHCP
		}
		if m.rng.IntN(3) == 0 {
			n.Serial = "CHASSIS"
		}
		nodes = append(nodes, n)
	}
	m.lab = newLab(t, seed, nodes...)
	m.power = Power{Parallel: 1 + m.rng.IntN(2), Window: 30 * time.Second, Jitter: time.Duration(m.rng.IntN(2)) * 3 * time.Second, RackLabel: "rack"}
	m.power.PerChassis, m.power.PerRack = m.rng.IntN(2), m.rng.IntN(2)
	for i, machine := range m.w.machines {
		m.character(nodes, i, machine)
	}
	m.onRecord = m.write
	m.installEarlier()
	return m
}

// character decides what kind of machine it is.
func (m *model) character(nodes []inventory.Node, i int, of *machine) {
	of.lag = time.Duration(m.rng.IntN(3)) * 20 * time.Second
	of.dropsOverride, of.keepsOverride = m.rng.IntN(3) == 0, m.rng.IntN(6) == 0
	of.hangs, of.faults = float64(m.rng.IntN(3))*0.2, float64(m.rng.IntN(3))*0.02
	of.on, of.mustBeOff = m.rng.IntN(5) > 0, i%3 == 1
	switch m.rng.IntN(15) {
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
	now, after := m.killAt == 0, m.after
	m.mu.Unlock()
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
	for range 1 + m.rng.IntN(3) {
		m.trouble()
	}
	m.calm()
	m.verdict()
}

// trouble is the life of one controller.
func (m *model) trouble() {
	m.mu.Lock()
	m.killAt, m.after = m.rng.IntN(40), m.rng.IntN(2) == 0
	m.mu.Unlock()
	m.c = m.open()
	ctx := m.context()
	m.startSome()
	for range m.rng.IntN(12) {
		if clock.Sleep(ctx, time.Duration(m.rng.IntN(240_000))*time.Millisecond) != nil {
			break
		}
		m.something()
	}
	if m.rng.IntN(3) == 0 {
		m.interrupt()
	}
	m.kill()
	m.work.Wait()
	for range m.rng.IntN(4) {
		m.edit()
	}
	m.replaceBoard()
	m.pause(m.rng.IntN(3) * m.rng.IntN(20))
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

// start runs a cluster in parallel with the others.
func (m *model) start(cluster string) {
	c, request, began := m.c, m.request(cluster), time.Now()
	m.nameForReinstall(request)
	m.busy[cluster].Store(true)
	m.work.Go(func() {
		defer m.busy[cluster].Store(false)
		_, err := m.run(c, request)
		if err == nil {
			m.w.noteFound(request.Selected, began)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			m.t.Errorf("I7: a run of %s does not end", cluster)
		}
		if err != nil && m.context().Err() == nil && !errors.Is(err, ErrBusy) && !errors.Is(err, context.Canceled) && !errors.Is(err, errKilled) {
			if _, epoch := m.w.controller(); epoch == 0 {
				m.t.Errorf("a run of %s: %v", cluster, err)
			}
		}
	})
}

// calm is the end of the history, without faults and holds.
func (m *model) calm() {
	m.w.mu.Lock()
	m.w.calm = true
	clear(m.w.squatters)
	m.w.mu.Unlock()
	m.mu.Lock()
	m.killAt = 0
	m.mu.Unlock()
	m.restoreAll()
	m.c = m.open()
	defer m.close()
	for _, n := range m.nodes {
		m.release(n)
	}
	const enough = 3
	for range enough {
		for _, cluster := range []string{"a", "b"} {
			m.start(cluster)
		}
		m.work.Wait()
	}
	for _, n := range m.nodes {
		id, of := n.ID(), m.w.behind(n.BMC.Address)
		if !slices.Contains(m.good, of) {
			continue
		}
		record := m.record(id)
		m.w.mu.Lock()
		up := of.talos == inMaintenance && of.ready
		m.w.mu.Unlock()
		if !up || State(record.State) != Maintenance {
			m.t.Errorf("I8: %s is recorded as %s (%s: %s), and is up: %t\n%s", id, record.State, record.Message, record.Error, up, m.w.history(of))
		}
	}
}
