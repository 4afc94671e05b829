package pace_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/state/pace"
	"github.com/talos-provision/provision/provisioner/state/store"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// lab is a state whose nodes all have the same model, and a Learner.
type lab struct {
	t     *testing.T
	state *store.Store
	pace.Learner
}

func newLab(t *testing.T) *lab {
	t.Helper()
	s, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return &lab{t: t, state: s}
}

// enter makes a node enter states. steps has pairs of a state and a time in seconds after noon.
func (l *lab) enter(node, run string, steps ...any) {
	l.t.Helper()
	n := store.Node{Cluster: "a", Name: node, Run: run, Vendor: "Dell", Model: "R650"}
	for i := 0; i < len(steps); i += 2 {
		e := store.Event{Cluster: "a", Node: node, Run: run, Previous: n.State, State: steps[i].(string), Time: noon.Add(time.Duration(steps[i+1].(int)) * time.Second)}
		n.State = e.State
		if err := l.state.Record(n, e); err != nil {
			l.t.Fatal(err)
		}
		l.Event(e)
	}
}

func (l *lab) usual() pace.Usual {
	l.t.Helper()
	if err := l.Save(l.state); err != nil {
		l.t.Fatal(err)
	}
	usual, err := pace.Load(l.state)
	if err != nil {
		l.t.Fatal(err)
	}
	return usual
}

func TestWhatIsUsualIsTheMedianOfThreeStaysOrMore(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	booting := store.Node{Vendor: "Dell", Model: "R650", State: "Booting", Since: noon}
	for i, length := range []int{100, 300} {
		l.enter(string(rune('a'+i)), "r1", "Armed", 0, "PowerCycled", 900, "Booting", 910, "Booting", 950, "Maintenance", 910+length)
	}
	if u := l.usual().Of(booting, noon); u != nil {
		t.Errorf("two stays are told as usual: %+v", u)
	}
	l.enter("c", "r1", "PowerCycled", 0, "Booting", 10, "Maintenance", 190)
	usual := l.usual()
	if diff := cmp.Diff(&store.Usual{Seconds: 180, Stays: 3}, usual.Of(booting, noon.Add(6*time.Minute))); diff != "" {
		t.Errorf("three stays of 100, 180 and 300 s (-want +got):\n%s", diff)
	}
	if u := usual.Of(booting, noon.Add(6*time.Minute+time.Second)); u == nil || !u.Late {
		t.Errorf("after more than twice the usual time it is %+v, want late", u)
	}
	// PowerCycled usually takes 10 seconds. A delay of some seconds does not count as late.
	booting.State = "PowerCycled"
	for after, late := range map[time.Duration]bool{30 * time.Second: false, 70 * time.Second: false, 71 * time.Second: true} {
		if u := usual.Of(booting, noon.Add(after)); u == nil || u.Late != late {
			t.Errorf("PowerCycled for %v: %+v, want late: %t", after, u, late)
		}
	}
	booting.Model = "R750"
	if u := usual.Of(booting, noon); u != nil {
		t.Errorf("another model has %+v", u)
	}
}

// A stay does not count if it depends on other nodes, on a timeout, or on an interruption.
func TestOnlyWhatAMachineTookForALaterStateIsLearnt(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	for i := range 3 {
		node := string(rune('a' + i))
		l.enter(node, "r1", "Armed", 0, "PowerCycled", 500, "Booting", 505, "Pending", 1400, "Identified", 1401, "Armed", 1402)
		l.Forget("a")
		l.enter(node, "r1", "PowerCycled", 2000, "Booting", 2004, "Failed", 2900)
		l.enter(node, "r2", "Maintenance", 9000)
	}
	paces, err := l.state.Paces()
	if err != nil || len(paces) > 0 {
		t.Errorf("before it was saved: %v, %v", paces, err)
	}
	l.usual()
	paces, err = l.state.Paces()
	want := []store.Pace{{Model: "Dell R650", Seconds: map[string][]int{"PowerCycled": {5, 4, 5, 4, 5, 4}}}}
	if diff := cmp.Diff(want, paces); diff != "" || err != nil {
		t.Errorf("learnt, error %v (-want +got):\n%s", err, diff)
	}
}
