// Package pdu emulates a switched APC PDU: an SNMP agent with sPDUOutletCtl of the PowerNet-MIB. The OID and its values
// are those of Network UPS Tools' drivers/apc-pdu-mib.c, and the errors those of RFC 3416, section 4.2.
package pdu

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/gosnmp/gosnmp"
)

// outletControl is sPDUOutletCtl. The number of the outlet follows, from 1.
const outletControl = ".1.3.6.1.4.1.318.1.1.4.4.2.1.3."

const (
	outletOn  = 1
	outletOff = 2
)

// Outlet is a socket of the PDU.
type Outlet struct {
	// On is its state at the start. An outlet stays on when its machine shuts down.
	On bool
	// Feed is called with each change. It may be nil.
	Feed func(on bool)
}

// PDU is a running agent.
type PDU struct {
	community string
	conn      *net.UDPConn
	done      chan struct{}

	mu      sync.Mutex
	outlets []Outlet
}

// Start listens on a free port of the loopback address.
func Start(community string, outlets ...Outlet) (*PDU, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("start the PDU: %w", err)
	}
	p := &PDU{community: community, conn: conn, done: make(chan struct{}), outlets: slices.Clone(outlets)}
	go p.serve()
	return p, nil
}

// Address is the agent's host and port.
func (p *PDU) Address() string { return p.conn.LocalAddr().String() }

// Close stops the agent.
func (p *PDU) Close() {
	_ = p.conn.Close()
	<-p.done
}

// IsOn reports the state of an outlet, from 1.
func (p *PDU) IsOn(outlet int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outlets[outlet-1].On
}

func (p *PDU) serve() {
	defer close(p.done)
	for buffer := make([]byte, 1500); ; {
		n, from, err := p.conn.ReadFromUDP(buffer)
		if err != nil {
			return
		}
		packet, err := new(gosnmp.GoSNMP).SnmpDecodePacket(buffer[:n])
		if err != nil || packet.Community != p.community || len(packet.Variables) != 1 {
			continue // an agent does not answer a wrong community
		}
		p.handle(packet)
		if response, err := packet.MarshalMsg(); err == nil {
			_, _ = p.conn.WriteToUDP(response, from)
		}
	}
}

// handle turns a request into its response.
func (p *PDU) handle(packet *gosnmp.SnmpPacket) {
	p.mu.Lock()
	defer p.mu.Unlock()
	variable, sets := &packet.Variables[0], packet.PDUType == gosnmp.SetRequest
	packet.PDUType = gosnmp.GetResponse
	number, err := strconv.Atoi(strings.TrimPrefix(variable.Name, outletControl))
	exists := err == nil && number >= 1 && number <= len(p.outlets)
	switch value, _ := variable.Value.(int); {
	case !exists && sets:
		packet.Error, packet.ErrorIndex = gosnmp.NoCreation, 1
	case !exists:
		variable.Type = gosnmp.NoSuchInstance
	case !sets:
		variable.Type, variable.Value = gosnmp.Integer, map[bool]int{true: outletOn, false: outletOff}[p.outlets[number-1].On]
	case value != outletOn && value != outletOff:
		packet.Error, packet.ErrorIndex = gosnmp.WrongValue, 1
	default:
		p.outlets[number-1].set(value == outletOn)
	}
}

func (o *Outlet) set(on bool) {
	changed := o.On != on
	if o.On = on; changed && o.Feed != nil {
		o.Feed(on)
	}
}
