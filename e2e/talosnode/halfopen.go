package talosnode

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// wires holds the connections that a system has accepted. A kexec leaves them half open: the new
// kernel does not know them, so a client that waits for an answer gets neither an answer nor a
// reset (siderolabs/talos#14242).
type wires struct {
	net.Listener

	mu      sync.Mutex
	open    map[*wire]bool
	orphans []*wire // open after the kexec, but nobody answers
}

func newWires(listener net.Listener) *wires {
	return &wires{Listener: listener, open: map[*wire]bool{}}
}

// Accept implements net.Listener.
func (w *wires) Accept() (net.Conn, error) {
	conn, err := w.Listener.Accept()
	if err != nil {
		return nil, err
	}
	one := &wire{Conn: conn, of: w}
	w.mu.Lock()
	w.open[one] = true
	w.mu.Unlock()
	return one, nil
}

// orphan makes all open connections half open. The server believes that it closes them.
func (w *wires) orphan() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range w.open {
		one.mute()
		w.orphans = append(w.orphans, one)
	}
	clear(w.open)
}

// cut closes the half-open connections.
func (w *wires) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.orphans {
		_ = one.Conn.Close()
	}
	w.orphans = nil
}

// hangUp ends the open connections.
func (w *wires) hangUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range w.open {
		_ = one.Conn.Close()
	}
}

// deafen makes the connections hang whose address the node has lost, and returns them.
func (w *wires) deafen(hosts []string) (lost []*wire) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range w.open {
		if host, _, _ := net.SplitHostPort(one.LocalAddr().String()); !slices.Contains(hosts, host) {
			one.deaf.Store(true)
			lost = append(lost, one)
		}
	}
	return lost
}

// wire is one connection.
type wire struct {
	net.Conn
	of   *wires
	deaf atomic.Bool

	mu    sync.Mutex
	muted bool
}

func (c *wire) mute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.muted = true
	_ = c.SetReadDeadline(time.Unix(1, 0)) // unblocks the server
}

// Read implements net.Conn. It discards the data of a deaf connection.
func (c *wire) Read(data []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(data); err != nil || !c.deaf.Load() {
			return n, err
		}
	}
}

// Write implements net.Conn. It discards the data of a muted connection.
func (c *wire) Write(data []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.muted {
		return len(data), nil
	}
	return c.Conn.Write(data)
}

// Close implements net.Conn. It leaves a muted connection open.
func (c *wire) Close() error {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	if _, open := c.of.open[c]; !open {
		return nil // it is muted, or was closed before
	}
	delete(c.of.open, c)
	return c.Conn.Close()
}
