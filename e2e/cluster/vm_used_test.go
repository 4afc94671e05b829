package cluster_test

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/contract"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/qemu"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The first mirror is wiped in maintenance mode, and the second by the removal.
var (
	nvmeDisk = taloslab.VMDisk{Serial: "NVME-1", Size: contract.NVMeSize, Bus: qemu.NVMeSubsystem}
	usbDisk  = taloslab.VMDisk{Serial: "USB-1", Size: contract.USBSize, Bus: qemu.USB}
	mirror1  = []taloslab.VMDisk{{Serial: "MD-1A", Size: 32 * mib}, {Serial: "MD-1B", Size: 32 * mib}}
	mirror2  = []taloslab.VMDisk{{Serial: "MD-2A", Size: contract.MemberSize}, {Serial: "MD-2B", Size: contract.MemberSize}}
)

func TestAVirtualMachineWithUsedDisksLosesOnlyTheLocalOnes(t *testing.T) {
	local := slices.Concat(mirror1, mirror2, []taloslab.VMDisk{nvmeDisk})
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion, Disks: append(slices.Clip(local), usbDisk)}, func(s *vmSite) {
		s.writeMirror("rescue:1", mirror1)
		s.writeMirror("rescue:2", mirror2)
		s.writeAt(nvmeDisk, []byte("data"), 0)
		s.writeAt(usbDisk, []byte("data"), 0)
		s.followReadme(s.wipeForeignMirror)

		access, err := talos.LoadAccess(lab.Folder+"/"+talosconfig, "")
		if err != nil {
			s.Fatal(err)
		}
		s.checkUsedDisks(talos.Admin{Access: access, Timeout: time.Minute}.DiskUsage, s.address, true)
		s.awaitSteady()
		s.enter("provision remove " + vmName + " --cluster k8s-prod --wipe-data-disks --wipe-volumes data")
		for _, d := range local {
			if s.firstData(d) >= 0 {
				s.Errorf("%s still has data", d.Serial)
			}
		}
		skipped := shell(s.lab, `provision history -o json | jq -cM '[.[0].wiped.skipped[].disk.path]'`)
		if s.firstData(usbDisk) != 0 || skipped != `["/dev/sda","/dev/vdc"]` {
			s.Errorf("want the USB disk and the read-only root disk untouched and named, got %s", skipped)
		}
	})
}

func (s *vmSite) checkUsedDisks(read func(context.Context, string) ([]talos.DiskUsage, error), host string, configured bool) {
	s.Helper()
	usage, err := read(s.Context(), host)
	if err != nil {
		s.Fatal(err)
	}
	contract.CheckUsedDisks(s.T, usage, configured)
}

func (s *vmSite) wipeForeignMirror() {
	s.enter("provision describe " + vmName)
	host := shell(s.lab, "provision describe "+vmName+" -o json | jq -r .record.address")
	s.checkUsedDisks(talos.Prober{Timeout: time.Minute}.DiskUsage, host, false)
	s.expectRefusal("--disk MD-1A", "MD-1A,MD-1B")
	s.wipe("", mirror1...)
}

// writeMirror writes struct mdp_superblock_1 of Linux' include/uapi/linux/raid/md_p.h, for a clean RAID 1 with the metadata 1.2.
func (s *vmSite) writeMirror(name string, members []taloslab.VMDisk) {
	const superOffset, dataOffset = 8, 2048 // in sectors
	le := binary.LittleEndian
	for number, d := range members {
		block, sectors := make([]byte, 260), uint32(d.Size/sector-dataOffset)
		for offset, value := range map[int]uint32{
			0: 0xa92b4efc, 4: 1, 72: 1, 80: sectors, 92: 2, // magic, version, level, size, raid_disks
			128: dataOffset, 136: sectors, 144: superOffset, 160: uint32(number),
			200: 1, 208: math.MaxUint32, 212: math.MaxUint32, 220: 2, 256: 1 << 16, // events, no resync, max_dev, roles
		} {
			le.PutUint32(block[offset:], value)
		}
		copy(block[16:], name) // as the UUID
		copy(block[32:], name)
		copy(block[168:], d.Serial)
		var sum uint64
		for word := range slices.Chunk(block, 4) {
			sum += uint64(le.Uint32(word))
		}
		le.PutUint32(block[216:], uint32(sum)+uint32(sum>>32))
		s.writeAt(d, block, superOffset*sector)
	}
}
