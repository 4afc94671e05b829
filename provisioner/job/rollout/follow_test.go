package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

const newLease = "10.0.9.9"

// leasing is a world whose members stay at their ips until a search finds them elsewhere. The world's mutex guards it.
type leasing struct {
	*world

	ips, found map[string]string
	searches   int
	// hasNoLeads makes every search fail. isOldTaken lets another machine answer at the ip of w-1 once that runs elsewhere.
	hasNoLeads, isOldTaken bool
}

// newLeasing returns a cluster in which one node needs an upgrade, and gets another lease with its reboot.
func newLeasing(t *testing.T, node string) (*leasing, rollout.Options) {
	l := &leasing{world: newWorld(t, 3, 2, "v1.13.9"), ips: map[string]string{}, found: map[string]string{}}
	for name, b := range l.boxes {
		l.ips[name] = b.Host
	}

	l.boxes[node].version = "v1.13.4"
	l.onReboot = (*box).renewLease

	o := l.options("v1.13.9")
	o.Talos, o.Members = l, l.listMembers

	return l, o
}

func (b *box) renewLease() { b.Host, b.k.Addresses = newLease, []string{newLease} }

func (l *leasing) listMembers(ctx context.Context) ([]rollout.Member, error) {
	members, err := l.members(ctx)

	l.with(func() {
		for i, m := range members {
			if members[i].Host = l.found[m.Name]; members[i].Host == "" {
				members[i].Host = l.ips[m.Name]
			}
		}
	})

	return members, err
}

func (l *leasing) Locate(ctx context.Context, node, last string) string {
	host := l.world.Locate(ctx, node, last)

	l.with(func() {
		if l.searches++; l.hasNoLeads {
			host = ""
		}
		if host != "" {
			l.found[node] = host
		}
	})

	return host
}

func (l *leasing) Inspect(ctx context.Context, host string) talos.Running {
	seen := l.world.Inspect(ctx, host)
	if seen.Reached || !l.isOldTaken || host != l.ips["w-1"] {
		return seen
	}

	other := l.world.Inspect(ctx, newLease)
	other.Host, other.Facts.UUID = host, "uuid-of-another"

	return other
}

func (l *leasing) wantUpgradedAtNewLease(node string, err error) {
	l.t.Helper()

	if got := l.records[node]; err != nil || got.Host != newLease || got.Verdict != rollout.VerdictUpgraded {
		l.t.Errorf("%s is %q at %s: %v", node, got.Verdict, got.Host, err)
	}

	l.upgradedTo("v1.13.9")
	l.sound()
}

// siderolabs/talos#10884
func TestANodeThatRebootsIntoAnotherLeaseIsFollowedWithFewSearches(t *testing.T) {
	t.Parallel()

	for _, node := range []string{"w-1", "cp-2"} {
		synctest.Test(t, func(t *testing.T) {
			l, o := newLeasing(t, node)
			_, err := l.upgrade(o)

			l.wantUpgradedAtNewLease(node, err)

			if !l.said(newLease) || l.searches > 7 { // its reboot takes 36 polls
				t.Errorf("after %d searches, the events are %+v", l.searches, l.events)
			}
		})
	}
}

func TestI8ANodeIsFollowedToItsNewLeaseWhereverTheProcessIsKilled(t *testing.T) {
	t.Parallel()

	for killAt, isKilled := 1, true; isKilled && !t.Failed(); killAt += 5 {
		synctest.Test(t, func(t *testing.T) {
			l, o := newLeasing(t, "w-1")
			l.killAt = killAt

			_, err := l.upgrade(o)
			if isKilled = errors.Is(err, errKilled); isKilled {
				clear(l.found)

				o.Continue, o.RunID = l.unfinished(), fmt.Sprint("run-after-", killAt)
				_, err = l.upgrade(o)
			}

			l.wantUpgradedAtNewLease("w-1", err)
		})
	}
}

func TestResumeUsesTheAddressThatTheNodeHasNow(t *testing.T) {
	t.Parallel()

	for _, isEdited := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l, o := newLeasing(t, "w-1")
			l.hasNoLeads = true

			if _, err := l.upgrade(o); l.records["w-1"].Verdict != rollout.VerdictGone {
				t.Fatal(err)
			}
			if isEdited {
				l.ips["w-1"] = newLease
			}

			l.hasNoLeads, o.Continue = false, true
			_, err := l.upgrade(o)

			l.wantUpgradedAtNewLease("w-1", err)

			if b := l.boxes["w-1"]; !l.said(newLease) || b.installs != 1 || b.boot != 1 {
				t.Errorf("it has installed %d times and booted %d times, with the events %+v", b.installs, b.boot, l.events)
			}
		})
	}
}

func TestI14AMachineThatHasTakenTheOldAddressIsNeverTakenForTheNode(t *testing.T) {
	t.Parallel()

	for _, hasNoLeads := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l, o := newLeasing(t, "w-1")
			l.hasNoLeads, l.isOldTaken = hasNoLeads, true

			_, err := l.upgrade(o)
			if !hasNoLeads {
				l.wantUpgradedAtNewLease("w-1", err)
			} else if got := l.records["w-1"]; got.Verdict != rollout.VerdictOtherMachine || !l.boxes["w-1"].k.Ours {
				t.Errorf("it is %q at %s: %v", got.Verdict, got.Host, err)
			}
		})
	}
}

func TestAGateFollowsAMemberWhoseLeaseChangesBeforeItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, o := newLeasing(t, "w-1")
		next := l.boxes["w-2"]
		next.version = "v1.13.4"
		l.onReboot = func(*box) { next.renewLease() }

		_, err := l.upgrade(o)

		l.wantUpgradedAtNewLease("w-2", err)

		if !l.said(newLease) {
			t.Errorf("no event names the address: %+v", l.events)
		}
	})
}
