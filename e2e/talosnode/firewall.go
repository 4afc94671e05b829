package talosnode

import (
	"context"
	"net"
	"sync"
)

// Firewall stands between a node's API and all clients. It is passed from one Node of a machine to
// the next. The zero Firewall lets everything through. It is safe for concurrent use.
type Firewall struct {
	mu     sync.Mutex
	blocks bool
	port   *port // of the system that runs, or nil
}

// Block ends all connections, and refuses new ones until Open is called. The node keeps running
// and stays in its cluster.
func (f *Firewall) Block() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocks = true
	if f.port != nil {
		f.port.shut()
		f.port.wires.hangUp()
	}
}

// Open lets clients connect again.
func (f *Firewall) Open(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocks = false
	if f.port == nil || f.port.socket != nil {
		return nil
	}
	return f.port.bind(ctx, f.port.addr.String())
}

// listen opens a port behind the firewall.
func (f *Firewall) listen(ctx context.Context, address string) (*wires, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &port{of: f, changed: sync.NewCond(&f.mu)}
	if err := p.bind(ctx, address); err != nil {
		return nil, err
	}
	p.wires, f.port = newWires(p), p
	if f.blocks {
		p.shut()
	}
	return p.wires, nil
}

// port is a listener that has no socket while its firewall blocks. The firewall's lock guards it.
type port struct {
	of      *Firewall
	changed *sync.Cond
	wires   *wires
	addr    net.Addr
	socket  net.Listener
	closed  bool
}

func (p *port) bind(ctx context.Context, address string) error {
	socket, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	if p.socket = socket; p.addr == nil {
		p.addr = socket.Addr()
	}
	p.changed.Broadcast()
	return nil
}

func (p *port) shut() {
	if p.socket != nil {
		_ = p.socket.Close()
		p.socket = nil
	}
}

// Accept implements net.Listener.
func (p *port) Accept() (net.Conn, error) {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	for !p.closed {
		socket := p.socket
		if socket == nil {
			p.changed.Wait()
			continue
		}
		p.of.mu.Unlock()
		conn, err := socket.Accept()
		p.of.mu.Lock()
		if p.socket == socket {
			return conn, err
		}
		if err == nil {
			_ = conn.Close()
		}
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (p *port) Close() error {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.shut()
	if p.closed = true; p.of.port == p {
		p.of.port = nil
	}
	p.changed.Broadcast()
	return nil
}

// Addr implements net.Listener.
func (p *port) Addr() net.Addr { return p.addr }
