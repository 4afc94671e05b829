package doctor

import (
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

type socket struct {
	local netip.AddrPort
	inode string
}

// listening is the state of a listening TCP socket. UDP has no such state.
const listening = "0A"

// sockets returns the UDP sockets or TCP listeners of this network namespace. It ignores errors,
// because the port is tried as well.
func sockets(proc, network string) []socket {
	var found []socket
	for _, file := range []string{network, network + "6"} {
		text, err := os.ReadFile(filepath.Join(proc, "net", file))
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			if len(fields) < 10 || (network == "tcp" && fields[3] != listening) {
				continue
			}
			if local, ok := parseAddress(fields[1]); ok {
				found = append(found, socket{local: local, inode: fields[9]})
			}
		}
	}
	return found
}

// parseAddress parses a hexadecimal ADDRESS:PORT. The kernel prints addresses as 32-bit words in
// the byte order of the machine.
func parseAddress(text string) (netip.AddrPort, bool) {
	address, port, _ := strings.Cut(text, ":")
	raw, err := hex.DecodeString(address)
	if err != nil || len(raw)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for i := 0; i < len(raw); i += 4 {
		binary.NativeEndian.PutUint32(raw[i:], binary.BigEndian.Uint32(raw[i:]))
	}
	addr, ok := netip.AddrFromSlice(raw)
	number, err := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(addr, uint16(number)), ok && err == nil
}

// process is the owner of a socket.
type process struct {
	pid     int
	name    string // as in ps
	program string // path of its executable, or "" if it cannot be read
}

// holderOf finds the process with an open socket. Without root, it only sees the user's own
// processes.
func holderOf(proc, inode string) (process, bool) {
	want := "socket:[" + inode + "]"
	tables, err := filepath.Glob(filepath.Join(proc, "[0-9]*", "fd"))
	if err != nil {
		return process{}, false
	}
	for _, table := range tables {
		files, err := os.ReadDir(table)
		if err != nil {
			continue // not readable, or gone
		}
		for _, file := range files {
			if target, err := os.Readlink(filepath.Join(table, file.Name())); err == nil && target == want {
				return describe(filepath.Dir(table)), true
			}
		}
	}
	return process{}, false
}

func describe(dir string) process {
	p := process{name: "a program"}
	p.pid, _ = strconv.Atoi(filepath.Base(dir)) // the pattern only matches digits at the start
	if name, err := os.ReadFile(filepath.Join(dir, "comm")); err == nil {
		p.name = strings.TrimSpace(string(name))
	}
	p.program, _ = os.Readlink(filepath.Join(dir, "exe")) // "" if it cannot be read
	return p
}
