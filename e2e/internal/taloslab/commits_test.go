package taloslab

import (
	"slices"
	"testing"
	"time"
)

func TestAnOutageOfTheDatabaseLastsUntilEitherClientCommitsAgain(t *testing.T) {
	t.Parallel()
	const firstClient = "10 ok\n30 refused\n50 ok\n70 read-only\n"
	const secondClient = "40 timeout\n20 ok\n60 ok\n85 refused\n"
	attempts, err := parseAttempts(firstClient + secondClient)
	if err != nil {
		t.Fatal(err)
	}

	got := summarize(attempts)
	if want := []int64{10, 20, 50, 60}; !slices.Equal(got.Rows, want) {
		t.Errorf("the committed rows are %v, want %v", got.Rows, want)
	}

	want := []Outage{{time.Unix(0, 30), 20, "refused"}, {time.Unix(0, 70), 15, "read-only"}}
	if !slices.Equal(got.Outages, want) {
		t.Errorf("the outages are %v, want %v", got.Outages, want)
	}
}
