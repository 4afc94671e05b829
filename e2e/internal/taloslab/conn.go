package taloslab

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// watched is a connection that reports its end.
type watched struct {
	net.Conn
	ended func()
}

func (w watched) Close() error {
	defer w.ended()
	return w.Conn.Close()
}

// dialOnce keeps gRPC from reconnecting, which would hide a restart of apid from the client.
func dialOnce(conn net.Conn) func(context.Context, string) (net.Conn, error) {
	var used atomic.Bool
	return func(context.Context, string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, errors.New("apid has closed the connection")
		}
		return conn, nil
	}
}

// single is a listener with one connection.
type single struct {
	conn  chan net.Conn
	addr  net.Addr
	close func()
}

func newSingle(conn net.Conn) *single {
	s := &single{conn: make(chan net.Conn, 1), addr: conn.LocalAddr()}
	s.conn <- conn
	s.close = sync.OnceFunc(func() { close(s.conn) })
	return s
}

func (s *single) Accept() (net.Conn, error) {
	if conn, open := <-s.conn; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (s *single) Addr() net.Addr { return s.addr }

func (s *single) Close() error {
	s.close()
	return nil
}
