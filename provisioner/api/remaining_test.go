package api

import (
	"testing"
	"time"
)

func TestASlowNodeDoesNotShortenTheTimeOfThoseThatWait(t *testing.T) {
	t.Parallel()
	left := Remaining{Time: time.Now(), Work: 15, Begun: 5, Pace: time.Minute}
	for after, want := range map[time.Duration]int{-time.Hour: 15, 0: 15, 3 * time.Minute: 12, time.Hour: 10} {
		if got := left.MinutesLeft(left.Time.Add(after)); got != want {
			t.Errorf("after %v: %d minutes, want %d", after, got, want)
		}
	}
	if left.Begun = 15; left.MinutesLeft(left.Time.Add(time.Hour)) != 1 {
		t.Error("a last node that is late has no estimate")
	}
	if left.Pace = 0; left.MinutesLeft(left.Time) != 0 {
		t.Error("there is an estimate without a pace")
	}
}
