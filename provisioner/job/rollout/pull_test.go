package rollout_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnEventSaysWhichNodesPullAnImageAndUntilWhen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-2"].Schematic = schematicB
		o := w.options("v1.13.9")
		o.Parallel, o.Timeouts.Pull = 3, 10*time.Minute
		deadline := time.Now().Add(20 * time.Minute).UTC().Format(time.TimeOnly) // five pulls need two rounds
		w.onCall = func(name, _ string) {
			if name == "Pull" && len(w.told("", deadline)) == 0 {
				t.Error("a node pulls before an event has said so")
			}
		}
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		for schematic, nodes := range map[string]string{schematicA: " cp-[1-3],w-1 ", schematicB: " w-2 "} {
			told := w.told("", schematic+":v1.13.9")
			if len(told) != 1 || told[0].Run != o.RunID || !strings.Contains(told[0].Message, nodes) || !strings.Contains(told[0].Message, deadline) {
				t.Errorf("want one event with%sand %s: %+v", nodes, deadline, told)
			}
		}
	})
}

func TestAnImageThatNoNodeCanPullIsNamedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.broken["Pull"] = talos.ErrImageNotFound
		_, err := w.upgrade(w.options("v1.13.9"))
		if !errors.Is(err, talos.ErrImageNotFound) || strings.Count(err.Error(), schematicA) != 1 || !strings.Contains(err.Error(), "cp-[1-3],w-[1-2]") {
			t.Errorf("the run ended with %v", err)
		}
	})
}
