package rollout_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

func defragRunner(_ *world, o rollout.Options) (*rollout.Runner, error) {
	o.Software, o.Target = rollout.SoftwareDefrag, release.Version{}
	return rollout.New(o)
}

// crowded is a world whose etcd has reached its quota.
type crowded struct {
	*world
	o rollout.Options
	// changed are the control planes in the order of their defragmentations and reboots.
	changed []string
}

// What is in use of a database, in percent.
const fragmented, full = 40, 99

// fill raises NOSPACE. Until it is disarmed, the Lease and the Node objects cannot be written.
func fill(t *testing.T, controlPlanes int, inUse int64) *crowded {
	c := &crowded{world: newWorld(t, controlPlanes, 1, "v1.13.4")}
	c.o = c.options("v1.13.4")
	c.o.Locks, c.o.SingleNode = []rollout.Locker{lease{c.world}}, true
	c.alarms = []talos.Alarm{{MemberID: memberID("cp-1"), Type: talos.AlarmNoSpace}}
	for _, b := range c.controlPlanes() {
		b.dbSize, b.dbInUse = usualQuota, usualQuota/100*inUse
	}
	c.onCall = func(call, where string) {
		alarmed := len(c.alarms) > 0
		c.broken["Lease"] = map[bool]error{true: errors.New("database space exceeded")}[alarmed]
		if alarmed && slices.Contains([]string{"Cordon", "Drain", "Uncordon"}, call) {
			c.blame("%s of %s needs a write to etcd", call, where)
		}
		if call == "EtcdDefragment" || call == "Reboot" {
			c.changed = append(c.changed, c.at(where).Name)
		}
	}
	return c
}

// command is a plan, and a run if that is admitted.
func (c *crowded) command(newRunner func(*world, rollout.Options) (*rollout.Runner, error)) (plan rollout.Plan, err error) {
	c.o.RunID, c.o.Continue = c.o.RunID+"+", c.unfinished()
	runner, err := newRunner(c.world, c.o)
	if err != nil {
		c.t.Fatal(err)
	}
	err = c.live(func(ctx context.Context) (err error) {
		if plan, err = runner.Plan(ctx); err == nil {
			err = cluster.Admit(plan, c.o.Continue)
		}
		if err == nil {
			_, err = runner.Run(ctx)
		}
		return err
	})
	return plan, err
}

func raiseQuota(w *world, o rollout.Options) (*rollout.Runner, error) {
	o.Configs = configsOf(w, "/"+roomy)
	return configRunner(w, o)
}

func TestNoSpaceBlocksOtherChangesAndNamesItsCure(t *testing.T) {
	t.Parallel()
	for inUse, cure := range map[int64]string{fragmented: "run `provision cluster defrag prod`", full: "raise cluster.etcd.extraArgs.quota-backend-bytes"} {
		for _, k := range rolloutKinds {
			if k.runner == nil || k.software == rollout.SoftwareDefrag && inUse == fragmented {
				continue
			}
			synctest.Test(t, func(t *testing.T) {
				c := fill(t, 3, inUse)
				c.o.Target = version(t, "v1.13.9")
				plan, err := c.command(k.runner)
				code := map[bool]finding.Code{false: finding.CodeEtcdAlarm, true: finding.CodeEtcdFull}[k.software == rollout.SoftwareDefrag]
				if err == nil || cluster.Codes(plan.Blocked()) != string(code) || !strings.Contains(findingOf(plan, code).Hint, cure) || len(c.records) > 0 {
					t.Errorf("%s with %d%% in use ended with %v: %+v", k.name, inUse, err, plan.Blocked())
				}
			})
		}
	}
}

func TestADefragmentationGoesOneMemberAtATimeAndTheLeaderLast(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		members int
		prepare func(*crowded)
		order   string
	}{
		"without an alarm":   {3, func(c *crowded) { c.alarms = nil }, "cp-2 cp-3 cp-1"},
		"with NOSPACE":       {3, func(*crowded) {}, "cp-2 cp-3 cp-1"},
		"one member is full": {3, func(c *crowded) { c.boxes["cp-1"].dbSize, c.boxes["cp-3"].dbSize = usualQuota/2, usualQuota/2 }, "cp-2 cp-3 cp-1"},
		"a worker is dead":   {3, func(c *crowded) { c.boxes["w-1"].away = true }, "cp-2 cp-3 cp-1"},
		"hooks need a write": {3, func(c *crowded) { c.withHabits(&c.o).broken["before noout cp-2"] = 1000 }, "cp-2 cp-3 cp-1"},
		"two members":        {2, func(*crowded) {}, "cp-2 cp-1"},
		"one member":         {1, func(*crowded) {}, "cp-1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := fill(t, tc.members, fragmented)
				tc.prepare(c)
				_, err := c.command(defragRunner)
				if order := strings.Join(c.changed, " "); err != nil || order != tc.order || len(c.alarms) > 0 || c.unfinished() {
					t.Errorf("the run ended with %v after %s, and the alarms are %v", err, order, c.alarms)
				}
				c.sound()
			})
		})
	}
}

func TestI13ADefragmentationIsRefusedIfTheQuorumNeedsEveryMember(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		prepare func(*crowded)
		code    finding.Code
	}{
		"a member is away":   {func(c *crowded) { c.boxes["cp-3"].away = true }, finding.CodeQuorum},
		"two members are":    {func(c *crowded) { c.boxes["cp-2"].away, c.boxes["cp-3"].away = true, true }, finding.CodeEtcdUnreachable},
		"without an alarm":   {func(c *crowded) { c.boxes["cp-3"].away, c.alarms = true, nil }, finding.CodeEtcdMembers},
		"a member's corrupt": {func(c *crowded) { c.alarms = append(c.alarms, talos.Alarm{Type: "CORRUPT"}) }, finding.CodeEtcdAlarm},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := fill(t, 3, fragmented)
			tc.prepare(c)
			if plan, err := c.command(defragRunner); err == nil || len(c.changed) > 0 || findingOf(plan, tc.code).Blocks != finding.ScopeRun {
				t.Errorf("%s: the run ended with %v after %v: %v", name, err, c.changed, plan.All())
			}
		})
	}
}

func TestNoSpaceStaysIfADefragmentationHasFreedTooLittle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := fill(t, 3, fragmented)
		c.onRecord = func(rollout.Record) { c.boxes["cp-3"].dbSize = usualQuota }
		_, err := c.command(defragRunner)
		if !errors.Is(err, rollout.ErrParked) || !strings.Contains(err.Error(), "NOSPACE") || len(c.changed) != 3 || len(c.alarms) == 0 || c.unfinished() {
			t.Errorf("the run ended with %v after %v, and the alarms are %v", err, c.changed, c.alarms)
		}
		c.sound()
	})
}

func TestNoSpaceDoesNotBlockAChangeThatRaisesTheQuota(t *testing.T) {
	t.Parallel()
	for members, want := range map[int]string{3: "cp-2 cp-3 cp-1 w-1", 1: "cp-1 w-1"} {
		synctest.Test(t, func(t *testing.T) {
			c := fill(t, members, full)
			_, err := c.command(raiseQuota)
			if order := strings.Join(c.changed, " "); err != nil || order != want || len(c.alarms) > 0 {
				t.Errorf("the run ended with %v after %s, and the alarms are %v", err, order, c.alarms)
			}
			wantRepaired(c.world, "/"+roomy)
		})
	}
}

func TestI8TheCureOfNoSpaceMayBeKilledAtAnyCall(t *testing.T) {
	t.Parallel()
	for inUse, cure := range map[int64]func(*world, rollout.Options) (*rollout.Runner, error){fragmented: defragRunner, full: raiseQuota} {
		for killAt, alarmed := 1, true; alarmed && !t.Failed(); killAt += 7 {
			synctest.Test(t, func(t *testing.T) {
				c := fill(t, 3, inUse)
				c.killAt = killAt
				_, err := c.command(cure)
				if alarmed = len(c.alarms) > 0; errors.Is(err, errKilled) {
					time.Sleep(time.Minute)
					_, err = c.command(cure)
				}
				if err != nil || len(c.alarms) > 0 || c.unfinished() {
					t.Errorf("%d%% in use, killed at %d: the run ended with %v after %v, and the alarms are %v", inUse, killAt, err, c.changed, c.alarms)
				}
				c.sound()
			})
		}
	}
}
