package bmcreport

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestI30AWaitLastsWhileTheFirmwareWorksAndHasALimit(t *testing.T) {
	t.Parallel()

	const timeout = 20 * time.Minute

	for name, tt := range map[string]struct {
		reading    Reading
		lasts, end time.Duration
	}{
		"an unknown stage":      {Reading{}, 24 * time.Hour, timeout},
		"a prompt":              {Reading{Stage: Halted}, 24 * time.Hour, timeout},
		"a long POST":           {Reading{Stage: InPOST}, 25 * time.Minute, 25*time.Minute + timeout},
		"an endless POST":       {Reading{Stage: InPOST}, 24 * time.Hour, POSTTimeouts * timeout},
		"a long update":         {Reading{Update: "BIOS"}, 70 * time.Minute, 70*time.Minute + timeout},
		"an update that sticks": {Reading{Update: "BIOS"}, 24 * time.Hour, UpdateTimeouts * timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := Wait{Began: time.Now(), Timeout: timeout}

			for !w.IsOver() {
				time.Sleep(time.Minute)

				if time.Since(w.Began) <= tt.lasts {
					w.Note(tt.reading)
				}
			}

			if took := time.Since(w.Began); took != tt.end {
				t.Errorf("%s: the wait took %s, want %s", name, took, tt.end)
			}
		})
	}
}

func TestI14ASilentBMCDoesNotEndAnUpdate(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		w := Wait{Began: time.Now(), Timeout: time.Hour}
		w.Note(Reading{Update: "BMC"})

		for _, step := range []struct {
			reading Reading
			isOver  bool
		}{{Reading{}, false}, {Reading{Known: []Topic{TopicUpdate}}, true}} {
			time.Sleep(w.Timeout)
			w.Note(step.reading)

			if w.IsOver() != step.isOver {
				t.Errorf("after %+v, the wait is over: %t", step.reading, w.IsOver())
			}
		}
	})
}
