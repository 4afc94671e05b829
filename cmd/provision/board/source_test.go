package board

import (
	"strings"
	"testing"
	"time"
)

// The board shows since when the daemon has been silent, or how the work ended. In both cases its clocks stop.
func TestTheClocksStandStillWhenNobodyTellsOfTheWork(t *testing.T) {
	t.Parallel()
	m := newModel(Options{Title: "run r1 of demo, watching", Began: noon.Add(-time.Minute), Nodes: []Node{{Cluster: "demo", Name: "node-01", State: "Booting", Since: noon.Add(-time.Minute)}}})
	m.resize(100, 20)
	later := noon.Add(40 * time.Second)
	line := func(n int) string { return strings.Split(m.view(later), "\n")[n] }
	if got := line(0); !strings.HasSuffix(got, " 1m40s") {
		t.Errorf("while it goes on the title is %q", got)
	}
	m.about(Source{Silent: noon})
	if got, want := line(0), "no response since "+noon.Local().Format(time.TimeOnly); !strings.HasSuffix(got, want) {
		t.Errorf("without its daemon the title is %q, want %q at its end", got, want)
	}
	if got := line(3); !strings.Contains(got, " 1m00s ") {
		t.Errorf("without its daemon the node is %q", got)
	}
	m.about(Source{})
	if got := line(0); !strings.HasSuffix(got, " 1m40s") {
		t.Errorf("when it answers again the title is %q", got)
	}
	m.about(Source{Progress: "2 of 5 nodes"})
	if got := line(0); !strings.Contains(got, " 2 of 5 nodes") || !strings.HasSuffix(got, "1m40s") {
		t.Errorf("during a rollout the title is %q", got)
	}
	m.about(Source{Ended: noon.Add(21 * time.Second), How: "17 done, 7 failed"})
	if got := line(0); !strings.HasSuffix(got, "ended after 1m21s, 17 done, 7 failed") {
		t.Errorf("at the end the title is %q", got)
	}
}
