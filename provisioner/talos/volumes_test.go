package talos_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/google/go-cmp/cmp"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

// onSecondDisk is the end of a config for a server with a small boot disk.
const onSecondDisk = `---
apiVersion: v1alpha1
kind: VolumeConfig
name: EPHEMERAL
provisioning: {diskSelector: {match: '!system_disk'}, maxSize: 8GiB}
---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: archive
provisioning: {diskSelector: {match: disk.dev_path == "/dev/vdb"}, maxSize: 1GiB}
`

// twoDisks is a machine with two disks and a CD drive that is booted several times.
type twoDisks struct {
	t     *testing.T
	host  string
	cfg   talosnode.Config
	node  *talosnode.Node
	made  cluster
	admin talos.Admin
}

func newTwoDisks(t *testing.T, host, version string) *twoDisks {
	t.Helper()
	s := &twoDisks{t: t, host: host, cfg: config(version), made: newCluster(t)}
	s.admin = s.made.admin(t)
	s.cfg.Address, s.cfg.Disk, s.cfg.Clusters = host, new(talosnode.Disk), new(talosnode.Clusters)
	s.cfg.Devices = []talosnode.Device{{Path: "/dev/vda", Size: 20 << 30}, {Path: "/dev/vdb", Size: 40 << 30}, {Path: "/dev/sr0", CDROM: true}}
	return s
}

// boot cuts the power, and boots from the network with these arguments.
func (s *twoDisks) boot(args string) {
	s.t.Helper()
	if s.node != nil {
		s.node.Stop()
	}
	cfg := s.cfg
	cfg.Cmdline += " " + args
	s.node = startNode(s.t, talosnode.Start, cfg)
}

// install makes a control plane of a node in maintenance mode, and waits until it runs from its disk.
func (s *twoDisks) install() {
	s.t.Helper()
	data := append(s.made.config(s.t, machinetype.TypeControlPlane), onSecondDisk...)
	if _, err := (talos.Prober{}).Apply(s.t.Context(), s.host, data, false, anyMachine); err != nil {
		s.t.Fatal(err)
	}
	inspectUntil(s.t, s.admin, s.host, func(r talos.Running) bool { return r.Err == nil && r.SystemVolume != "" && r.Etcd.State != "" })
}

func (s *twoDisks) volumes() []talos.Volume {
	s.t.Helper()
	volumes, err := s.admin.Volumes(s.t.Context(), s.host)
	if err != nil {
		s.t.Fatal(err)
	}
	return volumes
}

// wiped returns the node in maintenance mode after a boot with the argument that wipes.
func (s *twoDisks) wiped() talos.Observation {
	s.t.Helper()
	s.boot("talos.experimental.wipe=system")
	s.boot("")
	return talos.Prober{}.Probe(s.t.Context(), s.host)
}

func wantVolumes(t *testing.T, volumes []talos.Volume, want ...string) {
	t.Helper()
	got := make([]string, 0, len(volumes))
	for _, v := range volumes {
		got = append(got, fmt.Sprintf("%s %s %s %s", v.Disk, v.Device, v.Kind, v.Name))
	}
	if volumes == nil || !slices.Equal(got, want) {
		t.Fatalf("volumes (nil: %t; -want +got):\n%s", volumes == nil, cmp.Diff(want, got))
	}
}

func TestI16AResetWipesTheDisksThatWereNamed(t *testing.T) {
	t.Parallel()
	s := newTwoDisks(t, "127.77.4.1", "v1.13.9")
	off := make(chan struct{})
	s.cfg.PowerOff = func() { close(off) }
	s.cfg.Devices = append(s.cfg.Devices, talosnode.Device{Path: "/dev/nvme0n1"})
	s.cfg.Disk = talosnode.NewDisk(talosnode.DiskState{Others: []talosnode.Partition{
		{Disk: "/dev/vda", Number: 1, Label: "EFI", Filesystem: "vfat"}, {Disk: "/dev/nvme0n1", Number: 1, Filesystem: "ext4"},
	}}, nil)
	s.boot("")
	wantVolumes(t, talos.Prober{}.Probe(t.Context(), s.host).Volumes, "/dev/nvme0n1 /dev/nvme0n1p1 foreign ext4", "/dev/vda /dev/vda1 foreign EFI")
	s.install()
	volumes := s.volumes()
	wantVolumes(t, volumes, "/dev/nvme0n1 /dev/nvme0n1p1 foreign ext4",
		"/dev/vda /dev/vda1 system EFI", "/dev/vda /dev/vda2 system META", "/dev/vda /dev/vda3 system STATE",
		"/dev/vdb /dev/vdb1 system EPHEMERAL", "/dev/vdb /dev/vdb2 user archive")
	if archive := volumes[5]; archive.Size != 1<<30 || archive.UUID == "" || archive.UUID == volumes[4].UUID {
		t.Errorf("archive = %+v beside %+v", archive, volumes[4])
	}
	if got := talos.ResetDisks(volumes, "/dev/vda", "v1.13.9"); !slices.Equal(got, []string{"/dev/vda", "/dev/vdb"}) {
		t.Errorf("a reset is said to wipe %v", got)
	}
	if err := s.admin.Reset(t.Context(), s.host); err != nil {
		t.Fatal(err)
	}
	<-off
	s.boot("")
	wantVolumes(t, talos.Prober{}.Probe(t.Context(), s.host).Volumes, "/dev/nvme0n1 /dev/nvme0n1p1 foreign ext4")
}

func TestAnOldEphemeralVolumeIsUsedAgainUnlessItIsWiped(t *testing.T) {
	t.Parallel()
	s := newTwoDisks(t, "127.77.4.2", "v1.13.9")
	s.boot("")
	wantVolumes(t, talos.Prober{}.Probe(t.Context(), s.host).Volumes)
	s.install()
	if err := s.admin.Bootstrap(t.Context(), s.host); err != nil {
		t.Fatal(err)
	}
	inspectUntilReady(t, s.admin, s.host, "")
	used := s.volumes()[3:]
	old := slices.Clone(used)
	old[0].ID, old[1].ID = "", "" // without a config, Talos uses neither

	if diff := cmp.Diff(old, s.wiped().Volumes); diff != "" {
		t.Fatalf("after the kernel argument (-want +got):\n%s", diff)
	}
	s.install()
	if empty, err := s.admin.EtcdEmpty(t.Context(), s.host); empty || err != nil || !slices.Equal(used, s.volumes()[3:]) {
		t.Fatalf("etcd is empty: %t, %v; volumes %+v, want the old ones with their data", empty, err, s.volumes())
	}

	s.wiped()
	if err := (talos.Prober{}).WipeVolumes(t.Context(), s.host, old[:1], isSerial("S-1")); err != nil {
		t.Fatal(err)
	}
	s.install()
	now := s.volumes()[3:]
	if empty, err := s.admin.EtcdEmpty(t.Context(), s.host); !empty || err != nil || now[0] != used[1] || now[1].Name != "EPHEMERAL" || now[1].UUID == old[0].UUID {
		t.Errorf("etcd is empty: %t, %v; volumes %+v, want the old archive and a new EPHEMERAL", empty, err, now)
	}
}

func TestI14OnlyTheVolumeThatWasObservedIsWiped(t *testing.T) {
	t.Parallel()
	seen := talos.Volume{Name: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/vdb", Device: "/dev/vdb1", UUID: "one"}
	bare := talos.Volume{Device: "/dev/vdb2"}
	for name, tt := range map[string]struct {
		version string
		volumes []talos.Volume
		confirm func(talos.Observation) error
		want    error
	}{
		"the same":        {"v1.11.6", []talos.Volume{seen}, anyMachine, nil},
		"too old":         {"v1.10.9", []talos.Volume{seen}, anyMachine, talos.ErrNotSupported},
		"another machine": {"v1.14.1", []talos.Volume{seen}, isSerial("S-2"), talos.ErrNotConfirmed},
		"unconfirmed":     {"v1.14.1", []talos.Volume{seen}, nil, talos.ErrNotConfirmed},
		"another UUID":    {"v1.14.1", []talos.Volume{{Device: seen.Device, UUID: "two"}}, anyMachine, talos.ErrNotConfirmed},
		"another device":  {"v1.14.1", []talos.Volume{{Device: bare.Device, UUID: seen.UUID}}, anyMachine, talos.ErrNotConfirmed},
		"one has no UUID": {"v1.14.1", []talos.Volume{seen, bare}, anyMachine, talos.ErrNotConfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := config(tt.version)
			cfg.Devices = []talosnode.Device{{Path: "/dev/vdb"}}
			cfg.Disk = talosnode.NewDisk(talosnode.DiskState{Others: []talosnode.Partition{
				{Disk: "/dev/vdb", Number: 1, Label: "EPHEMERAL", UUID: "one"}, {Disk: "/dev/vdb", Number: 2},
			}}, nil)
			prober := talos.Prober{Port: portOf(startNode(t, talosnode.Start, cfg).Addr())}
			err := prober.WipeVolumes(t.Context(), "127.0.0.1", tt.volumes, tt.confirm)
			if left := len(cfg.Disk.State().Others); !errors.Is(err, tt.want) || (left == 1) != (tt.want == nil) {
				t.Errorf("%v with %d partitions left, want %v", err, left, tt.want)
			}
			if talos.WipesInMaintenance(tt.version) == errors.Is(tt.want, talos.ErrNotSupported) {
				t.Errorf("WipesInMaintenance(%s) disagrees with the node", tt.version)
			}
		})
	}
}

func TestWhichDisksAResetWipesDependsOnTheVersion(t *testing.T) {
	t.Parallel()
	volumes := []talos.Volume{
		{Name: "ETCD", Kind: talos.SystemVolume, Disk: "/dev/sdc"}, {Name: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/sda"},
		{Name: "LOG", Kind: talos.ForeignVolume, Disk: "/dev/sdd"}, {Name: "IMAGECACHE", Kind: talos.SystemVolume, Disk: "/dev/sde"},
	}
	for version, want := range map[string][]string{
		"v1.13.9": {"/dev/sda", "/dev/sdb"}, "v1.14.0": {"/dev/sda", "/dev/sdb", "/dev/sdc"}, "": {"/dev/sda", "/dev/sdb", "/dev/sdc"},
	} {
		if got := talos.ResetDisks(volumes, "/dev/sdb", version); !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", version, got, want)
		}
	}
}

func TestVolumesAreToldApartByTheirOwners(t *testing.T) {
	t.Parallel()
	found := func(id, parent, label, format string) resource.Resource {
		r := block.NewDiscoveredVolume(block.NamespaceName, id)
		*r.TypedSpec() = block.DiscoveredVolumeSpec{DevPath: "/dev/" + id, ParentDevPath: parent, PartitionLabel: label, Name: format}
		if id == "dm-0" {
			r.TypedSpec().DevicePath = "/sys/devices/virtual/block/dm-0"
		}
		return r
	}
	used := func(id, location string, kind block.VolumeType) resource.Resource {
		r := block.NewVolumeStatus(block.NamespaceName, id)
		*r.TypedSpec() = block.VolumeStatusSpec{Type: kind, Location: location}
		return r
	}
	ca := newCA(t)
	node := &fake{ca: ca, resources: []resource.Resource{
		found("sda", "", "", "gpt"), found("sda1", "/dev/sda", "STATE", "luks"), found("dm-0", "", "", "xfs"), used("STATE", "/dev/sda1", block.VolumeTypePartition),
		found("sda2", "/dev/sda", "s-swap", "swap"), found("sda10", "/dev/sda", "r-osd", ""),
		found("sdb1", "/dev/sdb", "", "xfs"), used("/dev/sdb-1", "/dev/sdb1", block.VolumeTypePartition),
		found("sdb2", "/dev/sdb", "data", "ext4"), used("e-films", "/dev/sdb2", block.VolumeTypePartition),
		found("sdb3", "/dev/sdb", "LOG", "zfs"), found("sdb4", "/dev/sdb", "", ""),
		found("sdc", "", "", "xfs"), used("u-whole", "/dev/sdc", block.VolumeTypeDisk),
		found("sdd", "", "", "lvm2-pv"), found("sde", "", "", ""), found("sr0", "", "", "udf"), found("loop0", "", "", "squashfs"),
		used("ETCD", "", block.VolumeTypeDirectory), used("/opt", "", block.VolumeTypeOverlay), used("u-waits", "", block.VolumeTypePartition),
	}}
	volumes, err := adminOf(t, ca, node.start(t)).Volumes(t.Context(), "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	wantVolumes(t, volumes, "/dev/sda /dev/sda1 system STATE", "/dev/sda /dev/sda2 system s-swap", "/dev/sda /dev/sda10 user osd",
		"/dev/sdb /dev/sdb1 user /dev/sdb-1", "/dev/sdb /dev/sdb2 user films", "/dev/sdb /dev/sdb3 foreign LOG", "/dev/sdb /dev/sdb4 foreign sdb4",
		"/dev/sdc /dev/sdc user whole", "/dev/sdd /dev/sdd foreign lvm2-pv")
}

func TestDirectoriesAndKeysLockedToStateAreReported(t *testing.T) {
	t.Parallel()
	used := func(id string, spec block.VolumeStatusSpec) resource.Resource {
		r := block.NewVolumeStatus(block.NamespaceName, id)
		*r.TypedSpec() = spec
		return r
	}
	encrypted := func(id, disk string, keys ...block.EncryptionKey) []resource.Resource {
		config := block.NewVolumeConfig(block.NamespaceName, id)
		config.TypedSpec().Encryption.Keys = keys
		return []resource.Resource{config, used(id, block.VolumeStatusSpec{Type: block.VolumeTypeDisk, Location: disk, EncryptionProvider: block.EncryptionProviderLUKS2})}
	}
	ca, locked := newCA(t), block.EncryptionKey{LockToSTATE: true}
	node := &fake{ca: ca, resources: slices.Concat(encrypted("u-locked", "/dev/sdb", locked), encrypted("u-spare", "/dev/sdc", locked, block.EncryptionKey{Slot: 1}), []resource.Resource{
		used("EPHEMERAL", block.VolumeStatusSpec{Type: block.VolumeTypePartition, Location: "/dev/sda4", ParentLocation: "/dev/sda"}),
		used("u-files", block.VolumeStatusSpec{Type: block.VolumeTypeDirectory}),
	})}
	volumes, err := adminOf(t, ca, node.start(t)).Volumes(t.Context(), "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	wantVolumes(t, volumes, "/dev/sda /dev/sda4 system EPHEMERAL", "/dev/sda /dev/sda4 user files", "/dev/sdb /dev/sdb user locked", "/dev/sdc /dev/sdc user spare")
	for _, v := range volumes {
		if v.LockedToState != (v.Name == "locked") {
			t.Errorf("%s: locked to STATE is %t", v.Name, v.LockedToState)
		}
	}
}

func TestI16AResetOfVolumesWipesOnlyThose(t *testing.T) {
	t.Parallel()
	s := newTwoDisks(t, "127.77.4.9", "v1.13.9")
	s.boot("")
	s.install()
	before := s.volumes()
	if err := s.admin.ResetVolumes(t.Context(), s.host, nil); err == nil {
		t.Fatal("a reset without labels was sent, which wipes whole disks")
	}
	if err := s.admin.ResetVolumes(t.Context(), s.host, []string{"STATE", "EPHEMERAL"}); err != nil {
		t.Fatal(err)
	}
	inspectUntil(t, s.admin, s.host, func(r talos.Running) bool { return r.State == talos.Maintenance })
	wantVolumes(t, talos.Prober{}.Probe(t.Context(), s.host).Volumes, "/dev/vda /dev/vda1 system EFI", "/dev/vda /dev/vda2 system META", "/dev/vdb /dev/vdb2 user archive")
	s.install()
	after := s.volumes()
	wantVolumes(t, after, "/dev/vda /dev/vda1 system EFI", "/dev/vda /dev/vda2 system META", "/dev/vda /dev/vda3 system STATE",
		"/dev/vdb /dev/vdb2 user archive", "/dev/vdb /dev/vdb3 system EPHEMERAL")
	if after[2].UUID == before[2].UUID || after[3].UUID != before[4].UUID {
		t.Errorf("want a new STATE and the old archive: %+v, then %+v", before, after)
	}
}
