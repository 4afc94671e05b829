package qemu

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// args returns QEMU's command line without the firmware. rom are the properties of the network card
// that choose its option ROM.
func (m *Machine) args(boot redfishtest.Boot, serial, rom string) []string {
	c := m.config
	network, disk := bootOrder(boot.Target, c.DefaultNetworkFirst)
	firstDataDisk := disk
	if slices.ContainsFunc(c.DataDisks, func(d DataDisk) bool { return d.BootsFirst }) {
		disk++
		if network == disk {
			network++
		}
	}
	board, processor := c.Firmware.board()
	args := []string{
		"-name", escape(c.Name),
		"-machine", board,
		"-accel", c.Accelerator,
		"-cpu", cmp.Or(c.CPU, processor),
		"-m", strconv.Itoa(c.Memory), "-smp", strconv.Itoa(max(c.CPUs, 1)),
		"-nodefaults", "-nographic", "-no-user-config",
		// A machine that stops must wait until follow has asked for the reason.
		"-action", "reboot=shutdown,shutdown=pause",
		"-chardev", "socket,id=control,fd=3", "-mon", "chardev=control,mode=control",
		"-chardev", "file,id=serial,path=" + escape(serial), "-serial", "chardev:serial",
	}
	if c.UnpluggedMAC != "" {
		args = append(args, "-device", "virtio-net-pci,id=unplugged,romfile=,mac="+escape(c.UnpluggedMAC))
	}
	// Like a real NIC, these report their speed. Without one, Linux uses no member of an 802.3ad bond.
	const nic = "virtio-net-pci,speed=10000,duplex=full"
	args = append(args,
		"-netdev", "tap,id=net0,script=no,downscript=no,ifname="+m.tap,
		"-device", fmt.Sprintf(nic+",netdev=net0,mac=%s,bootindex=%d,", escape(c.MAC), network)+rom,
		"-drive", "if=none,id=disk0,format=raw,file="+escape(c.Disk),
		"-device", fmt.Sprintf("virtio-blk-pci,drive=disk0,bootindex=%d", disk),
		// OVMF of 2024 and later has no network without a source of randomness.
		"-device", "virtio-rng-pci",
	)
	if c.SecondMAC != "" {
		args = append(args,
			"-netdev", "tap,id=net1,script=no,downscript=no,ifname="+m.secondTap,
			"-device", nic+",netdev=net1,romfile=,mac="+escape(c.SecondMAC))
	}
	for i, d := range c.DataDisks {
		// QEMU ignores a discard by default, as a hard disk does.
		args = append(args, "-drive", fmt.Sprintf("if=none,id=data%d,format=raw,readonly=%t,file=%s", i, d.ReadOnly, escape(d.Path)))
		for _, device := range d.devices(i) {
			if d.BootsFirst {
				device += fmt.Sprint(",bootindex=", firstDataDisk)
			}
			args = append(args, "-device", device)
		}
	}
	args = append(args, m.smbios()...)
	if c.Kernel != "" {
		args = append(args, "-kernel", c.Kernel, "-initrd", c.Initramfs, "-append", c.Cmdline)
	}
	return args
}

// board returns the machine's type and processor.
func (f Firmware) board() (board, processor string) {
	if f == ARM64 {
		// TCG emulates the features of newer processors slowly, above all pointer authentication.
		return "virt", "cortex-a72"
	}
	// max has all features of the accelerator. Talos needs x86-64-v2, Go's cryptography becomes
	// faster, and with RDRAND the guest does not wait for randomness. Five-level paging is off
	// because it slows TCG down.
	if f == SecureUEFI {
		return "q35,smm=on", "max,la57=off" // system management mode is needed to write its variables
	}
	return "q35", "max,la57=off"
}

// bootOrder returns the positions of the network card and of the disk. If the first one fails, the
// firmware continues with the second.
func bootOrder(target string, networkFirst bool) (network, disk int) {
	if target == "Pxe" || target == "UefiHttp" || (target == "" && networkFirst) {
		return 1, 2
	}
	return 2, 1
}

// smbiosTable is the text of one SMBIOS structure. Empty values are left out.
type smbiosTable struct {
	number int
	fields [][2]string
}

func (m *Machine) smbios() []string {
	c := m.config
	tables := []smbiosTable{
		{1, [][2]string{{"manufacturer", c.Manufacturer}, {"product", c.Product}, {"serial", c.Serial}, {"uuid", c.UUID}}},
		{2, [][2]string{{"manufacturer", c.Manufacturer}, {"serial", c.BoardSerial}}},
		{3, [][2]string{{"manufacturer", c.Manufacturer}, {"serial", c.ChassisSerial}}},
	}
	args := make([]string, 0, 2*len(tables))
	for _, table := range tables {
		value := fmt.Sprintf("type=%d", table.number)
		for _, field := range table.fields {
			if field[1] != "" {
				value += "," + field[0] + "=" + escape(field[1])
			}
		}
		args = append(args, "-smbios", value)
	}
	return args
}

// firmwareArgs gives a UEFI machine new variables at each power-on, so that an interrupted boot
// cannot influence the next one, unless it has KeepVariables.
func (m *Machine) firmwareArgs() ([]string, error) {
	if m.config.Firmware == BIOS {
		return nil, nil
	}
	code, template, err := m.config.Firmware.files()
	if err != nil {
		return nil, err
	}
	vars := m.path("vars.fd")
	if !m.config.KeepVariables || !exists(vars) {
		if err := copyFile(template, vars); err != nil {
			return nil, err
		}
	}
	pxe := "y"
	if m.config.HTTPBoot {
		pxe = "n"
	}
	args := []string{
		"-drive", "if=pflash,format=raw,unit=0,readonly=on,file=" + code,
		"-drive", "if=pflash,format=raw,unit=1,file=" + escape(vars),
		// With IPv6 enabled, each failed network boot would wait for it too.
		"-fw_cfg", "name=opt/org.tianocore/IPv4PXESupport,string=" + pxe,
		"-fw_cfg", "name=opt/org.tianocore/IPv6PXESupport,string=n",
	}
	if m.config.Firmware == SecureUEFI {
		args = append(args, "-global", "driver=cfi.pflash01,property=secure,value=on")
	}
	return args, nil
}

// escape doubles commas, which separate QEMU's options.
func escape(value string) string { return strings.ReplaceAll(value, ",", ",,") }

func copyFile(source, target string) error {
	in, err := os.Open(source)
	if err != nil {
		return fmt.Errorf("opening the firmware's variables: %w", err)
	}
	defer func() { _ = in.Close() }()
	out, err := os.Create(target)
	if err != nil {
		return fmt.Errorf("making the firmware's variables: %w", err)
	}
	if _, err := io.Copy(out, in); err != nil {
		_ = out.Close()
		return fmt.Errorf("copying %s to %s: %w", source, target, err)
	}
	return out.Close()
}

// devices returns the devices that attach the drive with a number.
func (d DataDisk) devices(number int) []string {
	drive, serial := fmt.Sprint("data", number), ""
	if d.Serial != "" {
		serial = ",serial=" + escape(d.Serial)
	}
	switch d.Bus {
	case NVMeSubsystem:
		return []string{"nvme-subsys,id=subsys" + drive, "nvme,subsys=subsys" + drive + serial, "nvme-ns,shared=on,drive=" + drive}
	case USB:
		return []string{"qemu-xhci,id=usb" + drive, "usb-storage,bus=usb" + drive + ".0,drive=" + drive + serial}
	default:
		return []string{"virtio-blk-pci,drive=" + drive + serial}
	}
}
