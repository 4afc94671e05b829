package doctor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/wording"
)

// offer is the offer of a DHCP server.
type offer struct {
	server  netip.Addr
	address netip.Addr // the offered address; invalid for a ProxyDHCP server
	file    string     // the boot file for PXE firmware
}

// checkDHCP looks for other DHCP servers. It sends a DISCOVER for a machine that does not exist, so
// no lease is affected.
func checkDHCP(ctx context.Context, h *host, name string) []Finding {
	link, err := h.link(name)
	if err != nil || link.Flags&net.FlagUp == 0 || link.Flags&net.FlagLoopback != 0 {
		return nil // the check of the interface reports this; nobody broadcasts on loopback
	}
	offers, err := h.discover(ctx, link, clientSocket)
	switch {
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		message := "could not look for another DHCP server: that needs root"
		if h.Mode == ModeServer {
			message += "; a server with this user's privileges leases addresses without checking whether they are in use"
		}
		f := warn(link.Name, message, "run provision doctor, and the server, as root or with CAP_NET_RAW")
		return []Finding{needsRoot(f, "look for another DHCP server on "+link.Name+" (which was not done here)")}
	case err != nil:
		return []Finding{warn(link.Name, fmt.Sprintf("could not look for another DHCP server: %v", err), "retry; see `ip -s link show "+link.Name+"`")}
	}
	offers = slices.DeleteFunc(offers, func(o offer) bool { return h.own(link, o.server) })
	if h.hasLocalRival(ctx, link) {
		local, err := h.discover(ctx, link, localClientSocket)
		if err != nil {
			return []Finding{warn(link.Name, fmt.Sprintf("could not ask the other DHCP server on this host: %v", err), "`ss -ulpn 'sport = :67'` shows that server")}
		}
		offers = append(offers, local...)
	}
	return h.judge(link.Name, offers)
}

// hasLocalRival reports whether another program of this host has the DHCP port on the link.
func (h *host) hasLocalRival(ctx context.Context, link *net.Interface) bool {
	h.binding.Lock()
	defer h.binding.Unlock()
	port := Port{Service: "DHCP", Network: "udp", Listen: netip.AddrPortFrom(netip.IPv4Unspecified(), dhcpv4.ServerPort)}
	holders := h.findHolders(port)
	mayBeOurs := func(holder portHolder) bool { return !holder.visible || h.ours(holder.process) }
	if len(holders) == 0 || slices.ContainsFunc(holders, mayBeOurs) {
		return false
	}
	return errors.Is(h.bind(ctx, port, link.Name), unix.EADDRINUSE)
}

// own reports whether a server is this host, because a current run answers too.
func (h *host) own(link *net.Interface, server netip.Addr) bool {
	if server == h.Address {
		return true
	}
	_, is := prefixOf(addressesOf(link), server)
	return is
}

// judge explains what other servers mean in the configured mode.
func (h *host) judge(link string, offers []offer) []Finding {
	var leasing, booting []string
	for _, o := range offers {
		if o.address.IsValid() {
			leasing = append(leasing, o.server.String())
		}
		if o.file != "" {
			booting = append(booting, fmt.Sprintf("%s (%s)", o.server, o.file))
		}
	}
	leasers, booters := strings.Join(tidy(leasing), ", "), strings.Join(tidy(booting), ", ")
	switch h.Mode {
	case ModeProxy:
		return judgeProxy(link, leasers, booters)
	case ModeOff:
		return judgeOff(link, leasers, booters)
	case ModeServer:
	}
	switch {
	case leasers == "" && booters == "":
		return []Finding{ok(link, "no other DHCP server responds")}
	case leasers == "":
		return []Finding{fail(link, "another boot server responds: "+booters, "stop it: machines would boot from whichever is quicker")}
	case h.Assertive:
		return []Finding{warn(link, "another DHCP server leases addresses: "+leasers+"; dhcp.assertive makes our offers win with UEFI firmware", "addresses of both servers' ranges must not overlap; preferably stop it, or use dhcp.mode: proxy")}
	}
	return []Finding{fail(link, "another DHCP server leases addresses: "+leasers, "stop it in this network; or keep it and set dhcp.mode: proxy; or set dhcp.assertive: true so that our offers win")}
}

func judgeProxy(link, leasers, booters string) []Finding {
	switch {
	case leasers == "":
		return []Finding{fail(link, "dhcp.mode is proxy, and no DHCP server leases addresses here", "start that server, or set dhcp.mode: server so that provision leases them")}
	case booters != "":
		return []Finding{warn(link, "the other server also offers a boot file: "+booters, "remove the boot file, next-server and options 43, 60, 66 and 67 from that server: some firmware would follow it")}
	}
	return []Finding{ok(link, "addresses come from "+leasers)}
}

func judgeOff(link, leasers, booters string) []Finding {
	switch {
	case leasers == "":
		return []Finding{warn(link, "dhcp.mode is off, and no DHCP server responds in this network", "if machines are behind a router, check their network; otherwise start the server or set dhcp.mode: server")}
	case booters == "":
		return []Finding{warn(link, "dhcp.mode is off, and "+leasers+" offers no boot file", "configure that server to point PXE machines here, or set dhcp.mode: proxy; see "+wording.ManualURL("reference/boot.md#use-your-own-dhcp-server"))}
	}
	return []Finding{ok(link, "addresses come from "+leasers+", boot files from "+booters)}
}

func tidy(words []string) []string {
	slices.Sort(words)
	return slices.Compact(words)
}

// discover broadcasts two questions, one as an ordinary machine and one as PXE firmware, and
// collects the offers.
func (h *host) discover(ctx context.Context, link *net.Interface, open func(link string) (net.PacketConn, error)) ([]offer, error) {
	conn, err := open(link.Name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetReadDeadline(time.Now().Add(h.ProbeTime)); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })()
	mac := make(net.HardwareAddr, 6)
	_, _ = rand.Read(mac)       // this never fails
	mac[0] = mac[0]&0xfc | 0x02 // locally administered, for a single station
	questions := map[dhcpv4.TransactionID]bool{}
	for _, modifiers := range [][]dhcpv4.Modifier{nil, firmware()} {
		question, err := dhcpv4.NewDiscovery(mac, append(modifiers, dhcpv4.WithBroadcast(true))...)
		if err != nil {
			return nil, err
		}
		questions[question.TransactionID] = true
		if _, err := conn.WriteTo(question.ToBytes(), &net.UDPAddr{IP: net.IPv4bcast, Port: dhcpv4.ServerPort}); err != nil {
			return nil, err
		}
	}
	var offers []offer
	for buffer := make([]byte, 1<<16); ctx.Err() == nil; {
		n, _, err := conn.ReadFrom(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if err != nil {
			return offers, err
		}
		if answer, err := dhcpv4.FromBytes(buffer[:n]); err == nil && questions[answer.TransactionID] && answer.OpCode == dhcpv4.OpcodeBootReply {
			offers = append(offers, read(answer))
		}
	}
	return offers, ctx.Err()
}

// firmware changes a question into that of 64-bit UEFI firmware (RFC 4578).
func firmware() []dhcpv4.Modifier {
	return []dhcpv4.Modifier{
		dhcpv4.WithOption(dhcpv4.OptClassIdentifier("PXEClient:Arch:00007:UNDI:003000")),
		dhcpv4.WithGeneric(dhcpv4.OptionClientSystemArchitectureType, []byte{0, 7}),
		dhcpv4.WithGeneric(dhcpv4.OptionClientNetworkInterfaceIdentifier, []byte{1, 3, 0}),
		dhcpv4.WithRequestedOptions(dhcpv4.OptionTFTPServerName, dhcpv4.OptionBootfileName, dhcpv4.OptionVendorSpecificInformation),
	}
}

func read(answer *dhcpv4.DHCPv4) offer {
	o := offer{file: answer.BootFileNameOption()}
	if o.file == "" {
		o.file = answer.BootFileName
	}
	o.file = strings.TrimRight(o.file, "\x00")
	server := answer.ServerIdentifier()
	if server == nil {
		server = answer.ServerIPAddr
	}
	if a, valid := netip.AddrFromSlice(server.To4()); valid {
		o.server = a
	}
	if a, valid := netip.AddrFromSlice(answer.YourIPAddr.To4()); valid && !a.IsUnspecified() {
		o.address = a
	}
	return o
}
