package taloslab

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu"
	"github.com/talos-provision/provision/e2e/qemu/disk"
	"github.com/talos-provision/provision/internal/clock"
)

// The hardware and the networks of a VM.
const (
	FirstMAC  = "52:54:00:40:00:01"
	SecondMAC = "52:54:00:40:00:02"
	// VLAN is tagged on both NICs. The router has VLANGateway there, in a /24.
	VLAN        = 41
	VLANGateway = "10.40.41.1"
)

// VM is a machine in QEMU that boots real Talos on Debian's kernel, with UEFI, two NICs, an empty system
// disk /dev/vda and an empty data disk /dev/vdb. No proxy stands in front of its API.
type VM struct {
	*qemu.Machine
	BMC *redfishtest.Service
	// Rack has the one container beside it.
	Rack *Rack

	lab     *Lab
	network *qemu.Network
	config  qemu.Config
}

// VMSpec describes a lab with a VM.
type VMSpec struct {
	// Talos is the version of the container. The VM can boot any version.
	Talos string
	// Disks are further, empty disks of the VM, from /dev/vdd on.
	Disks []VMDisk
	// BrokenKernel means that the kernel of BrokenTalos panics, which nothing rolls back. Otherwise its machined fails.
	BrokenKernel bool
}

// RunVM runs test in a new lab with two machines that are off: one in a rack, for a control plane in
// container mode, and a VM. The Image Factory serves the VM's boot files.
func RunVM(t *testing.T, spec VMSpec, limit time.Duration, test func(*Lab, *VM)) {
	t.Helper()
	needs.Root(t)
	if err := qemu.Missing(); err != nil {
		needs.Lacking(t, "%v", err)
	}
	run(t, spec.Talos, TalosVersion, limit, "talos/"+BrokenTalos, "make deps-vm", func(l *Lab) {
		l.packImages(2, spec)
		l.serveRegistry(vmRegistryAddress, l.writeVMImage)
		rack := l.startRack(1, vmVersions, readBootFile)
		vm := l.newVM(spec)
		vm.Rack = rack
		test(l, vm)
	})
}

func (l *Lab) newVM(spec VMSpec) *VM {
	l.t.Helper()
	vm := &VM{lab: l, network: l.ConnectQEMU(qemu.VLAN{ID: VLAN, Address: netip.MustParsePrefix(VLANGateway + "/24")})}
	vm.config = qemu.Config{
		Name: "vm", Dir: vmFolder, MAC: FirstMAC, SecondMAC: SecondMAC, KeepVariables: true,
		Manufacturer: "Supermicro", Product: "SYS-VM", Serial: "S4VM00000001", BoardSerial: "ZM4VM0000001", ChassisSerial: "C4VM00000001",
		UUID: "7a1e0000-0000-4000-8000-525400400001",
		Disk: vmFolder + "/system.img", DataDisks: []qemu.DataDisk{{Path: vmFolder + "/data.img"}, {Path: vmRootImage, ReadOnly: true}},
		// Westmere is the oldest model with x86-64-v2 and AES. TCG emulates the vector units of newer ones slowly.
		Memory: 3072, CPUs: 2, CPU: "Westmere,+rdrand",
	}
	l.check(disk.WriteEmpty(vm.config.Disk, 12<<30))
	l.check(disk.WriteEmpty(vm.config.DataDisks[0].Path, 20<<30))
	for _, d := range spec.Disks {
		l.check(disk.WriteEmpty(d.File(), d.Size))
		vm.config.DataDisks = append(vm.config.DataDisks, qemu.DataDisk{Path: d.File(), Serial: d.Serial, Bus: d.Bus, BootsFirst: d.BootsFirst})
	}

	c := vm.config
	c.WarmReset = func() redfishtest.Boot { return vm.BMC.WarmReset() }
	vm.assemble(c)
	vm.BMC = redfishtest.New(redfishtest.Config{
		Profile: redfishtest.Supermicro(), Machine: vm.Machine, Username: "provisioner", Password: BMCPassword,
		Serial: c.Serial, BoardSerial: c.BoardSerial, ChassisSerial: c.ChassisSerial, UUID: c.UUID, Model: c.Product, MACs: []string{c.MAC, c.SecondMAC},
	})
	const vmBMC = "10.99.0.3" // it follows the BMC of the rack
	l.Shell("ip address add " + vmBMC + "/32 dev lo")
	l.check(vm.BMC.Start(vmBMC + ":443"))
	l.t.Cleanup(vm.BMC.Close)
	return vm
}

// assemble makes the machine, on the disks and EFI variables that exist.
func (vm *VM) assemble(config qemu.Config) {
	l := vm.lab
	l.t.Helper()
	machine, err := qemu.NewMachine(l.t.Context(), vm.network, config)
	l.check(err)
	vm.Machine = machine
	// Otherwise the only sign would be a command that waits for its timeout.
	// WaitForLog parses the whole log 20 times a second, which would take CPU time from the VM for the whole run.
	var watching sync.WaitGroup
	watching.Go(func() {
		for clock.Sleep(l.t.Context(), 5*time.Second) == nil {
			if machine.LogContains("Oops: int3") {
				l.t.Error("the VM's kernel has panicked with int3, which is a race in QEMU: see KernelArgs")
				return
			}
		}
	})
	l.t.Cleanup(func() {
		watching.Wait()
		if console := machine.SerialHistory(); l.t.Failed() && vm.Machine == machine {
			const shown = 12_000
			l.t.Logf("console of the VM:\n%s", console[max(0, len(console)-shown):])
		}
		_ = machine.Close()
	})
}

// BootKernel power cycles the VM into a version as a boot server would, without one. The extra arguments apply to
// the first boot only, which must end in a reboot. The BMC no longer controls the machine afterwards.
func (vm *VM) BootKernel(version, cmdline string, extraArgs ...string) {
	l := vm.lab
	l.t.Helper()
	boot := func(args ...string) {
		l.check(vm.Close())
		c, files := vm.config, bootImage(version)
		c.Kernel, c.Initramfs, c.Cmdline = files.Kernel, files.Initramfs, strings.Join(args, " ")
		vm.assemble(c)
		l.check(vm.PowerOn(l.t.Context(), redfishtest.Boot{}))
	}
	boot(append([]string{cmdline}, extraArgs...)...)
	l.Await(StartTimeout, func(context.Context) error {
		if len(vm.Boots()) < 2 {
			return fmt.Errorf("the VM has not rebooted after a boot with %q", extraArgs)
		}
		return nil
	})
	boot(cmdline)
}

// BootEntries returns the UKIs on the ESP, sorted. It reads the disk image, so the machine may be off or unable to boot.
func (vm *VM) BootEntries() ([]string, error) {
	const sector, espOffset = 512, 1 << 20
	file, err := os.Open(vm.config.Disk)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	header := make([]byte, len("EFI PART"))
	if _, err := file.ReadAt(header, sector); err != nil || string(header) != "EFI PART" {
		return nil, err // without a GPT, there is no ESP
	}
	list, err := exec.CommandContext(vm.lab.t.Context(), "mdir", "-b", "-i", fmt.Sprintf("%s@@%d", vm.config.Disk, espOffset), "::/EFI/Linux").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("listing the ESP: %w: %s", err, list)
	}
	var entries []string
	for file := range strings.FieldsSeq(string(list)) {
		entries = append(entries, path.Base(file))
	}
	slices.Sort(entries)
	return entries, nil
}
