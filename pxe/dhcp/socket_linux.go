package dhcp

import (
	"encoding/binary"
	"fmt"
	"os"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// openWire opens a packet socket for the DHCP answers that arrive on the device. An empty device
// means all interfaces.
func openWire(device string) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket AF_PACKET", err)
	}
	if err := attachFilter(fd); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	to := unix.SockaddrLinklayer{Protocol: networkOrder(unix.ETH_P_IP)}
	if device != "" {
		if to.Ifindex = interfaceIndex(device); to.Ifindex == 0 {
			_ = unix.Close(fd)
			return nil, fmt.Errorf("there is no interface %s now", device)
		}
	}
	if err := unix.Bind(fd, &to); err != nil {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("bind AF_PACKET", err)
	}
	return os.NewFile(uintptr(fd), "DHCP wire"), nil
}

// attachFilter accepts packets to UDP port 68 that other hosts sent.
func attachFilter(fd int) error {
	const laterFragment = 0x1fff
	raw, err := bpf.Assemble([]bpf.Instruction{ // jumps lead to the last line
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 8},
		bpf.LoadAbsolute{Off: 9, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_UDP, SkipTrue: 6},
		bpf.LoadAbsolute{Off: 6, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: laterFragment, SkipTrue: 4},
		bpf.LoadMemShift{Off: 0},
		bpf.LoadIndirect{Off: 2, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: clientPort, SkipTrue: 1},
		bpf.RetConstant{Val: 1 << 16},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return fmt.Errorf("assemble the packet filter: %w", err)
	}
	filter := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		filter[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	return os.NewSyscallError("setsockopt SO_ATTACH_FILTER",
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})) //nolint:gosec // the filter has a dozen instructions at most
}

func networkOrder(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}
