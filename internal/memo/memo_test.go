package memo

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkIsDoneOnceUntilItsResultExpires(t *testing.T) {
	for _, tt := range []struct {
		err  error
		kept time.Duration
	}{{nil, time.Hour}, {errors.New("no key"), time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			table := Table[int64]{Keep: time.Hour, KeepFailure: time.Second, Size: 4}
			var calls atomic.Int64
			get := func() int64 {
				n, _ := table.Get(KeyOf("a"), func() (int64, error) {
					return calls.Add(1), tt.err
				})
				return n
			}
			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() { get() })
			}
			callers.Wait()
			time.Sleep(tt.kept)
			first := get()
			time.Sleep(time.Nanosecond)
			if second := get(); first != 1 || second != 2 {
				t.Errorf("with the error %v, the results are %d and %d", tt.err, first, second)
			}
		})
	}
}

func TestATableStaysWithinItsSize(t *testing.T) {
	table := Table[int]{Keep: time.Hour, Size: 8}
	for i := range 100 {
		if got, _ := table.Get(KeyOf(strconv.Itoa(i)), func() (int, error) { return i, nil }); got != i || len(table.entries) > 8 {
			t.Fatalf("got %d for %d, with %d entries", got, i, len(table.entries))
		}
	}
}

func TestTheBordersOfInputsCount(t *testing.T) {
	if KeyOf("ab", "c") == KeyOf("a", "bc") {
		t.Error("two lists of inputs have one key")
	}
}
