package tftp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	pin "github.com/pin/tftp/v3"
)

// The opcodes of RFC 1350 and RFC 2347.
const (
	opRead    = 1
	opWrite   = 2
	opData    = 3
	opAck     = 4
	opError   = 5
	opOptions = 6
)

const (
	// headerSize is that of opcode and block number.
	headerSize = 4
	// largestPacket is the size of pin/tftp's buffer. A longer packet makes its single-port mode panic.
	largestPacket = 516
	noBlock       = -1
)

var errAborted = errors.New("the client aborted the transfer")

// session is the connection of one transfer, which has a pin/tftp server of its own in single-port mode.
// The library cannot share one server safely: in v3.2.0 it panics if a packet arrives while a transfer
// ends, and it cannot choose a block size for each request.
type session struct {
	*net.UDPConn // the socket that answers; the library only writes to it

	client  netip.AddrPort
	local   netip.Addr
	source  []byte // the control message that sends from local
	request []byte

	packets chan []byte
	// awaited is the block whose acknowledgement is missing.
	awaited               atomic.Int32
	acknowledged, aborted atomic.Bool

	server *pin.Server
	// ended is closed when the transfer ends, and drained when the library has taken its last packet.
	ended, drained chan struct{}
	end, drain     sync.Once
}

// deliver passes on a packet of the client. It drops repeated acknowledgements, because each would start
// the library's timeout again, and a lost block would never be repeated.
func (c *session) deliver(packet []byte) {
	if len(packet) < headerSize {
		return
	}
	switch binary.BigEndian.Uint16(packet) {
	case opAck:
		if !c.awaited.CompareAndSwap(int32(binary.BigEndian.Uint16(packet[2:])), noBlock) {
			return
		}
		c.acknowledged.Store(true)
	case opError:
		c.aborted.Store(true)
	default:
		return
	}
	select {
	case c.packets <- bytes.Clone(packet):
	default:
	}
}

// abort ends the transfer without another packet.
func (c *session) abort(why error) { c.deliver(errorPacket(why)) }

func errorPacket(why error) []byte { return []byte("\x00\x05\x00\x00" + why.Error() + "\x00") }

// repeats reports whether the client sends this request because it has not seen the answer yet.
func (c *session) repeats(request []byte) bool {
	return !c.hasEnded() && !c.acknowledged.Load() && !c.aborted.Load() && bytes.Equal(request, c.request)
}

func (c *session) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// ReadFrom implements net.PacketConn.
func (c *session) ReadFrom(buffer []byte) (int, net.Addr, error) {
	if !c.hasEnded() {
		select {
		case packet := <-c.packets:
			return copy(buffer, packet), net.UDPAddrFromAddrPort(c.client), nil
		case <-c.ended:
		}
	}
	c.drain.Do(func() {
		c.server.Shutdown()
		close(c.drained)
	})
	time.Sleep(time.Millisecond) // the library reads in a loop until it has removed the transfer
	return 0, nil, net.ErrClosed
}

// WriteTo implements net.PacketConn. The library answers an ERROR with another one. That is not sent,
// because the client may have begun its next transfer between the same ports.
func (c *session) WriteTo(packet []byte, _ net.Addr) (int, error) {
	if c.aborted.Load() {
		return 0, errAborted
	}
	switch binary.BigEndian.Uint16(packet) {
	case opOptions:
		c.awaited.Store(0)
	case opData:
		c.awaited.Store(int32(binary.BigEndian.Uint16(packet[2:])))
	}
	n, _, err := c.WriteMsgUDPAddrPort(packet, c.source, c.client)
	return n, err
}

// Close leaves the socket open, because other transfers may use it.
func (*session) Close() error { return nil }

// SetReadDeadline does nothing, for the same reason.
func (*session) SetReadDeadline(time.Time) error { return nil }

// OnSuccess implements pin.Hook.
func (c *session) OnSuccess(stats pin.TransferStats) { c.finish(stats) }

// OnFailure implements pin.Hook.
func (c *session) OnFailure(stats pin.TransferStats, _ error) { c.finish(stats) }

// finish runs just before the library closes the channel of a transfer, and delays that until nothing is
// sent to it any more. Without an address, it is the reading goroutine that reports a bad request.
func (c *session) finish(stats pin.TransferStats) {
	c.end.Do(func() { close(c.ended) })
	if stats.RemoteAddr != nil {
		<-c.drained
	}
}
