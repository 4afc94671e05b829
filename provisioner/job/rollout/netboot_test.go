package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

// netBoots implements NetBoot for a world.
type netBoots struct{ *world }

func (n netBoots) May(string, release.Version) error { return nil }

func (n netBoots) Boot(ctx context.Context, node string, target release.Version) error {
	return n.do(ctx, "NetBoot", node, func() error {
		b := n.boxes[node]
		n.takenDown(b)
		b.netBoots++
		b.boot++
		b.upAt, b.away = time.Now().Add(4*time.Minute), false
		if b.disk == "" {
			b.disk = b.version
		}
		b.version = target.String()
		return nil
	})
}

// noNetBoot refuses one node.
type noNetBoot struct {
	node string
	err  error
}

func (n noNetBoot) May(node string, _ release.Version) error {
	if node == n.node {
		return n.err
	}
	return nil
}

func (n noNetBoot) Boot(context.Context, string, release.Version) error {
	return errors.New("not here")
}

// The new version boots from the network, writes its boot assets through its own upgrade API, and then boots from
// the disk.
func TestNodesAreUpgradedByABootFromTheNetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.12.9")
		o := w.options("v1.13.9")
		o.NetBoot = netBoots{w}
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		for name, b := range w.boxes {
			if b.netBoots != 1 || b.installs != 1 || b.orders != 1 || b.disk != "" {
				t.Errorf("%s: %d boots from the network, %d installations, %d reboots, disk %q; want one each, and its disk at last", name, b.netBoots, b.installs, b.orders, b.disk)
			}
			if r := w.records[name]; r.API != talos.Lifecycle || !r.NetBooted {
				t.Errorf("%s: %+v; want the way of the version that was booted", name, r)
			}
		}
		w.sound()
	})
}

func TestAFailedBootFromTheNetworkIsNamedAndCarriedOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.12.9")
		o := w.options("v1.13.9")
		o.NetBoot = netBoots{w}
		w.broken["NetBoot"] = errors.New("no DHCP seen")
		_, err := w.upgrade(o)
		r := w.records["w-1"]
		if !errors.Is(err, rollout.ErrFailed) || r.Verdict != rollout.VerdictNetBoot || !strings.Contains(r.Error, "no DHCP seen") {
			t.Fatalf("%v %+v", err, r)
		}
		if b := w.boxes["w-1"]; b.installs != 0 || b.version != "v1.12.9" {
			t.Errorf("%d installations, version %s: want it as it was", b.installs, b.version)
		}
		delete(w.broken, "NetBoot")
		o.Continue, o.RunID = true, "run-2"
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		w.sound()
	})
}

// No matter when the controller dies, --continue finishes the upgrade with one network boot per node.
func TestABootFromTheNetworkIsResumed(t *testing.T) {
	t.Parallel()
	for killAt := 1; ; killAt++ {
		ended := false
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 1, "v1.12.9")
			o := w.options("v1.13.9")
			o.NetBoot, o.SingleNode = netBoots{w}, true
			w.killAt, w.killBefore = killAt, killAt%2 == 0
			_, err := w.upgrade(o)
			ended = err == nil
			for tries := 0; err != nil; tries++ {
				if tries == 3 {
					t.Fatalf("killed at call %d: %v", killAt, err)
				}
				o.Continue, o.RunID = w.run.ID != "" && w.run.Finished.IsZero(), fmt.Sprint("run-", tries+2)
				_, err = w.upgrade(o)
			}
			w.upgradedTo("v1.13.9")
			for name, b := range w.boxes {
				if b.netBoots != 1 || b.orders != 1 {
					t.Errorf("killed at call %d: %s was booted from the network %d times and rebooted %d times", killAt, name, b.netBoots, b.orders)
				}
			}
			w.sound()
		})
		if ended || t.Failed() {
			return
		}
	}
}
