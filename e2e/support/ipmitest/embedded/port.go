package embedded

import (
	"context"
	"net"
	"time"
)

// port stands in for the BMC's UDP socket.
type port struct {
	arrived chan datagram
	closed  chan struct{}
}

type datagram struct {
	data []byte
	from peer
}

// peer is an address that responses can be written to.
type peer struct {
	net.Addr
	conn net.Conn
}

// Dial connects a client, whatever the address.
func (p *port) Dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		for {
			data := make([]byte, 1024)
			n, err := far.Read(data)
			if err != nil {
				return
			}
			select {
			case p.arrived <- datagram{data[:n], peer{far.RemoteAddr(), far}}:
			case <-p.closed:
			}
		}
	}()
	return near, nil
}

func (p *port) ReadFrom(into []byte) (int, net.Addr, error) {
	// The server starts a goroutine for each datagram. In a bubble, this pause ends only after the last one.
	select {
	case <-time.After(time.Millisecond):
	case <-p.closed:
	}
	select {
	case d := <-p.arrived:
		return copy(into, d.data), d.from, nil
	case <-p.closed:
		return 0, nil, net.ErrClosed
	}
}

func (p *port) WriteTo(data []byte, to net.Addr) (int, error) { return to.(peer).conn.Write(data) }

func (p *port) Close() error {
	close(p.closed)
	return nil
}
