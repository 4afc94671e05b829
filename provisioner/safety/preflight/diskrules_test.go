package preflight

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// withDataDisks returns a running worker with a system disk and the unused disks B and C.
func withDataDisks() *machine {
	m := &machine{At: time.Now(), System: observation.Configured, Role: observation.Worker, SystemDisk: "/dev/sda", Volumes: []talos.Volume{usedState}}
	m.Running.Version = "v1.13.9"
	m.Usage = []talos.DiskUsage{
		{Disk: talos.Disk{DevPath: "/dev/sda", Serial: "A", Size: 1 << 30, System: true}},
		{Disk: talos.Disk{DevPath: "/dev/sdb", Serial: "B", WWID: "naa.b", Size: 1 << 30, Symlinks: []string{"/dev/disk/by-id/ata-B"}}},
		{Disk: talos.Disk{DevPath: "/dev/sdc", Serial: "C", Transport: "sata", Size: 1 << 30}},
	}
	return m
}

func consentTo(t *testing.T, m *machine, names ...string) Consent {
	t.Helper()
	disks, err := SelectDisks(m, names)
	if err != nil {
		t.Fatal(err)
	}
	return Consent{Data: DataWipe{Method: talos.WipeFast, Disks: disks}}
}

func holder(kind talos.HolderKind, disks ...string) []talos.Holder {
	return []talos.Holder{{Kind: kind, Device: "/dev/dm-0", Disks: disks}}
}

func TestI16ADataDiskIsWipedOnlyIfNothingNeedsIt(t *testing.T) {
	t.Parallel()
	type disk = talos.DiskUsage
	lvm := func(_ *machine, b *disk) { b.Holders = holder(talos.LogicalVolume, "/dev/sdb") }
	ceph := func(_ *machine, b *disk) {
		b.Signatures = []talos.Signature{{Device: "/dev/dm-0", Format: "bluestore"}}
	}
	volume := func(m *machine, _ *disk) { m.Volumes = append(m.Volumes, dataOnB) }
	zeroes := func(c *Consent) { c.Data.Method = talos.WipeZeroes }
	reboot := func(c *Consent) { c.Data.Reboot = true }
	for name, c := range map[string]struct {
		state   func(*machine, *disk)
		consent func(*Consent)
		// The codes are those of a wipe, a removal and a removal to maintenance mode.
		want [3]Code
	}{
		"unused":            {func(*machine, *disk) {}, nil, [3]Code{}},
		"a mirror's member": {func(_ *machine, b *disk) { b.Disk.System = true }, nil, [3]Code{CodeNoDataDisk, CodeNoDataDisk, CodeNoDataDisk}},
		"iSCSI":             {func(_ *machine, b *disk) { b.Disk.Transport = "iscsi" }, nil, [3]Code{CodeNoDataDisk, CodeNoDataDisk, CodeNoDataDisk}},
		"read-only":         {func(_ *machine, b *disk) { b.Disk.ReadOnly = true }, nil, [3]Code{CodeNoDataDisk, CodeNoDataDisk, CodeNoDataDisk}},
		"in a container":    {func(m *machine, _ *disk) { m.Running.Container = true }, nil, [3]Code{CodeNoDataDisk, CodeNoDataDisk, CodeNoDataDisk}},
		"volumes unknown":   {func(m *machine, _ *disk) { m.Volumes = nil }, nil, [3]Code{CodeDisksUnread, CodeDisksUnread, CodeDisksUnread}},
		"a second path":     {func(m *machine, b *disk) { m.Usage = append(m.Usage, *b); m.Usage[3].Disk.DevPath = "/dev/sdd" }, nil, [3]Code{CodeDiskShared, CodeDiskShared, CodeDiskShared}},
		"in the config":     {func(_ *machine, b *disk) { b.Volumes = []string{"e-data"} }, reboot, [3]Code{CodeDiskInUse}},
		"mounted":           {func(_ *machine, b *disk) { b.Mounts = []string{"/data"} }, reboot, [3]Code{CodeDiskInUse}},
		"mounted, zeroes":   {func(_ *machine, b *disk) { b.Mounts = []string{"/data"} }, zeroes, [3]Code{CodeDiskInUse, CodeDiskBusy}},
		"open, zeroes":      {func(_ *machine, b *disk) { b.Processes = []string{"ceph-osd"} }, zeroes, [3]Code{CodeDiskInUse}},
		"LVM":               {lvm, nil, [3]Code{CodeDiskBusy}},
		"LVM, reboot":       {lvm, reboot, [3]Code{}},
		"LVM on 1.14":       {func(m *machine, b *disk) { lvm(m, b); m.Running.Version = "v1.14.1" }, zeroes, [3]Code{}},
		"dm-crypt on 1.14": {func(m *machine, b *disk) {
			b.Holders, m.Running.Version = holder(talos.MappedDevice, "/dev/sdb"), "v1.14.1"
		}, nil, [3]Code{CodeDiskBusy}},
		"half of an array":   {func(_ *machine, b *disk) { b.Holders = holder(talos.RAIDArray, "/dev/sdb", "/dev/sdc") }, reboot, [3]Code{CodeDiskShared, CodeDiskShared, CodeDiskShared}},
		"Ceph":               {ceph, nil, [3]Code{CodeCephLabels, CodeCephLabels, CodeCephLabels}},
		"Ceph, zeroes":       {ceph, zeroes, [3]Code{}},
		"user volume":        {volume, nil, [3]Code{CodeVolumes, CodeVolumes, CodeVolumes}},
		"user volume, named": {volume, func(c *Consent) { c.Volumes = []string{"data"} }, [3]Code{}},
	} {
		for i, action := range []Action{WipeData, Remove, Reset} {
			m := withDataDisks()
			c.state(m, &m.Usage[1])
			consent := consentTo(t, m, "/dev/sdb")
			if c.consent != nil {
				c.consent(&consent)
			}
			var got Code
			if _, refusals := Check(m, action, consent); refusals != nil {
				got = refusals[0].Code
			}
			if got != c.want[i] {
				t.Errorf("%s: action %d is refused for %q, want %q", name, action, got, c.want[i])
			}
		}
	}
}

func TestMaintenanceModeOffersNoResetForABusyDisk(t *testing.T) {
	t.Parallel()
	m := withDataDisks()
	m.System, m.Usage[1].Holders = observation.Maintenance, holder(talos.LogicalVolume, "/dev/sdb")
	consent := consentTo(t, m, "B")
	consent.Data.Reboot = true
	if _, refusals := Check(m, WipeData, consent); len(refusals) != 1 || refusals[0].Code != CodeDiskBusy {
		t.Errorf("refusals: %v", refusals)
	}
}

func paths(disks []store.DataDisk) (all []string) {
	for _, d := range disks {
		all = append(all, d.Path)
	}
	return all
}

func TestANameSelectsExactlyOneWholeDisk(t *testing.T) {
	t.Parallel()
	m := withDataDisks()
	if got := paths(consentTo(t, m, "B", "naa.b", "/dev/sdb", "sdb", "/dev/disk/by-id/ata-B").Data.Disks); !slices.Equal(got, []string{"/dev/sdb"}) {
		t.Errorf("five names of one disk select %v", got)
	}
	m.Usage[2].Disk.Serial = "B"
	for _, name := range []string{"", "B", "/dev/sdb1", "b"} {
		if disks, err := SelectDisks(m, []string{name}); err == nil {
			t.Errorf("%q selects %v", name, paths(disks))
		}
	}
}

func TestAllDataDisksLeaveOutWhatIsTalosOrNotThisMachines(t *testing.T) {
	t.Parallel()
	m := withDataDisks()
	m.InstallDisk, m.Mirror.Members = "/dev/sdd", []string{"/dev/sde"}
	m.Volumes = append(m.Volumes, varOnB)
	for _, d := range []talos.Disk{
		{DevPath: "/dev/sdd"}, {DevPath: "/dev/sde"}, {DevPath: "/dev/sdf", Transport: "iscsi"}, {DevPath: "/dev/rbd0", BusPath: "/rbd/0"},
		{DevPath: "/dev/nvme1n1", BusPath: "/virtual/nvme-fabrics/ctl/nvme1"}, {DevPath: "/dev/sr0", CDROM: true},
	} {
		d.Size = 1 << 30
		m.Usage = append(m.Usage, talos.DiskUsage{Disk: d})
	}
	all := AllDataDisks(m, Reinstall, talos.WipeFast)
	if got := paths(all.Disks); !slices.Equal(got, []string{"/dev/sdc"}) {
		t.Errorf("the data disks are %v", got)
	}
	hasCommand := map[string]bool{}
	for _, s := range all.Skipped {
		hasCommand[s.Disk.Path] = s.Command != ""
	}
	if diff := cmp.Diff(map[string]bool{"/dev/sdb": true, "/dev/sdf": false, "/dev/rbd0": false, "/dev/nvme1n1": false, "/dev/sr0": false}, hasCommand); diff != "" {
		t.Errorf("the skipped disks (-want +got):\n%s", diff)
	}
}

func TestI14ADiskIsNotTakenForItsTwinThatHasDroppedOut(t *testing.T) {
	t.Parallel()
	for _, wwids := range [][2]string{{"naa.1", "naa.2"}, {}} {
		m := withDataDisks()
		for i, wwid := range wwids {
			d := &m.Usage[i+1].Disk
			d.Serial, d.WWID, d.BusPath = "B", wwid, fmt.Sprint("/pci/port", i)
		}
		consent := consentTo(t, m, "/dev/sdb")
		if _, refusals := Check(m, WipeData, consent); refusals != nil {
			t.Errorf("with the WWIDs %q: %v", wwids, refusals)
		}
		m.Usage = slices.Delete(m.Usage, 1, 2)
		m.Usage[1].Disk.DevPath, m.Usage[1].Disk.Symlinks = "/dev/sdb", []string{"/dev/disk/by-id/ata-B"}
		_, refusals := Check(m, WipeData, consent)
		if disks, _ := SelectDisks(m, []string{consent.Data.Disks[0].ID}); refusals == nil || disks != nil {
			t.Errorf("with the WWIDs %q, the plan gets %v, and its command selects %v", wwids, refusals, disks)
		}
	}
}

// resetLog keeps the order that it got.
type resetLog struct{ order *talos.DiskReset }

func (l *resetLog) ResetDataDisks(_ context.Context, _ string, r talos.DiskReset) error {
	r.Select = nil
	l.order = &r
	return nil
}

func TestI16AResetWithDataDisksDoesNoMoreThanItsAction(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		action           Action
		reboot, neverOff bool
		want             *talos.DiskReset
	}{
		"wipe":                {WipeData, true, false, &talos.DiskReset{Reboot: true}},
		"wipe without reboot": {WipeData, false, false, nil},
		"removal":             {Remove, false, false, &talos.DiskReset{System: true}},
		"removal, never off":  {Remove, false, true, &talos.DiskReset{System: true, Reboot: true}},
		"to maintenance":      {Reset, false, false, &talos.DiskReset{System: true, Labels: []string{"STATE"}, Reboot: true}},
	} {
		m, log := withDataDisks(), &resetLog{}
		consent := consentTo(t, m, "B")
		consent.Data.Reboot, m.Node.BMC.NeverOff = c.reboot, c.neverOff
		permit, _ := Check(m, c.action, consent)
		err := permit.ResetDataDisks(t.Context(), log, nil)
		if diff := cmp.Diff(c.want, log.order); diff != "" || errors.Is(err, ErrNoPermit) != (c.want == nil) {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}
