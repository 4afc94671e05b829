package tftp

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	pin "github.com/pin/tftp/v3"
	"golang.org/x/net/ipv4"
)

// dispatch reads the well-known port until it is closed or ctx ends. A request starts a session, and
// any other packet goes to the session of its sender.
func (s *Server) dispatch(ctx context.Context, conn *net.UDPConn, running *sync.WaitGroup) {
	var sessions sync.Map // by client, of those that share the port
	buffer, control := make([]byte, largestPacket), ipv4.NewControlMessage(ipv4.FlagDst|ipv4.FlagInterface)
	for {
		n, controlSize, _, client, err := conn.ReadMsgUDPAddrPort(buffer, control)
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n < headerSize {
			continue
		}
		packet := buffer[:n]
		op := binary.BigEndian.Uint16(packet)
		isRequest := op == opRead || op == opWrite
		if found, ok := sessions.Load(client); ok {
			earlier := found.(*session)
			if !isRequest || earlier.repeats(packet) {
				earlier.deliver(packet)
				continue
			}
			earlier.abort(errAborted)
		}
		var arrival ipv4.ControlMessage
		if !isRequest || arrival.Parse(control[:controlSize]) != nil {
			continue
		}
		c := s.newSession(ctx, client, arrival, bytes.Clone(packet))
		if !s.options.SinglePort {
			running.Go(func() { s.runOnOwnPort(ctx, c) })
			continue
		}
		c.UDPConn, c.source = conn, (&ipv4.ControlMessage{Src: c.local.AsSlice()}).Marshal()
		sessions.Store(client, c)
		running.Go(func() {
			c.run(ctx)
			sessions.CompareAndDelete(client, c)
		})
	}
}

func (s *Server) newSession(ctx context.Context, client netip.AddrPort, arrival ipv4.ControlMessage, request []byte) *session {
	c := &session{
		client: client, local: netip.IPv4Unspecified(), request: request,
		packets: make(chan []byte, 4), ended: make(chan struct{}), drained: make(chan struct{}),
	}
	if local, ok := netip.AddrFromSlice(arrival.Dst.To4()); ok && !arrival.Dst.Equal(net.IPv4bcast) {
		c.local = local
	}
	c.awaited.Store(noBlock)
	c.packets <- request
	c.server = pin.NewServer(func(requested string, to io.ReaderFrom) error { return s.send(ctx, c, requested, to) }, nil)
	c.server.EnableSinglePort()
	c.server.SetHook(c)
	c.server.SetTimeout(s.options.Timeout)
	c.server.SetRetries(retries)
	c.server.SetBackoff(func(int) time.Duration { return 0 }) // the timeout was long enough
	c.server.SetBlockSizeNegotiation(false)                   // it forgets TFTP's own header
	c.server.SetBlockSize(s.blockSize(arrival.IfIndex))
	return c
}

// blockSize returns the largest block for a client behind an interface.
func (s *Server) blockSize(index int) int {
	link, err := net.InterfaceByIndex(index)
	if err != nil {
		return s.options.BlockSize
	}
	return min(s.options.BlockSize, link.MTU-frameOverhead)
}

// runOnOwnPort answers from a new port, as RFC 1350 describes it.
func (s *Server) runOnOwnPort(ctx context.Context, c *session) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: c.local.AsSlice()})
	if err != nil {
		s.refusals.Do(func() { s.options.Log.Warn("TFTP cannot open a port for a transfer", "error", err) })
		return
	}
	defer func() { _ = conn.Close() }()
	c.UDPConn = conn
	go func() {
		for buffer := make([]byte, largestPacket); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			if from == c.client {
				c.deliver(buffer[:n])
			}
		}
	}()
	c.run(ctx)
}

// run returns when the transfer has ended, which it does together with ctx.
func (c *session) run(ctx context.Context) {
	defer context.AfterFunc(ctx, func() {
		if !c.hasEnded() {
			_, _ = c.WriteTo(errorPacket(errStopping), nil) // otherwise the client times out
			c.abort(errStopping)
		}
	})()
	_ = c.server.Serve(c) // it only fails for a socket without an IP address
}
