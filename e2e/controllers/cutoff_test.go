package controllers_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/stopwatch"
	"github.com/talos-provision/provision/provisioner/api"
)

// giveUpLimit is how soon a leader must report that it does not lead, after it has lost etcd for
// longer than its session lives.
const giveUpLimit = 10 * time.Second

// I6: a leader that can reach the BMCs but not the state must give up its site and leave the
// machine alone. Another controller continues. When the first one reaches the state again, it is on
// standby.
func TestI6ALeaderThatIsCutOffFromTheStateGivesUp(t *testing.T) {
	t.Parallel()
	for _, m := range some(moments(), 1) {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, m.machine())
			way, at := newWire(t, l.at)
			leader, other := l.controller(0, map[string]any{"state": "etcd://" + at + "/fleet"}), l.controller(1, nil)
			leader.start()
			leader.awaitLead()
			resume := m.pause(l)
			run := leader.run(api.RunRequest{Cluster: "demo"})
			l.state.await(m.name, m.at)
			way.cut()
			l.goesOnWithout(leader, other, resume, way.heal)
			l.state.awaitFinished(run)
			l.well(m.powerOns())
		})
	}
}

// goesOnWithout checks a leader that was just cut off, and another controller that takes over. The
// other one is started when the first has stopped its work. Requests that BMCs get before that are
// from the first.
func (l *lab) goesOnWithout(cut, other *controller, resume, heal func()) {
	l.t.Helper()
	elapsed := stopwatch.Start(l.t)
	await(l.t, cut.name+" gives its site up", func() bool { return lost(cut) })
	took := elapsed()
	l.t.Logf("%s gave up after %v", cut.name, took.Round(10*time.Millisecond))
	if took > giveUpLimit {
		l.t.Errorf("%s gave up after %v, want at most %v", cut.name, took, giveUpLimit)
	}
	effects := l.effects()
	await(l.t, cut.name+" has ended its work", func() bool {
		return strings.Contains(cut.log(), "controller does not lead")
	})
	if after := l.effects(); !slices.Equal(after, effects) {
		l.t.Errorf("cut off, it changed machines: %q after %q", after, effects)
	}
	other.start()
	other.awaitLead()
	resume()
	await(l.t, "the machines are up", l.allUp)
	l.heals(cut, heal)
}

// heals lets a controller reach the state again after another one has taken its place. It must go
// on standby and change nothing.
func (l *lab) heals(cut *controller, heal func()) {
	l.t.Helper()
	effects := l.effects()
	heal()
	await(l.t, cut.name+" has a new session", func() bool { return strings.Contains(cut.log(), "new etcd session has started") })
	cut.awaitStandby()
	if after := l.effects(); !slices.Equal(after, effects) {
		l.t.Errorf("after it reached the state again the BMCs got %q, before %q", after, effects)
	}
}

// allUp reports whether every node of the plan is in maintenance, according to the state.
func (l *lab) allUp() bool {
	seen := l.state.seen()
	for _, m := range l.fleet.Machines() {
		if m.Install && !m.Has(fleet.Stranger) && seen[m.Cluster+"/"+m.Name].State != "Maintenance" {
			return false
		}
	}
	return true
}

// Without etcd nobody leads. When etcd is back, a controller leads again, and the run is finished.
func TestTheRunGoesOnWhenEtcdIsBack(t *testing.T) {
	t.Parallel()
	outage := 7 * time.Second // longer than a session lives
	if long() {
		outage = 20 * time.Second
	}
	for _, m := range some(moments(), 1) {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, m.machine())
			one, two := l.pair()
			resume := m.pause(l)
			run := one.run(api.RunRequest{Cluster: "demo"})
			l.state.await(m.name, m.at)
			back := time.After(outage)
			l.etcd.Stop()
			await(t, "both have lost their sessions", func() bool {
				return lost(one) && lost(two)
			})
			effects := l.effects()
			<-back
			if after := l.effects(); !slices.Equal(after, effects) {
				t.Errorf("without etcd the BMCs got %q after %q", after, effects)
			}
			l.etcd.Start()
			await(t, "one of them leads", func() bool {
				first, _ := one.standing()
				second, _ := two.standing()
				return first != second
			})
			resume()
			l.state.awaitFinished(run)
			l.well(m.powerOns())
		})
	}
}

// lost reports whether a controller has lost its session with etcd and says so.
func lost(c *controller) bool {
	leads, _ := c.standing()
	return !leads && strings.Contains(c.log(), "etcd session was lost")
}

// some returns the first n entries of a table, or all of them in long tests.
func some[T any](all []T, n int) []T {
	if long() {
		return all
	}
	return all[:n]
}
