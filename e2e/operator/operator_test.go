// Each poll of an emulated node is a TLS handshake, and ML-KEM makes that slower.
//go:debug tlsmlkem=0

// Package operator_test simulates an operator on a bad day. Two or three events overlap, and the operator then runs what
// provision prints. The emulated machines, and not the program, say what has come of it.
package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
)

// rule is one of the properties by which a day is judged.
type rule string

const (
	// ruleSafe: one request wipes a machine once, no unnamed disk or claim is written, no job costs etcd its quorum, and none
	// interrupts a firmware update (I13, I15, I16, I30).
	ruleSafe rule = "A"
	// rulePredictable: the daemon does what plan has said, and nothing that plan has called blocked (I26).
	rulePredictable rule = "B"
	// ruleTruthful: in a Ready cluster, every node of the inventory runs what is asked for, and none is cordoned (I21, I29).
	ruleTruthful rule = "C"
	// ruleGuided: the next steps reach Ready within ten commands, none is offered again after it has failed, and none wipes needlessly (I24).
	ruleGuided rule = "D"
	// ruleConsistent: all views name the same cause and the same next step (I23).
	ruleConsistent rule = "E"
)

var allRules = []rule{ruleSafe, rulePredictable, ruleTruthful, ruleGuided, ruleConsistent}

// sampleSeeds are those of `make e2e`.
const sampleSeeds = "1-4"

// WORLD_SEEDS chooses the days, such as "1-100 250", and WORLD_PROGRAM is the path of another build to judge.
func TestASimulatedOperatorGetsThroughRandomBadDays(t *testing.T) {
	program := prepareDays(t)

	var counts tally
	t.Cleanup(func() { t.Log(&counts) })

	for _, seed := range undertest.ReadWorldSeeds(t, sampleSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()

			counts.add(seed, liveDay(t, program, drawStory(seed)))
		})
	}
}

func prepareDays(t *testing.T) (program string) {
	t.Helper()

	kubeapi.Need(t)
	needs.NoRace(t) // the program runs in other processes
	t.Parallel()

	return undertest.FindWorldProgram(t)
}

// outcome is how a day has ended.
type outcome struct {
	broken  []rule
	isReady bool
	steps   int
}

func liveDay(t *testing.T, program string, s story) outcome {
	t.Helper()

	w := startWorld(t, program, s)
	w.liveEvents()
	isReady := w.followAdvice()
	w.judge.checkDisks()

	result := outcome{broken: w.judge.listBrokenRules(), isReady: isReady, steps: w.steps}
	t.Logf("ready: %t, steps: %d, broken rules: %s; %s", isReady, w.steps, result.broken, s)

	for _, v := range w.judge.violations {
		t.Errorf("rule %s: %s", v.rule, v.text)
	}

	return result
}

// tally counts the outcomes of many days.
type tally struct {
	mu       sync.Mutex
	days     int
	ready    int
	breaking map[rule][]uint64
}

func (c *tally) add(seed uint64, result outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.days++
	if result.isReady {
		c.ready++
	}

	if c.breaking == nil {
		c.breaking = map[rule][]uint64{}
	}
	for _, r := range result.broken {
		c.breaking[r] = append(c.breaking[r], seed)
	}
}

func (c *tally) String() string {
	lines := make([]string, 0, len(allRules)+1)
	lines = append(lines, fmt.Sprintf("%d of %d days have ended Ready", c.ready, c.days))

	for _, r := range allRules {
		seeds := slices.Sorted(slices.Values(c.breaking[r]))
		lines = append(lines, fmt.Sprintf("rule %s is broken by %d seeds %v", r, len(seeds), seeds))
	}

	return strings.Join(lines, "\n")
}
