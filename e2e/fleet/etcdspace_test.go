package fleet

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func (f *Fleet) memberStatus(t *testing.T, m *Machine) *machine.EtcdMemberStatus {
	t.Helper()
	answer, err := f.admin(t, m).EtcdStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return answer.GetMessages()[0].GetMemberStatus()
}

// disarm returns how many alarms are there again afterwards.
func (f *Fleet) disarm(t *testing.T, m *Machine) int {
	t.Helper()
	if _, err := f.admin(t, m).EtcdAlarmDisarm(t.Context()); err != nil {
		t.Fatal(err)
	}
	return len(f.memberStatus(t, m).GetErrors())
}

func TestAMemberRaisesNoSpaceUntilItIsDefragmented(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 3, 0)
	f.SetEtcdSize("a", 3<<30, 1<<30)
	for i, m := range slices.Backward(f.Machines()) {
		if got := f.disarm(t, m); got != i+1 {
			t.Errorf("%d alarms while %d members are too large", got, i+1)
		}
		if _, err := f.admin(t, m).EtcdDefragment(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := f.memberStatus(t, m); got.GetDbSize() != 1<<30 || len(got.GetErrors()) != i+1 {
			t.Errorf("defragmented, and not disarmed: %v", got)
		}
	}
	if got := f.disarm(t, f.Machines()[0]); got != 0 {
		t.Errorf("%d alarms with room on all members", got)
	}
	if got := f.Clusters()[0].Defragmented; !slices.Equal(got, []string{"node-03", "node-02", "node-01"}) {
		t.Errorf("defragmented: %q", got)
	}
}

func TestAnAlarmOutlastsAHigherQuotaUntilItIsDisarmed(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 1, 0)
	m := f.Machines()[0]
	f.SetEtcdSize("a", 3<<30, 3<<30)
	f.rebootWith(t, m, `cluster: {etcd: {extraArgs: {quota-backend-bytes: "4294967296"}}}`)
	eventually(t, "it is ready", f.reports(t, m, ""))
	if kept, again := len(f.memberStatus(t, m).GetErrors()), f.disarm(t, m); kept != 1 || again != 0 {
		t.Errorf("%d alarms after the boot, and %d after a disarm", kept, again)
	}
}

func TestARecoveryBringsBackTheAlarmsOfItsSnapshot(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 1, 0)
	m, ctx := f.Machines()[0], t.Context()
	f.RaiseAlarm("a", m.Name, machine.EtcdMemberAlarm_CORRUPT)
	before := f.memberStatus(t, m)
	stream, err := f.admin(t, m).EtcdSnapshot(ctx, &machine.EtcdSnapshotRequest{})
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := io.ReadAll(stream)
	if err != nil {
		t.Fatal(err)
	}
	f.disarm(t, m)
	if err := m.Disk.Update(func(d *talosnode.DiskState) { d.EtcdMember = 0 }); err != nil {
		t.Fatal(err)
	}
	f.rebootWith(t, m, `machine: {env: {A: b}}`)
	eventually(t, "it takes the snapshot", func() bool {
		c := f.admin(t, m)
		_, err := c.EtcdRecover(ctx, bytes.NewReader(snapshot))
		return err == nil && c.Bootstrap(ctx, &machine.BootstrapRequest{RecoverEtcd: true}) == nil
	})
	eventually(t, "it is ready", f.reports(t, m, ""))
	if got := f.memberStatus(t, m); got.GetMemberId() == before.GetMemberId() || len(got.GetErrors()) != 1 || got.GetErrors()[0] != before.GetErrors()[0] {
		t.Errorf("the member was %v, and is %v", before, got)
	}
}
