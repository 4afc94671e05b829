package talos_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

const dataDiskSize = 40 << 30

// usedDisks are the leftovers of Ceph, LVM on two disks, partitions, and LVM on a RAID. /dev/vdh is empty.
var usedDisks = []talosnode.Partition{
	{Disk: "/dev/vdb", Filesystem: talosnode.Bluestore, Size: dataDiskSize},
	{Disk: "/dev/vdc", Filesystem: talosnode.PhysicalVolume, LogicalVolume: "ceph-1/osd-block", VolumeFormat: "xfs"},
	{Disk: "/dev/vdd", Number: 1, Filesystem: talosnode.PhysicalVolume, LogicalVolume: "ceph-1/osd-block", VolumeFormat: "xfs"},
	{Disk: "/dev/vde", Number: 1, Filesystem: "ext4", Label: "old", UUID: "e-1"},
	{Disk: "/dev/vde", Number: 2, UUID: "e-2"},
	{Disk: "/dev/vdf", Filesystem: talosnode.RAIDMember, Label: "r"},
	{Disk: "/dev/vdg", Filesystem: talosnode.RAIDMember, Label: "r"},
	{Disk: "/dev/md127", Filesystem: talosnode.PhysicalVolume, LogicalVolume: "top/lv"},
}

// dataDisks is a machine with usedDisks that counts what it loses.
type dataDisks struct {
	*twoDisks
	mu   sync.Mutex
	lost []string
}

func newDataDisks(t *testing.T, host, version string) *dataDisks {
	t.Helper()
	s := &dataDisks{twoDisks: newTwoDisks(t, host, version)}
	s.cfg.Devices = s.cfg.Devices[:1]
	for _, letter := range "bcdefgh" {
		s.cfg.Devices = append(s.cfg.Devices, talosnode.Device{Path: "/dev/vd" + string(letter), Size: dataDiskSize})
	}
	s.cfg.Disk = talosnode.NewDisk(talosnode.DiskState{Others: usedDisks}, nil)
	s.cfg.OnWipe = func(_ talosnode.Wipe, lost []talosnode.Partition) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range lost {
			s.lost = append(s.lost, p.Disk)
		}
	}
	return s
}

// run boots an installation whose config ends with these documents.
func (s *dataDisks) run(documents string, users ...talosnode.DiskUser) {
	s.t.Helper()
	config := append(s.made.config(s.t, machinetype.TypeControlPlane), documents...)
	_ = s.cfg.Disk.Update(func(d *talosnode.DiskState) {
		d.Device, d.Version, d.MachineConfig, d.Users = "/dev/vda", s.cfg.Version, config, users
	})
	s.boot("")
}

func (s *dataDisks) usage() map[string]talos.DiskUsage {
	s.t.Helper()
	list, err := s.admin.DiskUsage(s.t.Context(), s.host)
	if err != nil {
		s.t.Fatal(err)
	}
	usage := map[string]talos.DiskUsage{}
	for _, u := range list {
		usage[u.Disk.DevPath] = u
	}
	return usage
}

func (s *dataDisks) wantLost(want ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := slices.Compact(slices.Sorted(slices.Values(s.lost))); !slices.Equal(got, want) {
		s.t.Errorf("data was lost on %q, want %q", got, want)
	}
}

// wantLeft compares the formats that really are on a disk.
func (s *dataDisks) wantLeft(disk string, want ...string) {
	s.t.Helper()
	var got []string
	for _, p := range append(s.cfg.Disk.State().Others, s.cfg.Disk.State().Remnants...) {
		if p.Disk == disk {
			got = append(got, p.Filesystem)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("%s has %q, want %q", disk, got, want)
	}
}

func selecting(paths ...string) talos.DiskSelector {
	return func([]talos.DiskUsage) ([]string, error) { return paths, nil }
}

func fast(paths ...string) talos.DiskWipe {
	return talos.DiskWipe{Select: selecting(paths...), Method: talos.WipeFast}
}

const volumeOnEmptyDisk = `---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: archive
provisioning: {diskSelector: {match: disk.dev_path == "/dev/vdh"}, maxSize: 1GiB}
`

func TestDiskUsageShowsWhatIsOnADiskAndWhatUsesIt(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.1", "v1.14.1")
	s.run(volumeOnEmptyDisk, talosnode.DiskUser{Command: "ceph-osd", Device: "/dev/vdb"},
		talosnode.DiskUser{Command: "db", Device: "/dev/vde1", MountPoint: `/my\040data`}, talosnode.DiskUser{Command: "qemu", Device: "/dev/dm-1"})
	osd := []talos.Holder{{Kind: talos.LogicalVolume, Device: "/dev/dm-0", Name: "ceph-1/osd-block", Disks: []string{"/dev/vdc", "/dev/vdd"}}}
	mirror := []string{"/dev/vdf", "/dev/vdg"}
	usage := s.usage()
	for disk, want := range map[string]talos.DiskUsage{
		"/dev/vdb": {Signatures: []talos.Signature{{Device: "/dev/vdb", Format: "bluestore"}}, Processes: []string{"ceph-osd (PID 4711)"}},
		"/dev/vdc": {Signatures: []talos.Signature{{Device: "/dev/dm-0", Format: "xfs"}, {Device: "/dev/vdc", Format: "lvm2-pv"}}, Holders: osd},
		"/dev/vde": {
			Signatures: []talos.Signature{{Device: "/dev/vde", Format: "gpt"}, {Device: "/dev/vde1", Format: "ext4", Label: "old", UUID: "e-1"}, {Device: "/dev/vde2", UUID: "e-2"}},
			Mounts:     []string{"/my data"},
		},
		"/dev/vdg": {
			Signatures: []talos.Signature{{Device: "/dev/md127", Format: "lvm2-pv"}, {Device: "/dev/vdg", Format: "linux_raid_member", Label: "r"}},
			Holders: []talos.Holder{
				{Kind: talos.LogicalVolume, Device: "/dev/dm-1", Name: "top/lv", Disks: mirror}, {Kind: talos.RAIDArray, Device: "/dev/md127", Name: "md127", Disks: mirror},
			},
			Processes: []string{"qemu (PID 4713)"},
		},
	} {
		if diff := cmp.Diff(want, usage[disk], cmpopts.IgnoreFields(want, "Disk")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", disk, diff)
		}
	}
	if got := usage["/dev/vdh"].Volumes; len(usage) != 8 || !usage["/dev/vda"].Disk.System || !slices.Equal(got, []string{"u-archive"}) {
		t.Errorf("%d disks, system disk %+v, volumes of /dev/vdh %q", len(usage), usage["/dev/vda"].Disk, got)
	}
}

func TestDiskUsageShowsTheGroupsAndArraysOfTheConfig(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.2", "v1.14.1")
	_ = s.cfg.Disk.Update(func(d *talosnode.DiskState) { d.Others[5].Label, d.Others[6].Label = "talos:r", "talos:r" })
	s.run(`---
apiVersion: v1alpha1
kind: LVMVolumeGroupConfig
name: pool
provisioning: {volumeSelector: {match: disk.dev_path == "/dev/vdh"}}
---
apiVersion: v1alpha1
kind: RAIDArrayConfig
name: r
level: raid1
provisioning: {volumeSelector: {match: 'disk.dev_path in ["/dev/vdf", "/dev/vdg"]'}}
`)
	usage := s.usage()
	if got := slices.Concat(usage["/dev/vdh"].Volumes, usage["/dev/vdf"].Volumes); !slices.Equal(got, []string{"LVMVolumeGroupConfig/pool", "RAIDArrayConfig/r"}) {
		t.Errorf("the disks have the volumes %q", got)
	}
}

func TestTheMembersOfAMirroredSystemDiskAreSystemDisks(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.3", "v1.14.1")
	s.cfg.Disk = talosnode.NewDisk(talosnode.DiskState{Others: usedDisks[:7], Device: "/dev/md127", Version: "v1.14.1"}, nil)
	s.boot("")
	usage, err := talos.Prober{}.DiskUsage(t.Context(), s.host)
	usage = slices.DeleteFunc(usage, func(u talos.DiskUsage) bool { return !u.Disk.System })
	if err != nil || len(usage) != 2 || usage[0].Disk.DevPath != "/dev/vdf" || usage[1].Disk.DevPath != "/dev/vdg" {
		t.Errorf("the system disks are %+v: %v", usage, err)
	}
}

func TestI16AWipeThatCannotBeDoneAsAskedChangesNothing(t *testing.T) {
	t.Parallel()
	old, recent := newDataDisks(t, "127.77.5.4", "v1.13.9"), newDataDisks(t, "127.77.5.5", "v1.14.1")
	old.run("")
	recent.run(volumeOnEmptyDisk)
	changed := errors.New("another disk")
	for name, tt := range map[string]struct {
		s    *dataDisks
		wipe talos.DiskWipe
		want error
	}{
		"the selector refuses": {recent, talos.DiskWipe{Method: talos.WipeFast, Select: func([]talos.DiskUsage) ([]string, error) { return []string{"/dev/vde"}, changed }}, changed},
		"no selector":          {recent, talos.DiskWipe{Method: talos.WipeFast}, talos.ErrNotConfirmed},
		"the system disk":      {recent, fast("/dev/vde", "/dev/vda"), talos.ErrNotConfirmed},
		"a partition":          {recent, fast("/dev/vde1"), talos.ErrNotConfirmed},
		"a user volume":        {recent, fast("/dev/vde", "/dev/vdh"), talos.ErrNotConfirmed},
		"half of a group":      {recent, fast("/dev/vde", "/dev/vdc"), talos.ErrNotConfirmed},
		"half of an array":     {recent, fast("/dev/vdf"), talos.ErrNotConfirmed},
		"a group before 1.14":  {old, fast("/dev/vde", "/dev/vdc", "/dev/vdd"), talos.ErrNotSupported},
	} {
		if err := tt.s.admin.WipeDisks(t.Context(), tt.s.host, tt.wipe); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
	recent.admin.Confirm = func(identity.Facts) error { return changed }
	for _, err := range []error{
		recent.admin.WipeDisks(t.Context(), recent.host, fast("/dev/vde")),
		recent.admin.ResetDataDisks(t.Context(), recent.host, talos.DiskReset{Select: selecting("/dev/vde")}),
		old.admin.ResetDataDisks(t.Context(), old.host, talos.DiskReset{Select: selecting()}),
		old.admin.ResetDataDisks(t.Context(), old.host, talos.DiskReset{Select: selecting("/dev/vda")}),
	} {
		if !errors.Is(err, talos.ErrNotConfirmed) {
			t.Errorf("got %v, want an ErrNotConfirmed", err)
		}
	}
	old.wantLost()
	recent.wantLost()
}

func TestAWipeRemovesHoldersFromTheTopDown(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.6", "v1.14.1")
	s.run("")
	disks := []string{"/dev/vdc", "/dev/vdd", "/dev/vdf", "/dev/vdg"}
	if err := s.admin.WipeDisks(t.Context(), s.host, fast(disks...)); err != nil {
		t.Fatal(err)
	}
	usage := s.usage()
	for _, disk := range disks {
		if u := usage[disk]; len(u.Signatures)+len(u.Holders) > 0 {
			t.Errorf("left: %+v", u)
		}
	}
	s.wantLost(append([]string{"/dev/md127"}, disks...)...)
}

func TestI21AWipeLeavesNoPartitionAndNoSignatureInOne(t *testing.T) {
	t.Parallel()
	for host, busy := range map[string]bool{"127.77.5.7": false, "127.77.5.8": true} {
		s := newDataDisks(t, host, "v1.13.9")
		s.cfg.Faults.BusyPartitions = busy
		s.boot("")
		if err := (talos.Prober{}).WipeDisks(t.Context(), host, fast("/dev/vde"), nil); !errors.Is(err, talos.ErrNotConfirmed) {
			t.Errorf("without an identity: %v", err)
		}
		s.wantLost()
		// Without an installation, the logical volume on /dev/vdd is not active.
		if err := (talos.Prober{}).WipeDisks(t.Context(), host, fast("/dev/vdd", "/dev/vde"), anyMachine); err != nil {
			t.Fatal(err)
		}
		if usage, err := (talos.Prober{}).DiskUsage(t.Context(), host); err != nil || len(usage[4].Signatures) > 0 {
			t.Errorf("busy %t: left %+v: %v", busy, usage[4], err)
		}
		s.wantLeft("/dev/vde")
		s.wantLost("/dev/vdd", "/dev/vde")
	}
}

func TestOnlyZeroesRemoveCephsLaterLabels(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.9", "v1.13.9")
	half := make(chan struct{})
	s.cfg.WriteZeroes = func(ctx context.Context, _ string) error {
		select {
		case <-half:
		case <-ctx.Done():
		}
		return nil
	}
	s.run("")
	if err := s.admin.WipeDisks(t.Context(), s.host, fast("/dev/vdb")); err != nil {
		t.Fatal(err)
	}
	s.wantLeft("/dev/vdb", "bluestore")

	var progress []uint64
	err := s.admin.WipeDisks(t.Context(), s.host, talos.DiskWipe{Select: selecting("/dev/vdb"), Method: talos.WipeZeroes, Progress: func(_ talos.Disk, written uint64) {
		if written == dataDiskSize/2 && !slices.Contains(progress, written) {
			close(half)
		}
		progress = append(progress, written)
	}})
	if want := []uint64{0, dataDiskSize / 2, dataDiskSize}; err != nil || !slices.Equal(slices.Compact(progress), want) {
		t.Errorf("progress %d, want %d: %v", progress, want, err)
	}
	s.wantLeft("/dev/vdb")
}

func TestI21AWipeThatIsCutOffHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	s := newDataDisks(t, "127.77.5.10", "v1.13.9")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s.cfg.WriteZeroes = func(life context.Context, _ string) error { interrupt(); <-life.Done(); return nil }
	s.run("")
	if err := s.admin.WipeDisks(ctx, s.host, talos.DiskWipe{Select: selecting("/dev/vdb"), Method: talos.WipeZeroes}); !errors.Is(err, talos.ErrOutcomeUnknown) {
		t.Errorf("got %v, want an ErrOutcomeUnknown", err)
	}
	if err := s.admin.WipeDisks(t.Context(), s.host, fast("/dev/vdb")); err == nil {
		t.Error("a second wipe succeeded while the first was running")
	}
}

func TestAResetWipesDataDisksUnderTheirHolders(t *testing.T) {
	t.Parallel()
	for host, tt := range map[string]struct {
		reset                 talos.DiskReset
		installed, configured bool
	}{
		"127.77.5.11": {talos.DiskReset{}, true, true},
		"127.77.5.12": {talos.DiskReset{System: true, Labels: []string{"STATE"}}, true, false},
		"127.77.5.13": {talos.DiskReset{System: true}, false, false},
	} {
		s := newDataDisks(t, host, "v1.13.9")
		off := make(chan struct{})
		s.cfg.PowerOff = func() { close(off) }
		s.run("")
		tt.reset.Select = selecting("/dev/vdc", "/dev/vde")
		if err := s.admin.ResetDataDisks(t.Context(), host, tt.reset); err != nil {
			t.Fatal(err)
		}
		<-off
		if disk := s.cfg.Disk.State(); disk.Installed() != tt.installed || disk.Configured() != tt.configured {
			t.Errorf("%+v: installed %t, configured %t", tt.reset, disk.Installed(), disk.Configured())
		}
		// What was inside the volume and the partition stays.
		s.wantLeft("/dev/vdc", "xfs")
		s.wantLeft("/dev/vde", "ext4")
		if left := len(s.cfg.Disk.State().Others); left != len(usedDisks)-3 {
			t.Errorf("%d partitions are left", left)
		}
	}
}
