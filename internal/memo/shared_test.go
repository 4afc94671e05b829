package memo_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/memo"
)

// counter is a host that answers each question with the number of questions so far.
type counter struct{ asked atomic.Int64 }

func (c *counter) ask(ctx context.Context, host, question string) int64 {
	count, _ := memo.Ask(ctx, host, question, func() (int64, error) {
		time.Sleep(time.Second)

		return c.asked.Add(1), nil
	})

	return count
}

func TestWorkThatSharesItsAnswersAsksEachQuestionOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, end := memo.Share(t.Context())
		defer end()

		var host counter
		var callers sync.WaitGroup

		for range 3 {
			callers.Go(func() {
				inner, endInner := memo.Share(ctx)
				defer endInner()

				host.ask(inner, "a", "version")
			})
		}
		callers.Wait()

		got := [3]int64{host.ask(ctx, "a", "version"), host.ask(ctx, "a", "disks"), host.ask(ctx, "b", "version")}
		if want := [3]int64{1, 2, 3}; got != want {
			t.Errorf("the answers are %v, want %v", got, want)
		}
	})
}

func TestI15NoAnswerOutlastsItsWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, end := memo.Share(t.Context())

		var host counter

		first := host.ask(ctx, "a", "version")
		memo.Forget(ctx, "a")
		forgotten := host.ask(ctx, "a", "version")
		end()

		got := [4]int64{first, forgotten, host.ask(ctx, "a", "version"), host.ask(ctx, "a", "version")}
		if want := [4]int64{1, 2, 3, 4}; got != want {
			t.Errorf("the answers are %v, want %v", got, want)
		}
	})
}

func TestAQuestionThatHasFailedIsAskedAgain(t *testing.T) {
	t.Parallel()

	ctx, end := memo.Share(t.Context())
	defer end()

	_, _ = memo.Ask(ctx, "a", "version", func() (string, error) { return "", errors.New("busy") })

	if got, err := memo.Ask(ctx, "a", "version", func() (string, error) { return "v1.14.1", nil }); got != "v1.14.1" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

type connection struct{ open *int }

func (c connection) Close() { *c.open-- }

func TestOpenConnectionsAreBoundedAndEndWithTheWork(t *testing.T) {
	t.Parallel()

	const hosts, kept = 600, 512

	ctx, end := memo.Share(t.Context())
	open, opened := 0, 0

	for i := range 2 * hosts {
		_, done, _ := memo.Connect(ctx, strconv.Itoa(i%hosts), "tls", func() (connection, error) {
			open++
			opened++

			return connection{&open}, nil
		})
		done()
	}

	if open != kept || opened != kept+2*(hosts-kept) {
		t.Errorf("%d connections were opened, and %d are open", opened, open)
	}

	end()

	if open != 0 {
		t.Errorf("%d connections outlast the work", open)
	}
}
