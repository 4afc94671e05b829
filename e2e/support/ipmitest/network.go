// Package ipmitest injects faults between an IPMI client and its BMC.
package ipmitest

import (
	"bytes"
	"context"
	"net"
	"sync"
)

// Dialer opens a socket, like net.Dialer.DialContext.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// Fault returns what is delivered in place of a datagram. earlier has the datagrams that were sent in
// this direction before it. No fault depends on time or chance.
type Fault func(datagram []byte, earlier [][]byte) [][]byte

// Duplicate delivers each datagram twice (ipmitool#122).
func Duplicate(datagram []byte, _ [][]byte) [][]byte { return [][]byte{datagram, datagram} }

// Lose delivers nothing.
func Lose([]byte, [][]byte) [][]byte { return nil }

// Replay first delivers late copies of the last six datagrams, the newest first.
func Replay(datagram []byte, earlier [][]byte) (all [][]byte) {
	for i := range min(6, len(earlier)) {
		all = append(all, earlier[len(earlier)-1-i])
	}
	return append(all, datagram)
}

// Only limits a fault to datagram n, counted from zero.
func Only(n int, f Fault) Fault {
	return func(datagram []byte, earlier [][]byte) [][]byte {
		if len(earlier) == n {
			return f(datagram, earlier)
		}
		return [][]byte{datagram}
	}
}

// Overtake delivers datagram n after the next one.
func Overtake(n int) Fault {
	return func(datagram []byte, earlier [][]byte) [][]byte {
		if len(earlier) == n+1 {
			return [][]byte{datagram, earlier[n]}
		}
		return Only(n, Lose)(datagram, earlier)
	}
}

// Network is the path between a client and a BMC. A nil fault leaves its direction intact. Late
// datagrams also reach a later socket, as if it had the same port.
type Network struct {
	Requests, Responses Fault
}

// Over returns a dialer whose sockets have the faults.
func (n Network) Over(dial Dialer) Dialer {
	out, in := n.Requests.start(), n.Responses.start()
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &faultySocket{Conn: conn, out: out, in: in}, nil
	}
}

func (f Fault) start() func([]byte) [][]byte {
	var mu sync.Mutex
	var sent [][]byte
	return func(datagram []byte) [][]byte {
		if datagram = bytes.Clone(datagram); f == nil {
			return [][]byte{datagram}
		}
		mu.Lock()
		defer mu.Unlock()
		sent = append(sent, datagram)
		return f(datagram, sent[:len(sent)-1])
	}
}

// faultySocket may have only one reader.
type faultySocket struct {
	net.Conn
	out, in func([]byte) [][]byte
	unread  [][]byte
}

func (s *faultySocket) Write(p []byte) (int, error) {
	for _, datagram := range s.out(p) {
		if _, err := s.Conn.Write(datagram); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (s *faultySocket) Read(into []byte) (int, error) {
	for len(s.unread) == 0 {
		n, err := s.Conn.Read(into)
		if err != nil {
			return 0, err
		}
		s.unread = s.in(into[:n])
	}
	n := copy(into, s.unread[0])
	s.unread = s.unread[1:]
	return n, nil
}
