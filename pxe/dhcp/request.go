package dhcp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

// Request is a client's packet with the place where it was received.
type Request struct {
	// Packet is a BOOTREQUEST with a message type and a hardware address.
	Packet *dhcpv4.DHCPv4
	// Source is the sender's address and port.
	Source netip.AddrPort
	// Destination is the destination address of the packet, invalid if unknown.
	Destination netip.Addr
	// Link is the interface on which the packet arrived.
	Link Link
	// BootPort means that the packet arrived at the ProxyDHCP port (4011), where clients only ask
	// for a boot file.
	BootPort bool
}

// Link is a network interface of this host.
type Link struct {
	// Index is the kernel's index of the interface, 0 if unknown.
	Index int
	// Addresses are its IPv4 addresses with their masks.
	Addresses []netip.Prefix
}

// contains reports whether ip is in a network of the link.
func (l Link) contains(ip netip.Addr) bool {
	for _, p := range l.Addresses {
		if p.Contains(ip) {
			return true
		}
	}
	return false
}

// Values that identify kinds of clients.
const (
	userClassIPXE = "iPXE"
	userClassGPXE = "gPXE"                        // the predecessor of iPXE, in the firmware of old network cards
	optionIPXE    = dhcpv4.GenericOptionCode(175) // iPXE's encapsulated options (ipxe.org/howto/dhcpd)
	optionSubnet  = dhcpv4.GenericOptionCode(118) // subnet selection, RFC 3011
	guidLength    = 17                            // RFC 4578 2.3: type 0 and 16 bytes

	// archTextLead is followed by five digits, as in "PXEClient:Arch:00007:UNDI:003000".
	archTextLead   = ":Arch:"
	archTextLength = 5
)

const (
	smallestMessage = 576
	largestMessage  = 1472 // one Ethernet frame without fragments
	headersLength   = 28   // IPv4 and UDP headers, which the option includes
)

// errNotRequest is returned for a packet that is not a request of a DHCP client.
var errNotRequest = errors.New("not a DHCP client request")

// parseRequest parses the payload of a UDP packet. It accepts a missing End option, which some
// firmware omits. It also accepts hardware addresses of up to 16 bytes, because EDK2 may send its
// GUID there.
func parseRequest(payload []byte) (Request, error) {
	packet, err := dhcpv4.FromBytes(payload)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		packet, err = dhcpv4.FromBytes(append(bytes.Clone(payload), dhcpv4.OptionEnd.Code()))
	}
	if err != nil {
		return Request{}, fmt.Errorf("parse DHCP packet of %d bytes: %w", len(payload), err)
	}
	switch {
	case packet.OpCode != dhcpv4.OpcodeBootRequest:
		return Request{}, fmt.Errorf("%w: operation %d", errNotRequest, packet.OpCode)
	case len(packet.ClientHWAddr) == 0:
		return Request{}, fmt.Errorf("%w: no hardware address", errNotRequest)
	case packet.MessageType() == dhcpv4.MessageTypeNone:
		return Request{}, fmt.Errorf("%w: no message type, plain BOOTP is not served", errNotRequest)
	}
	return Request{Packet: packet}, nil
}

// clientClass is the kind of the client.
func (r Request) clientClass() Class {
	vendor := r.vendorClass()
	switch {
	case strings.HasPrefix(vendor, vendorHTTP):
		return ClassHTTP
	case r.isIPXE():
		return ClassIPXE
	case strings.HasPrefix(vendor, vendorPXE):
		return ClassPXE
	}
	return ClassPlain
}

// isIPXE reports whether iPXE sent the request. Its user class shows this, or its own option 175,
// which is all that FlexBoot sends (warewulf3#104).
func (r Request) isIPXE() bool {
	return r.Packet.Options.Has(optionIPXE) || r.hasUserClass(userClassIPXE)
}

// Arch returns the first architecture of option 93 that this package knows. Otherwise it returns
// the first one of the option, or the one in the vendor class. A PXE client without any of them is
// an old BIOS ROM.
func (r Request) Arch() Arch {
	list := r.Packet.Options.Get(dhcpv4.OptionClientSystemArchitectureType)
	first := ArchNone
	for ; len(list) >= 2; list = list[2:] {
		arch := Arch(binary.BigEndian.Uint16(list))
		if _, known := archNames[arch]; known {
			return arch
		}
		if first == ArchNone {
			first = arch
		}
	}
	if first != ArchNone {
		return first
	}
	vendor := r.vendorClass()
	if _, text, ok := strings.Cut(vendor, archTextLead); ok && len(text) >= archTextLength {
		if n, err := strconv.ParseUint(text[:archTextLength], 10, 16); err == nil {
			return Arch(n)
		}
	}
	if strings.HasPrefix(vendor, vendorPXE) {
		return ArchBIOS
	}
	return ArchNone
}

// isRaspberryPi reports whether a Raspberry Pi claims to be an x86 BIOS.
func (r Request) isRaspberryPi() bool {
	mac := r.Packet.ClientHWAddr
	return len(mac) == 6 && raspberryOUIs[[3]byte(mac[:3])]
}

// GUID is the client machine identifier (option 97) with its type byte. It is nil if it is missing
// or malformed, and the client is served anyway (pixiecore#21, smee#195).
func (r Request) GUID() []byte {
	guid := r.Packet.Options.Get(dhcpv4.OptionClientMachineIdentifier)
	if len(guid) != guidLength || guid[0] != 0 {
		return nil
	}
	return guid
}

// MAC is the client's hardware address.
func (r Request) MAC() net.HardwareAddr { return r.Packet.ClientHWAddr }

func (r Request) xid() uint32 { return binary.BigEndian.Uint32(r.Packet.TransactionID[:]) }

func (r Request) vendorClass() string {
	return string(r.Packet.Options.Get(dhcpv4.OptionClassIdentifier))
}

// relay is the address of the relay agent (giaddr), or invalid.
func (r Request) relay() netip.Addr { return fromIP(r.Packet.GatewayIPAddr) }

// current is the address that the client says it uses (ciaddr).
func (r Request) current() netip.Addr { return fromIP(r.Packet.ClientIPAddr) }

// wanted is the address that the client asks for (option 50).
func (r Request) wanted() netip.Addr { return r.address(dhcpv4.OptionRequestedIPAddress) }

// selected is the server that the client chose (option 54).
func (r Request) selected() netip.Addr { return r.address(dhcpv4.OptionServerIdentifier) }

func (r Request) address(code dhcpv4.OptionCode) netip.Addr {
	return fromIP(r.Packet.Options.Get(code))
}

func (r Request) agent(code dhcpv4.OptionCode) netip.Addr {
	var info dhcpv4.RelayOptions
	if err := info.FromBytes(r.Packet.Options.Get(dhcpv4.OptionRelayAgentInformation)); err != nil {
		return netip.Addr{}
	}
	return fromIP(info.Get(code))
}

// network returns an address in the network from which a relayed client gets its address. It is the
// one that the relay names (RFC 3527, RFC 3011), or else the relay's own.
func (r Request) network() netip.Addr {
	for _, choice := range []netip.Addr{r.agent(dhcpv4.LinkSelectionSubOption), r.address(optionSubnet)} {
		if choice.IsValid() {
			return choice
		}
	}
	return r.relay()
}

func (r Request) limit() int {
	size := smallestMessage
	if v := r.Packet.Options.Get(dhcpv4.OptionMaximumDHCPMessageSize); len(v) == 2 {
		size = min(max(int(binary.BigEndian.Uint16(v)), smallestMessage), largestMessage)
	}
	return size - headersLength
}

// fromIP returns an invalid address if the bytes are no IPv4 address, or 0.0.0.0.
func fromIP(ip []byte) netip.Addr {
	addr, ok := netip.AddrFromSlice(ip)
	if !ok {
		return netip.Addr{}
	}
	addr = addr.Unmap()
	if !addr.Is4() || addr.IsUnspecified() {
		return netip.Addr{}
	}
	return addr
}
