package bmc

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
)

// Pool shares the scarce resources of a BMC between all clients in a process, however many machines
// are behind the BMC. An address gets one request at a time, one session for each account, and one
// attempt with a password (I10). The zero Pool is ready to use. A nil Pool shares nothing.
type Pool struct {
	// DialContext opens the connections, as in http.Transport. nil means TCP, and UDP for IPMI.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error)
	// Rejections gets the result of each Dial.
	Rejections Rejections

	mu        sync.Mutex
	endpoints map[string]*endpoint // by host and port
}

// endpoint is the address of one BMC.
type endpoint struct {
	gate chan struct{} // contains one token while a request is running

	mu       sync.Mutex
	accounts map[accountKey]*account // the accounts in use
	refused  map[credentials]refused

	// These are protected by the gate.
	hung   time.Time // when the BMC last did not answer in time
	hangUp error     // the error of that request
}

// credentials identify a user name and a password without storing them (I9).
type credentials [sha256.Size]byte

func newCredentials(cfg Config) credentials {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", cfg.Username, cfg.Password))
}

// refusalHeld is how long a refused password is not tried again. BMCs count failures over some
// minutes, and a person who has corrected the account does not want to wait for long.
const refusalHeld = 10 * time.Minute

// refused is the refusal of a user name and password.
type refused struct {
	at  time.Time
	err error
}

// accountKey is what clients must have in common to share a session.
type accountKey struct {
	scheme              string
	credentials         credentials
	privilege           string
	caFile, fingerprint string
	insecure, legacyTLS bool
	basicAuth           bool
	timeouts            Timeouts
}

// account is an account on a BMC, with the session that its clients share.
type account struct {
	key       accountKey
	at        *endpoint
	gate      chan struct{} // the gate of the endpoint
	transport *http.Transport
	secrets   *secrets
	// connected is true after the first answer. Before it, a refused connection means a wrong
	// address. After it, the BMC is restarting.
	connected atomic.Bool
	warned    sync.Map             // the paths for which an odd answer was logged
	root      rootDocument         // not written after the log-in
	tape      atomic.Pointer[tape] // the latest recording of the console

	// These are protected by endpoint.mu.
	users int
	login *login // nil before the first log-in

	// These are protected by the gate.
	token    string // of the session
	sessions string // the collection for log-ins
	session  string // our session, which the last Close deletes
	basic    bool   // Basic authentication is used instead of a session
	full     bool   // because others use all sessions
	proven   bool   // the session has worked, so a 401 means that it has ended
	denied   error  // the account was refused, and nothing more may be sent

	lanSession *ipmi.Session // the session of IPMI; protected by the gate
}

// login is a log-in that one client makes for all.
type login struct {
	ended chan struct{}
	err   error // set when the log-in has ended
	left  bool  // the client that made it has gone in the meantime
}

// Dial connects to a BMC. It logs in, unless another client of the Pool has a session with this
// account. The caller must Close the client. The last one logs out.
//
// A wrong password is tried once, and the error is ErrUnauthorized. For some minutes, it is not
// tried again at this address, and the error is also ErrNotTried. If the BMC has no free session,
// Basic authentication is used.
func (p *Pool) Dial(ctx context.Context, cfg Config) (*Client, error) {
	c, err := p.client(ctx, cfg)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.operation(ctx)
	defer cancel()
	if err = ErrNoAccount; cfg.Username != "" && cfg.Password != "" {
		err = c.join(ctx)
	}
	if p != nil {
		p.Rejections.Note(cfg, err)
	}
	if err == nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		return c, nil
	}
	err = c.explain("log in", err)
	if left := c.Close(ctx); left != nil {
		err = fmt.Errorf("%w; and %w", err, left)
	}
	return nil, err
}

// Reach reads the service root of a BMC, which needs no account (DSP0266), over the same kind of
// connection as Dial. It returns the BMC's clock, or zero if the BMC does not report it. With
// IPMI, it sends the first command of a login, which names no account.
func (p *Pool) Reach(ctx context.Context, cfg Config) (clock time.Time, err error) {
	cfg.Username, cfg.Password = "", ""
	c, err := p.client(ctx, cfg)
	if err != nil {
		return time.Time{}, err
	}
	defer func() { _ = c.Close(ctx) }() // there is no session
	ctx, cancel := c.operation(ctx)
	defer cancel()
	clock, err = c.driver.greet(ctx)
	return clock, c.explain("reach", err)
}

func (c redfish) greet(ctx context.Context) (clock time.Time, err error) {
	a, err := c.exchange(ctx, rootRequest(c.cfg))
	switch {
	case err != nil:
	case a.status == http.StatusUnauthorized: // some BMCs need a password even for the root
	case !a.ok():
		err = notRedfish(c.refuse(rootRequest(c.cfg), a))
	default:
		if wrong := decode(a.body, new(rootDocument)); wrong != nil {
			err = notRedfish(&badDocument{path: serviceRoot, err: wrong})
		}
	}
	clock, _ = http.ParseTime(a.header.Get("Date"))
	return clock, err
}

// account returns the account for a client, and counts the client as one of its users.
func (p *Pool) account(address *url.URL, cfg Config) (*account, error) {
	if p == nil {
		p = new(Pool)
	}
	p.mu.Lock()
	at := p.endpoints[hostPort(address)]
	if at == nil {
		if p.endpoints == nil {
			p.endpoints = map[string]*endpoint{}
		}
		at = &endpoint{gate: make(chan struct{}, 1), accounts: map[accountKey]*account{}, refused: map[credentials]refused{}}
		p.endpoints[hostPort(address)] = at
	}
	p.mu.Unlock()

	key := accountKey{
		scheme: address.Scheme, credentials: newCredentials(cfg), caFile: cfg.CAFile, fingerprint: cfg.Fingerprint,
		insecure: cfg.Insecure, legacyTLS: cfg.LegacyTLS, timeouts: cfg.Timeouts, privilege: cfg.IPMIPrivilege, basicAuth: cfg.BasicAuth,
	}
	at.mu.Lock()
	defer at.mu.Unlock()
	a := at.accounts[key]
	if a == nil {
		transport, err := newTransport(cfg)
		if err != nil {
			return nil, err
		}
		if p.DialContext != nil {
			transport.DialContext = p.DialContext
		}
		a = &account{key: key, at: at, gate: at.gate, transport: transport, secrets: newSecrets(cfg.Username, cfg.Password)}
		at.accounts[key] = a
	}
	a.users++
	return a, nil
}

// leave removes a client, unless it is the last one. Then it returns true.
func (a *account) leave() (last bool) {
	a.at.mu.Lock()
	defer a.at.mu.Unlock()
	if a.users == 1 {
		return true
	}
	a.users--
	return false
}

// end removes a client, and also the account if it was the last one.
func (a *account) end() (last bool) {
	a.at.mu.Lock()
	defer a.at.mu.Unlock()
	a.users--
	if a.users == 0 {
		delete(a.at.accounts, a.key)
	}
	return a.users == 0
}

// join waits until the account is logged in. If nobody is doing that, it logs in itself.
func (c *Client) join(ctx context.Context) error {
	for {
		l, mine := c.begin()
		if mine {
			l.err = c.driver.connect(ctx)
			l.left = ctx.Err() != nil && !errors.Is(context.Cause(ctx), errGaveUp)
			close(l.ended)
			return l.err
		}
		select {
		case <-l.ended:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		switch {
		case l.err == nil:
			return nil
		case l.left:
		case errors.Is(l.err, ErrUnauthorized):
			return notTried{l.err}
		default:
			return l.err
		}
	}
}

// begin returns the current log-in. mine means that the caller has to make it.
func (a *account) begin() (l *login, mine bool) {
	a.at.mu.Lock()
	defer a.at.mu.Unlock()
	if a.login != nil {
		select {
		case <-a.login.ended:
			if a.login.err == nil {
				return a.login, false
			}
		default:
			return a.login, false
		}
	}
	a.login = &login{ended: make(chan struct{})}
	return a.login, true
}

// notTried is a refusal that another client has received. It is also ErrNotTried, but has the same
// text. So the errors of many machines can be combined, and a repeated plan is the same plan.
type notTried struct{ error }

func (notTried) Is(target error) bool { return target == ErrNotTried }

func (n notTried) Unwrap() error { return n.error }

// mayTry returns an error if the password must not be sent, because it was refused for a machine
// behind this BMC. The caller must hold the gate.
func (a *account) mayTry() error {
	a.at.mu.Lock()
	defer a.at.mu.Unlock()
	before, known := a.at.refused[a.key.credentials]
	if !known {
		return nil
	}
	if time.Since(before.at) >= refusalHeld {
		delete(a.at.refused, a.key.credentials)
		return nil
	}
	return notTried{before.err}
}

// deny stores that the BMC refused the password. The caller must hold the gate.
func (a *account) deny(err error) {
	a.denied = err
	a.at.mu.Lock()
	defer a.at.mu.Unlock()
	a.at.refused[a.key.credentials] = refused{at: time.Now(), err: err}
}
