package dhcp

import (
	"net/netip"
	"sync"
	"time"
)

// ProblemKind is the kind of a problem.
type ProblemKind string

// The problems. Their comments are the text of docs/reference/events.md.
const (
	PoolExhausted      ProblemKind = "pool exhausted"           // every address of the range is leased, perhaps to machines that are not yours. Widen `range` or shorten `lease`
	ReservationBlocked ProblemKind = "reservation blocked"      // another host uses a reserved address. Find it by its MAC in the switch, and give it another address
	AddressInUse       ProblemKind = "address in use"           // a machine declined its address, because another host uses it. That host must leave the range
	RivalServer        ProblemKind = "rival DHCP server"        // another server responds, or a machine accepted its offer. Stop that server, or choose another `dhcp.mode`
	BootLoop           ProblemKind = "boot loop"                // a machine loads iPXE repeatedly without requesting a script. Either HTTP is blocked (TCP port 8080), or a foreign iPXE cannot follow the script
	UnknownSubnet      ProblemKind = "unknown subnet"           // a relay forwards from a network that is not in `dhcp.subnets`. Add the network, or remove this host from the relay
	UnsupportedArch    ProblemKind = "unsupported architecture" // firmware that cannot run Talos sent a request, such as 32-bit or RISC-V. Check whether the machine is set to 32-bit UEFI by mistake
	LeaseFileFailed    ProblemKind = "lease file failed"        // leases cannot be written, so none is confirmed. Check the free space and permissions of the state directory
	ServerAddressGone  ProblemKind = "server address gone"      // DHCP advertises an address that this host does not have. Assign it to the interface, or fix `network.address`. With several daemons, another host has the VIP
)

// Problem is something that a person should look at.
type Problem struct {
	Kind ProblemKind
	// MAC is the client's, or empty.
	MAC string
	// IP is the address of the client or network, depending on Kind. For RivalServer, it is that server's.
	IP netip.Addr
	// Message is a sentence that says what to do.
	Message string
}

// reporter passes each problem on once a minute, so that a client that asks every second does not
// fill the log.
type reporter struct {
	mu    sync.Mutex
	last  map[Problem]time.Time
	swept time.Time
}

const (
	reportEvery = time.Minute
	// mostReports limits the memory that a flood of invented clients can use.
	mostReports = 1024
)

func (r *reporter) due(p Problem, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.Message = ""
	if last, seen := r.last[p]; seen && now.Sub(last) < reportEvery {
		return false
	}
	if len(r.last) >= mostReports && !r.sweep(now) {
		return false
	}
	if r.last == nil {
		r.last = map[Problem]time.Time{}
	}
	r.last[p] = now
	return true
}

// sweep forgets old reports and says whether that made room. It runs at most once a second, because
// during a flood it would cost more than the answers.
func (r *reporter) sweep(now time.Time) bool {
	if since := now.Sub(r.swept); since >= 0 && since < time.Second {
		return false
	}
	r.swept = now
	for old, at := range r.last {
		if now.Sub(at) >= reportEvery {
			delete(r.last, old)
		}
	}
	return len(r.last) < mostReports
}
