package memo

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestATableWithRoomStillDropsWhatHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := Table[int]{Keep: time.Minute, Size: PerNode}

		for _, input := range []string{"a", "b", "c"} {
			_, _ = table.Get(KeyOf(input), func() (int, error) { return 0, nil })

			time.Sleep(2 * time.Minute)
		}

		if len(table.entries) != 1 {
			t.Errorf("it has %d entries", len(table.entries))
		}
	})
}
