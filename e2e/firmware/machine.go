// Package firmware emulates a server between power-on and its Linux kernel. The PXE ROM and iPXE
// send real packets over real sockets. Boot services get the packets of OVMF or a BIOS ROM, EDK2's
// aborted TFTP size request, and an iPXE that runs its script line by line. The package needs no
// root, and thousands of machines fit into one process.
package firmware

import (
	"log/slog"
	"net/netip"
	"time"
)

// The platforms for Machine.Platform, named as in iPXE.
const (
	EFI    = "efi"
	PCBIOS = "pcbios"
)

// The architectures for Machine.Arch.
const (
	AMD64 = "amd64"
	ARM64 = "arm64"
)

// Machine is an emulated server. It has no state, so NetworkBoot may be called again, just as a
// server may be power-cycled.
type Machine struct {
	// MAC is the address of the interface that boots, in any notation that net.ParseMAC accepts.
	MAC string
	// Ports replaces MAC for a machine with several ports. The firmware tries them in this order.
	Ports []Port
	// UUID, Serial, Manufacturer and Product are values of SMBIOS type 1, BoardSerial is of type 2,
	// and Asset is the chassis' asset tag (type 3). An empty one expands to an empty text in a
	// script.
	UUID, Serial, BoardSerial, Asset, Manufacturer, Product string
	// Platform is EFI or PCBIOS. The default is EFI.
	Platform string
	// Arch is AMD64 or ARM64. The default is AMD64. A PCBIOS machine is always AMD64.
	Arch string
	// SecureBoot makes an EFI machine refuse unsigned programs. A program is signed if its first
	// bytes contain SignedUKI.
	SecureBoot bool
	// TFTPPort is the port of the TFTP server, by default 69. Servers without root need another
	// one.
	TFTPPort int
	// TimeScale multiplies all waits of the real firmware: 4 s for offers, retries, the sleep
	// command of a script, and a server's Retry-After. 0 means 1, which is real time.
	TimeScale float64
	// MinRetry is the shortest time before a packet is sent again. It doubles each time. 0 means 1
	// s. A shorter time on a busy host only causes more packets.
	MinRetry time.Duration
	// Timeout limits a complete boot. 0 means 10 minutes.
	Timeout time.Duration
	// Faults are the faults of the machine.
	Faults Faults
	// OnServed, if set, is called as soon as the boot services have given something to the machine.
	// It must not block.
	OnServed func(Served)
	// Log may be nil.
	Log *slog.Logger
}

// SignedUKI marks a signed program in its first 512 bytes. A real one has the tables of a PE
// program with a Linux kernel there, and a signature that the firmware trusts.
const SignedUKI = "signed UKI stand-in"

// Faults are failures of a machine or its network.
type Faults struct {
	// StopAfterLease makes the machine take its DHCP lease and never request a boot file.
	StopAfterLease bool
	// Loss is the share of UDP packets that are lost in each direction, from 0 to below 1. The same
	// MAC and Seed always lose the same DHCP packets.
	Loss float64
	Seed uint64
	// HTTPRate is the maximum number of bytes a second that the machine downloads by HTTP. 0 means
	// no limit.
	HTTPRate int64
	// StallAfter makes the machine hang until ctx ends when it has downloaded so many bytes of a
	// file by HTTP. 0 means never. Scripts have a few thousand bytes.
	StallAfter int64
}

// Outcome shows how far a machine came.
type Outcome struct {
	// Leased is the last address that a DHCP server assigned.
	Leased netip.Addr
	// MAC is the address of the port that got this lease, with colons.
	MAC string
	// LocalBoot means that the network boot ended and the firmware continues with the local disk,
	// either because a script wanted it or because something failed. The last Steps show the
	// reason.
	LocalBoot bool
	// NetworkProgram is the boot file that came by TFTP or UEFI HTTP boot.
	NetworkProgram Image
	// Kernel is set if the machine started Linux.
	Kernel *Kernel
	// Steps describe the boot, one line each. Commands of a script begin with "$ ".
	Steps []string
}

// Image describes a downloaded file. Its bytes are not kept.
type Image struct {
	Name   string
	Size   int64
	SHA256 string
}

// Kernel is the kernel that the machine started.
type Kernel struct {
	// Cmdline is the complete command line with initrd=. It is empty for a UKI, which contains its
	// own.
	Cmdline string
	// KernelSize and InitrdSize are in bytes. Several initrds are added up.
	KernelSize, InitrdSize int64
	// KernelSHA256 and InitrdSHA256 are in hex. InitrdSHA256 is empty if there is no initrd or more
	// than one.
	KernelSHA256, InitrdSHA256 string
}

// profile describes how a kind of firmware presents itself.
type profile struct {
	// arch is DHCP option 93 (RFC 4578 2.1 with its errata: 7 is x64).
	arch byte
	// romUNDI and ipxeUNDI are the ends of the vendor class (option 60) of the ROM and of iPXE.
	romUNDI, ipxeUNDI string
	// interfaceID is option 94: UNDI, major, minor.
	interfaceID []byte
	// buildarch is iPXE's ${buildarch}. The BIOS build is always i386.
	buildarch string
	// probe is the TFTP request for the size only.
	probe probe
	// blksize is the block size of the download that follows.
	blksize int
	// offerWait is how long the ROM collects offers before it chooses one.
	offerWait time.Duration
}

// profiles were recorded from OVMF 2022.11, SeaBIOS with an Intel-like ROM, and iPXE 1.21.
var profiles = map[[2]string]profile{
	{EFI, AMD64}:    {7, "003000", "003010", []byte{1, 3, 0}, "x86_64", edk2Probe, 1468, 4 * time.Second},
	{EFI, ARM64}:    {11, "003000", "003010", []byte{1, 3, 0}, "arm64", edk2Probe, 1468, 4 * time.Second},
	{PCBIOS, AMD64}: {0, "002001", "002001", []byte{1, 2, 1}, "i386", intelProbe, 1456, 0},
}

// probe describes how firmware gets a file's size by TFTP. It asks for the size and aborts the
// transfer after the answer (pin/tftp#125).
type probe struct {
	options   []string // option, value, …
	abortCode uint16
	abortText string
}

var (
	edk2Probe  = probe{[]string{"tsize", "0", "blksize", "1468"}, 8, "User aborted the transfer"}
	intelProbe = probe{[]string{"tsize", "0"}, 0, "TFTP Aborted"}
)
