package install

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// crash is a run over two machines in which the controller is killed once.
type crash struct {
	*lab
	// at is the number of the write, or of the request to a BMC, at which the controller is killed.
	// The first is 1. after means that the write succeeds before.
	at       int
	after    bool
	requests bool // count requests instead of writes
	counted  int
}

func newCrash(t *testing.T) *crash {
	t.Helper()
	leased := nodeOf("a", 2)
	leased.IP = ""
	k := &crash{lab: newLab(t, 1, nodeOf("a", 1), leased)}
	k.power.Parallel = 1
	k.w.machines[1].mustBeOff = true
	k.onRecord = func(write func() error, _ store.Node) error {
		if k.requests || !k.isIt() {
			return write()
		}
		if k.after {
			if err := write(); err != nil {
				return err
			}
		}
		k.kill()
		return errKilled
	}
	k.w.hook = func(string, *machine) {
		if k.requests && k.isIt() {
			k.kill()
		}
	}
	return k
}

// isIt counts, and reports whether the controller must be killed now.
func (k *crash) isIt() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.counted++
	return k.counted == k.at
}

// countOfRun returns how many writes or requests an undisturbed run has.
func countOfRun(t *testing.T, requests bool) (count int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		k := newCrash(t)
		k.requests = requests
		if _, err := k.run(k.open(), k.request("a")); err != nil {
			t.Fatal(err)
		}
		k.close()
		count = k.counted
	})
	return count
}

// I8: The controller is killed before or after each write, and at each request to a BMC. The next
// controller continues, and every machine is powered off once and on once. There is one exception.
// If no controller answered a machine until its boot timeout was over, it is power cycled once
// more.
func TestI8EachMachineIsPowerCycledOnceWhereverTheControllerDies(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		after, requests bool
		away            time.Duration
	}{
		"before a write":                       {false, false, 2 * time.Second},
		"after a write":                        {true, false, 2 * time.Second},
		"at a request":                         {false, true, 2 * time.Second},
		"before a write, and is away for long": {false, false, 20 * time.Minute},
		"after a write, and is away for long":  {true, false, 20 * time.Minute},
		"at a request, and is away for long":   {false, true, 20 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			count := countOfRun(t, tt.requests)
			if count < 16 {
				t.Fatalf("a run has %d points to die at, which cannot be all", count)
			}
			for at := 1; at <= count; at++ {
				t.Run(fmt.Sprint(at), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						k := newCrash(t)
						k.at, k.after, k.requests = at, tt.after, tt.requests
						if !k.dieAndGoOn(tt.away) && at < count-4 { // several requests of a boot may be stored in one write
							t.Errorf("it did not come to point %d of %d", at, count)
						}
					})
				})
			}
		})
	}
}

// dieAndGoOn runs two controllers, one after the other. It returns false if the first was not
// killed.
func (k *crash) dieAndGoOn(away time.Duration) (died bool) {
	t := k.t
	_, _ = k.run(k.open(), k.request("a"))
	if c, _ := k.w.controller(); c != nil {
		k.close()
		return false
	}
	if clock.Sleep(t.Context(), away) != nil {
		t.Fatal("the test ended")
	}
	again := k.strandedNodes(away)
	for range 2 { // if the last write succeeded, the second run has nothing to do
		c := k.open()
		if summary, err := k.run(c, k.request("a")); err != nil || len(summary.Done) != 2 {
			t.Errorf("the second controller: %+v, %v", summary, err)
		}
		for _, n := range k.nodes {
			k.judgeNode(n, 1+again[n.ID()])
		}
		k.close()
	}
	k.check()
	return true
}

// strandedNodes returns the nodes that were switched on and could not boot in time.
func (l *lab) strandedNodes(away time.Duration) map[string]int {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	again := map[string]int{}
	for _, m := range l.w.machines {
		if m.launched && m.talos != inMaintenance && away > l.budgets.BootTimeout {
			again[m.name] = 1
		}
	}
	return again
}

func (k *crash) judgeNode(n inventory.Node, cycles int) {
	offs, ons := 0, 0
	for _, e := range k.deeds(n.ID(), didOff, didOn) {
		switch {
		case e.what == didOff && e.changed:
			offs++
		case e.what == didOn && e.changed && e.armed:
			ons++
		}
	}
	if record := k.record(n.ID()); offs != cycles || ons != cycles || record.Attempts != cycles && record.Attempts != 0 || lifecycle.State(record.State) != lifecycle.Maintenance {
		k.t.Errorf("%s was powered off %d times and on %d times, want %d each; recorded are %d attempts, %s (%s)\n%s",
			n.ID(), offs, ons, cycles, record.Attempts, record.State, record.Error, k.w.history(k.w.behind(n.BMC.Address)))
	}
}
