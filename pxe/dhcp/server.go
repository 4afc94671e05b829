// Package dhcp is the DHCP server for machines that boot. It leases addresses and tells firmware
// and iPXE what to load. The decision about a packet does no I/O (Request, decision). Server adds
// the sockets and the lease file.
package dhcp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
)

// Server answers DHCP on one socket for each interface, or on one socket for all of them. The
// ProxyDHCP port has the same number of sockets. Call New, Listen and Serve in this order. Close is
// for a server that is not served.
type Server struct {
	log    *slog.Logger
	told   reporter // limits reports to the observer, for each machine
	logged reporter
	held   atomic.Int64 // delayed replies

	work    sync.Mutex // only one batch is decided at a time
	engine  *engine
	links   links
	journal *journal
	commits *commits // nil without an observer
	prober  *prober  // nil before Serve, and if the process may not probe

	mu    sync.Mutex
	ports []*port
}

// New checks the options. It uses neither network nor disk, except to read the addresses of this
// host.
func New(o Options) (*Server, error) {
	e, err := newEngine(o, OwnAddresses()...)
	if err != nil {
		return nil, fmt.Errorf("set up DHCP: %w", err)
	}
	return &Server{engine: e, log: e.options.Log, commits: newCommits(e.options.OnCommit)}, nil
}

// Listen reads the lease file and binds the sockets. After an error, it holds nothing.
func (s *Server) Listen() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ports) > 0 {
		return errors.New("listen for DHCP: already listening; call Listen once")
	}
	defer func() {
		if err != nil {
			_ = s.release()
		}
	}()
	o := s.engine.options
	if err := s.openLeases(o.LeaseFile); err != nil {
		return fmt.Errorf("listen for DHCP: %w", err)
	}
	devices := o.Interfaces
	if len(devices) == 0 {
		devices = []string{""}
	}
	for _, device := range devices {
		for _, p := range []*port{{address: o.Listen, device: device}, {address: o.BootListen, device: device, boot: true}} {
			if p.address == "" {
				continue
			}
			if err := p.open(context.Background()); err != nil {
				return err
			}
			s.ports = append(s.ports, p)
		}
	}
	if o.Unicast {
		if err := mayUseFrames(); err != nil {
			return fmt.Errorf("%w, or disable unicast", err)
		}
	}
	return nil
}

func (s *Server) openLeases(file string) error {
	if file == "" {
		return nil
	}
	j, records, err := openJournal(file, s.log)
	if err != nil {
		return err
	}
	s.work.Lock()
	defer s.work.Unlock()
	s.journal = j
	s.engine.table.restore(records, s.engine.options.Now())
	return nil
}

// Addr is the bound address of the DHCP port. With several interfaces, it is that of the first.
// Before Listen it is invalid.
func (s *Server) Addr() netip.AddrPort { return s.bound(false) }

func (s *Server) bound(boot bool) netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.ports {
		if p.boot == boot {
			return p.bound
		}
	}
	return netip.AddrPort{}
}

// ScriptRequested tells the server that a machine asked for its boot script and is therefore in no
// boot loop. mac may have any notation.
func (s *Server) ScriptRequested(mac string) {
	hardware, err := net.ParseMAC(mac)
	if err != nil {
		return
	}
	s.work.Lock()
	defer s.work.Unlock()
	s.engine.loops.forget(string(hardware))
}

// Close releases the sockets and the lease file. Serve calls it at its end.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.release(); err != nil {
		return fmt.Errorf("close the DHCP sockets: %w; they are closed anyway", err)
	}
	return nil
}

func (s *Server) release() error {
	s.closeJournal()
	errs := make([]error, 0, len(s.ports))
	for _, p := range s.ports {
		errs = append(errs, p.close())
	}
	s.ports = nil
	return errors.Join(errs...)
}

func (s *Server) closeJournal() {
	s.work.Lock()
	defer s.work.Unlock()
	if s.journal == nil {
		return
	}
	if err := s.journal.close(); err != nil {
		s.log.Warn("closing the lease file failed", "error", err)
	}
	s.journal = nil
}

// Serve answers requests until ctx is done, then closes everything and returns nil. If a socket
// fails because its interface went down, Serve opens it again.
func (s *Server) Serve(ctx context.Context) error {
	s.mu.Lock()
	ports := s.ports
	s.mu.Unlock()
	if len(ports) == 0 {
		return errors.New("serve DHCP: not listening; call Listen first")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.prober = newProber(s.log)
	var helpers sync.WaitGroup
	helpers.Go(func() { s.syncLeases(ctx, s.journal) })
	helpers.Go(func() { s.watchServerAddress(ctx) })
	for _, p := range ports {
		stop := context.AfterFunc(ctx, p.interrupt)
		defer stop()
		helpers.Go(func() { p.watch(ctx) })
		helpers.Go(func() { s.receive(ctx, p) })
		s.log.Info("serving DHCP", "address", p.bound, "interface", p.device)
	}
	s.watchRivals(ctx, &helpers, ports)
	served, told := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(told)
		s.commits.run(served)
	}()
	helpers.Wait()
	if s.prober != nil {
		s.prober.underWay.Wait()
	}
	close(served)
	<-told
	return s.Close()
}

func (s *Server) receive(ctx context.Context, p *port) {
	in := newInbox()
	for ctx.Err() == nil {
		n, err := p.socket().ReadBatch(in.messages, 0)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.log.Warn("the DHCP socket failed, reopening it", "address", p.bound, "interface", p.device, "error", err)
			if !p.reopen(ctx, s.log) {
				return
			}
			continue
		}
		s.serveBatch(p, in.messages[:n])
	}
}
