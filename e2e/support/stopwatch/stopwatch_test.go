package stopwatch

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWithoutAStallItIsTheWallClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, elapsed := time.Now(), Start(t)
		<-After(t, time.Second)
		synctest.Wait()
		if wall := time.Since(began); wall != time.Second || elapsed() != wall {
			t.Errorf("%s have passed, and it shows %s; want a second", wall, elapsed())
		}
	})
}

func TestAStallDoesNotCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shown := make(chan time.Duration)
		count(t, func(elapsed time.Duration) bool {
			shown <- elapsed
			return elapsed < 3*resolution
		})
		time.Sleep(time.Hour) // the counting goroutine cannot run meanwhile
		began := time.Now()
		for <-shown < 3*resolution {
			synctest.Wait()
		}
		if time.Since(began) == 0 {
			t.Error("it has caught up on the ticks of the stall")
		}
	})
}

func TestWaitingTakesNoProcessorTime(t *testing.T) {
	t.Parallel()
	const pause = 200 * time.Millisecond
	if took := CPU(t, func() { time.Sleep(pause) }); took <= 0 || took >= pause {
		t.Errorf("a sleep of %s took %s", pause, took)
	}
}
