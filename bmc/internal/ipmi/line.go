package ipmi

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/bougou/go-ipmi/pkg/types"
)

// line is the socket of a session. It sorts what arrives into answers and serial output, so that
// commands and the console can share one session. The library reads the answers from it.
type line struct {
	net.Conn
	answers, serial chan []byte
	ended           chan struct{} // closed when nothing more arrives
	err             error         // why; set before ended is closed
	deadline        *time.Timer   // of Read
	handshake       handshake
}

// Dialer opens a socket, like net.Dialer.DialContext.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// backlog is how many datagrams of each kind are kept. A BMC sends the next one only after ours.
const backlog = 16

// dial opens a line, and returns when a BMC has answered on it.
func dial(ctx context.Context, cfg Config) (*line, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	open := cfg.Dial
	if open == nil {
		open = new(net.Dialer).DialContext
	}
	conn, err := open(ctx, "udp", cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNobody, err)
	}
	l := &line{
		Conn: conn, answers: make(chan []byte, backlog), serial: make(chan []byte, backlog),
		ended: make(chan struct{}), deadline: time.NewTimer(cfg.Timeout),
	}
	go l.sort()
	if err := l.greet(ctx); err != nil {
		_ = l.Close() // the first error says more
		return nil, err
	}
	return l, nil
}

// greeting is Get Channel Authentication Capabilities in the format of IPMI 1.5, with which every
// login begins (IPMI 2.0, 13.15). It needs no account.
const greeting = "\x06\x00\xff\x07" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09" + "\x20\x18\xc8\x81\x00\x38\x8e\x03\xb6"

// greet sends the greeting every second until it is answered.
func (l *line) greet(ctx context.Context) error {
	again := time.NewTicker(time.Second)
	defer again.Stop()
	for {
		if _, err := l.Write([]byte(greeting)); err != nil {
			return fmt.Errorf("%w: %w", ErrNobody, err)
		}
		select {
		case answer := <-l.answers:
			return speaksVersion2(answer)
		case <-l.ended:
			return fmt.Errorf("%w: %w", ErrNobody, l.err)
		case <-ctx.Done():
			return ErrNobody
		case <-again.C:
		}
	}
}

// isGreeting reports whether a datagram has the format and the command of the greeting.
func isGreeting(datagram []byte) bool {
	const commandAt = 19
	return len(datagram) > commandAt && datagram[formatAt] == greeting[formatAt] && datagram[commandAt] == greeting[commandAt]
}

// speaksVersion2 reads the answer to the greeting (IPMI 2.0, table 22-15).
func speaksVersion2(answer []byte) error {
	const completion, extended, versions = 20, 22, 24
	if len(answer) <= versions || answer[completion] != 0 || answer[extended]&0x80 == 0 || answer[versions]&0x02 == 0 {
		return ErrVersion
	}
	return nil
}

// sort runs until the socket is closed or fails.
func (l *line) sort() {
	defer close(l.ended)
	buffer := make([]byte, 1024)
	for greeted := false; ; {
		n, err := l.Conn.Read(buffer)
		if err != nil {
			l.err = err
			return
		}
		to := l.answers
		switch kind := payloadType(buffer[:n]); {
		case !greeted && isGreeting(buffer[:n]):
			greeted = true
		case !greeted, kind == noPayload, l.handshake.foreign(buffer[:n]): // a slow BMC answers each greeting
			continue
		case kind == types.PayloadTypeSOL:
			to = l.serial
		}
		select {
		case to <- bytes.Clone(buffer[:n]):
		default:
		}
	}
}

// Dial gives the line to the library, which takes it for a proxy.
func (l *line) Dial(_, _ string) (net.Conn, error) { return l, nil }

// SetDeadline limits the next Read, or the one that is waiting. The socket gets none, because the console shares it.
func (l *line) SetDeadline(t time.Time) error {
	l.deadline.Reset(time.Until(t))
	return nil
}

// Write sends a request.
func (l *line) Write(datagram []byte) (int, error) {
	return l.Conn.Write(l.handshake.request(datagram))
}

// duplicateWait is how long the second challenge may take on a network that duplicates datagrams.
const duplicateWait = 250 * time.Millisecond

// Read returns the next response to the last request. The library always sets a deadline first.
func (l *line) Read(into []byte) (int, error) {
	response, err := l.await(l.deadline.C)
	if payloadType(response) == types.PayloadTypeRAKPMessage2 && l.handshake.progress().doubled {
		// A BMC draws a new challenge for each copy of RAKP 1, and only the last one counts.
		end := time.After(duplicateWait)
		for {
			newer, err := l.await(end)
			if err != nil {
				break
			}
			if len(newer) > statusAt && newer[statusAt] == 0 {
				response = newer
			}
		}
	}
	return copy(into, response), err
}

func (l *line) await(limit <-chan time.Time) ([]byte, error) {
	for {
		select {
		case datagram := <-l.answers:
			if l.handshake.accepts(datagram) {
				return datagram, nil
			}
		case <-l.ended:
			return nil, l.err
		case <-limit:
			return nil, os.ErrDeadlineExceeded
		}
	}
}
