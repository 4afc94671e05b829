package install

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/talos-provision/provision/pxe/dhcp"
)

// maxMACs bounds the memory that a flood of forged packets can take.
const maxMACs = 1 << 16

// dhcpActivity has the last packet of each MAC that the DHCP of this host has heard.
type dhcpActivity struct {
	mu         sync.Mutex
	interfaces string // empty unless this host serves DHCP
	byMAC      map[[6]byte]dhcpPacket
	latest     dhcpPacket
}

// ObserveDHCP notes that this host serves DHCP on these interfaces, or on all if none is named. It
// returns the function for dhcp.Options.OnPacket.
func (c *Controller) ObserveDHCP(interfaces ...string) func(dhcp.Packet) {
	d := &c.env.dhcp
	d.mu.Lock()
	defer d.mu.Unlock()
	d.interfaces = cmp.Or(strings.Join(interfaces, " or "), "any interface of this host")
	return d.notePacket
}

func (d *dhcpActivity) notePacket(p dhcp.Packet) {
	if p.Message == dhcpv4.MessageTypeNone {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byMAC == nil || len(d.byMAC) >= maxMACs {
		d.byMAC = map[[6]byte]dhcpPacket{}
	}
	d.latest = dhcpPacket{p, time.Now()}
	d.byMAC[p.MAC] = d.latest
}

func (d *dhcpActivity) listensOn() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.interfaces
}

func (d *dhcpActivity) findLatest(since time.Time) (dhcpPacket, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.latest, d.latest.at.After(since)
}

func (d *dhcpActivity) findLatestOf(macs []string, since time.Time) (last dhcpPacket, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, text := range macs {
		var key [6]byte
		mac, _ := net.ParseMAC(text) // no packet has the zero key
		copy(key[:], mac)
		if p := d.byMAC[key]; p.at.After(last.at) {
			last = p
		}
	}
	return last, last.at.After(since)
}

type dhcpPacket struct {
	dhcp.Packet
	at time.Time
}

var senders = map[dhcp.Class]string{dhcp.ClassPXE: "PXE firmware", dhcp.ClassHTTP: "HTTP boot firmware", dhcp.ClassIPXE: "iPXE"}

// String says what was sent, and what was answered.
func (p dhcpPacket) String() string {
	reply := "our " + p.Reply.String()
	switch {
	case p.Ignored != "":
		reply = "no reply (" + string(p.Ignored) + ")"
	case p.Reply == dhcpv4.MessageTypeNone:
		reply = "no reply"
	case p.Proxy:
		reply = "our proxy " + p.Reply.String()
	}
	sender := cmp.Or(senders[p.Class], "no network boot")
	return fmt.Sprintf("the last DHCP packet of %s was a %s (%s), which got %s", net.HardwareAddr(p.MAC[:]), p.Message, sender, reply)
}

// advise returns the remedy for a node that has got no further than this packet, or "" if its DHCP has worked.
func (p dhcpPacket) advise(stage bootStage) string {
	const proxyHint = "check that the other DHCP server leases it an address, and that this host's firewall allows UDP port 4011; " +
		"for firmware that cannot use a proxy, set dhcp.mode: off, and let that server name the boot file"
	switch {
	case p.Class == dhcp.ClassPlain && stage == stageNone:
		return "it may have booted a system from its disk: check that its BIOS has network boot enabled for this port, and whether its screen shows a PXE error first"
	case p.Class == dhcp.ClassPlain, p.Reply == dhcpv4.MessageTypeAck:
		return ""
	case p.Proxy && p.Reply == dhcpv4.MessageTypeOffer:
		return "it took no offer: " + proxyHint
	case p.Proxy && p.Ignored == dhcp.OtherServer:
		return proxyHint + "; TFTP (UDP port 69) and HTTP must be open too"
	case p.Ignored == dhcp.OtherServer:
		return "it took the offer of another DHCP server: turn that one off in this network, or set dhcp.mode: proxy"
	case p.Reply == dhcpv4.MessageTypeOffer:
		return "it took no offer: check that replies reach it, which DHCP snooping on its switch or a relay may prevent"
	}
	return "its cable and VLAN work, and this host gave it no address or boot file: check the section dhcp of provision.yaml; --log-level debug shows the reason for each packet"
}
