// Package doctor checks whether a host and its networks are ready to install machines. It changes
// nothing: it reads, connects, and sends a DHCP question.
package doctor

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/pxe/assets"
)

// Result is the result of a check.
type Result string

// The results, from good to bad.
const (
	OK   Result = "ok"
	Warn Result = "warn" // it works or may work, but a person should know
	Fail Result = "fail" // a run would fail
)

// Finding is the result of a check for one subject.
type Finding struct {
	// Check is the name of the check. It does not change.
	Check string `json:"check"`
	// Subject is what was checked: an interface, a port, a BMC.
	Subject string `json:"subject,omitempty"`
	Result  Result `json:"result"`
	// Message says what was seen.
	Message string `json:"message"`
	// Hint says what to do. It is empty if the result is ok.
	Hint string `json:"hint,omitempty"`

	rootOnly string // see needsRoot
}

// Mode says who gives addresses to machines.
type Mode string

// The modes of dhcp.mode.
const (
	ModeServer Mode = "server"
	ModeProxy  Mode = "proxy"
	ModeOff    Mode = "off"
)

// Port is a port for a boot service.
type Port struct {
	// Service is DHCP, ProxyDHCP, TFTP or HTTP. The first two are bound to each of Options.Interfaces.
	Service string
	// Network is udp or tcp.
	Network string
	// Listen is the address. An unspecified one means all addresses.
	Listen netip.AddrPort
}

// Options say what to check. All fields are optional, and missing parts are not checked.
type Options struct {
	// Interfaces are the ports in the provisioning networks, usually one.
	Interfaces []string
	// Address is this host's configured address in that network.
	Address netip.Addr
	// AddressMoves means that several controllers share the address, and that another one may have
	// it.
	AddressMoves bool
	// Subnets are the networks that DHCP serves.
	Subnets []netip.Prefix
	// Mode is dhcp.mode. Assertive means that our offers are preferred to those of another server.
	Mode      Mode
	Assertive bool
	Ports     []Port

	// IPXEDir contains the iPXE binaries. Archs are the architectures of the nodes.
	IPXEDir string
	Archs   []string
	// Factory is the URL of the Image Factory. Cache is the folder for its files, and State the
	// folder of the state.
	Factory, Cache, State string
	// Images are the files to ask the factory for. Schematics are the ids that a run can register there.
	Images     []assets.Ref
	Schematics []string
	// BMCs are the BMCs to check, through Pool.
	BMCs []BMC
	Pool *bmc.Pool

	// ProbeTime is how long DHCP servers may take to answer. 0 means 6 s.
	ProbeTime time.Duration
	// ConnectTime limits each connection to the factory or a BMC. 0 means 10 s.
	ConnectTime time.Duration
	// Client sends requests to the factory. nil means a client with the proxies of the environment.
	Client *http.Client
	// Now is the clock; nil is time.Now.
	Now func() time.Time
	// Log receives a debug line at the end of each check. nil discards them.
	Log *slog.Logger
}

// host has the options and the results of checks that others need.
type host struct {
	Options
	proc    string // the path of /proc
	sockets func(proc, network string) []socket
	bind    func(ctx context.Context, p Port, device string) error

	binding sync.Mutex // keeps one check from finding a port in use by another

	mu    sync.Mutex
	dates []clockSample
}

// check is one check. Checks run at the same time.
type check struct {
	name string
	run  func(ctx context.Context, h *host) []Finding
}

// checks are in the order of the report. The clock comes last, because it uses the answers of the
// factory and the BMCs.
var checks = []check{
	{"interface", eachLink(checkInterface)},
	{"address", eachLink(checkAddress)},
	{"ports", checkPorts},
	{"dhcp", eachLink(checkDHCP)},
	{"ipxe", checkIPXE},
	{"factory", checkFactory},
	{"cache", checkCache},
	{"state", checkState},
	{"bmc", checkBMCs},
}

// Run runs all checks and returns the findings in a fixed order.
func Run(ctx context.Context, o Options) []Finding {
	h := newHost(o)
	found := make([][]Finding, len(checks)+1)
	var all sync.WaitGroup
	for i, c := range checks {
		all.Go(func() {
			found[i] = named(c.name, c.run(ctx, h))
			h.Log.DebugContext(ctx, "check finished", "check", c.name, "result", Worst(found[i]))
		})
	}
	all.Wait()
	found[len(checks)] = named("clock", checkClock(h))
	return foldRights(slices.Concat(found...))
}

func newHost(o Options) *host {
	if o.ProbeTime <= 0 {
		o.ProbeTime = 6 * time.Second // dnsmasq pings a new address for 3 s before it offers it
	}
	if o.ConnectTime <= 0 {
		o.ConnectTime = 10 * time.Second
	}
	if o.Client == nil {
		o.Client = &http.Client{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &host{Options: o, proc: "/proc", sockets: sockets, bind: tryPort}
}

func named(check string, found []Finding) []Finding {
	for i := range found {
		found[i].Check = check
	}
	return found
}

// Worst returns the worst result of the findings, or OK if there are none.
func Worst(found []Finding) Result {
	worst := OK
	for _, f := range found {
		if f.Result == Fail || (f.Result == Warn && worst == OK) {
			worst = f.Result
		}
	}
	return worst
}

func ok(subject, message string) Finding {
	return Finding{Subject: subject, Result: OK, Message: message}
}

func warn(subject, message, hint string) Finding {
	return Finding{Subject: subject, Result: Warn, Message: message, Hint: hint}
}

func fail(subject, message, hint string) Finding {
	return Finding{Subject: subject, Result: Fail, Message: message, Hint: hint}
}
