package store_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/stopwatch"
	"github.com/talos-provision/provision/e2e/support/storetest"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// sharedEtcd is one etcd for all tests that do not damage it. Each test has its own prefix.
var sharedEtcd struct {
	once     sync.Once
	dir      string
	endpoint string
	etcd     *storetest.Etcd
	err      error
	prefixes atomic.Int32
}

// children are the functions that this test binary runs instead of tests, by the value of asChild.
var children = map[string]func(){
	"writer": writeUntilKilled,
	"paused": recordWhenTold,
	"leader": leadUntilKilled,
}

const asChild = "TEST_STORE_AS"

func TestMain(m *testing.M) {
	if child := children[os.Getenv(asChild)]; child != nil {
		child()
		return
	}
	dir, err := os.MkdirTemp("", "store-etcd-*")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	sharedEtcd.dir = dir
	status := m.Run()
	if sharedEtcd.etcd != nil {
		sharedEtcd.etcd.Kill()
	}
	_ = os.RemoveAll(dir)
	os.Exit(status)
}

// etcdLocation returns an empty state in the shared etcd.
func etcdLocation(t testing.TB) string {
	t.Helper()
	needs.E2E(t, "needs etcd")
	s := &sharedEtcd
	s.once.Do(func() { s.endpoint, s.etcd, s.err = storetest.Launch(context.Background(), s.dir) })
	switch {
	case errors.Is(s.err, storetest.ErrNoEtcd):
		needs.Lacking(t, "%v", s.err)
	case s.err != nil:
		t.Fatal(s.err)
	}
	return fmt.Sprintf("etcd://%s/test-%d", s.endpoint, s.prefixes.Add(1))
}

// etcdParts returns the endpoint and the prefix of a location.
func etcdParts(location string) (endpoint, prefix string) {
	endpoint, prefix, _ = strings.Cut(strings.TrimPrefix(location, "etcd://"), "/")
	return endpoint, prefix
}

// connect opens a state. The test closes it at its end.
func connect(t testing.TB, location string, o store.Options) *store.Store {
	t.Helper()
	if testing.Verbose() {
		o.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	s, err := store.Connect(context.Background(), location, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// overBoth runs a test with a state in a file and one in etcd.
func overBoth(t *testing.T, test func(t *testing.T, location string)) {
	t.Parallel()
	t.Run("bbolt", func(t *testing.T) {
		t.Parallel()
		test(t, filepath.Join(t.TempDir(), "deep", "state.db"))
	})
	t.Run("etcd", func(t *testing.T) {
		t.Parallel()
		test(t, etcdLocation(t))
	})
}

// eventually polls until a condition is met, and fails the test if that takes too long.
func eventually(t testing.TB, within time.Duration, what string, holds func() bool) {
	t.Helper()
	deadline := stopwatch.After(t, within)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not within %v: %s", within, what)
		}
	}
}

// closedWithin waits until a channel is closed.
func closedWithin(t testing.TB, within time.Duration, what string, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-stopwatch.After(t, within):
		t.Fatalf("not within %v: %s", within, what)
	}
}

func at(minute int) time.Time { return time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC) }
