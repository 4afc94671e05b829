package talosnode

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// Firewall stands between a node's API and all clients. It is passed from one Node of a machine to
// the next. The zero Firewall lets everything through. It is safe for concurrent use.
type Firewall struct {
	mu     sync.Mutex
	blocks bool
	port   *port // of the system that runs, or nil
	passed int
}

// Connections returns how many connections it has let through.
func (f *Firewall) Connections() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.passed
}

// Block ends all connections, and refuses new ones until Open is called. The node keeps running
// and stays in its cluster.
func (f *Firewall) Block() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocks = true
	if f.port != nil {
		f.port.shut(nil)
		f.port.wires.hangUp()
	}
}

// Open lets clients connect again.
func (f *Firewall) Open(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocks = false
	if f.port == nil {
		return nil
	}
	return f.port.bind(ctx)
}

// listen opens a port behind the firewall. The address gives it its number, and hosts are the
// addresses where it accepts connections.
func (f *Firewall) listen(ctx context.Context, address string, hosts []string) (*port, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	socket, err := openSocket(ctx, address)
	if err != nil {
		return nil, err
	}
	p := &port{
		of: f, addr: socket.Addr(), hosts: hosts,
		sockets: map[string]net.Listener{}, arrivals: make(chan arrival), closed: make(chan struct{}),
	}
	host, _, _ := net.SplitHostPort(address) // Listen has parsed it
	p.add(host, socket)
	if err := p.bind(ctx); err != nil {
		p.close()
		return nil, err
	}
	p.wires, f.port = newWires(p), p
	return p, nil
}

// openSocket waits some seconds for an address that is in use. If this process has just started a program,
// that program holds the closed socket of the previous boot until it is executed.
func openSocket(ctx context.Context, address string) (net.Listener, error) {
	deadline := time.Now().Add(2 * time.Second)
	for {
		socket, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) || clock.Sleep(ctx, 10*time.Millisecond) != nil {
			return socket, err
		}
	}
}

// port is a listener with a socket for each of its hosts. It has none while its firewall blocks.
// The firewall's lock guards it.
type port struct {
	of       *Firewall
	wires    *wires
	addr     net.Addr // the first that it had
	hosts    []string
	sockets  map[string]net.Listener // by host
	arrivals chan arrival
	closed   chan struct{}
	ended    bool
}

// arrival is the result of Accept on one socket.
type arrival struct {
	host string
	conn net.Conn
	err  error
}

// offer changes the addresses where the port accepts connections. Open connections stay.
func (p *port) offer(ctx context.Context, hosts []string) error {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.hosts = hosts
	return p.bind(ctx)
}

// bind opens the sockets that the port needs, and closes the others.
func (p *port) bind(ctx context.Context) error {
	hosts := p.hosts
	if p.of.blocks || p.ended {
		hosts = nil
	}
	p.shut(hosts)
	_, number, _ := net.SplitHostPort(p.addr.String()) // it is the address of a socket
	for _, host := range hosts {
		if p.sockets[host] != nil {
			continue
		}
		socket, err := openSocket(ctx, net.JoinHostPort(host, number))
		if err != nil {
			return err
		}
		p.add(host, socket)
	}
	return nil
}

// add passes the connections of a socket on to Accept until the socket is closed.
func (p *port) add(host string, socket net.Listener) {
	p.sockets[host] = socket
	go func() {
		for {
			conn, err := socket.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			select {
			case p.arrivals <- arrival{host, conn, err}:
			case <-p.closed:
				if err == nil {
					_ = conn.Close()
				}
				return
			}
		}
	}()
}

// shut closes the sockets of all hosts but these.
func (p *port) shut(except []string) {
	for host, socket := range p.sockets {
		if !slices.Contains(except, host) {
			_ = socket.Close()
			delete(p.sockets, host)
		}
	}
}

// Accept implements net.Listener.
func (p *port) Accept() (net.Conn, error) {
	for {
		select {
		case <-p.closed:
			return nil, net.ErrClosed
		case one := <-p.arrivals:
			p.of.mu.Lock()
			open := p.sockets[one.host] != nil
			if open && one.err == nil {
				p.of.passed++
			}
			p.of.mu.Unlock()
			if open {
				return one.conn, one.err
			}
			if one.err == nil {
				_ = one.conn.Close()
			}
		}
	}
}

// Close implements net.Listener.
func (p *port) Close() error {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.close()
	return nil
}

func (p *port) close() {
	p.shut(nil)
	if p.of.port == p {
		p.of.port = nil
	}
	if !p.ended {
		p.ended = true
		close(p.closed)
	}
}

// Addr implements net.Listener.
func (p *port) Addr() net.Addr { return p.addr }
