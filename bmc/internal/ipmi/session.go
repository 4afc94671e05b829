// Package ipmi speaks IPMI 2.0 over LAN. It leaves packets and encryption to go-ipmi, but not the
// decisions: that library repeats every command after a second of silence, and tries a wrong password
// with every cipher suite. Nothing is sent twice here, except the greeting.
package ipmi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/app"
	"github.com/bougou/go-ipmi/pkg/types"
)

// Kinds of errors, for errors.Is.
var (
	ErrNobody    = errors.New("no IPMI service responds")
	ErrNoAnswer  = errors.New("no response")
	ErrVersion   = errors.New("the BMC does not support IPMI 2.0")
	ErrSuite     = errors.New("the BMC accepts neither cipher suite 17 nor 3")
	ErrPassword  = errors.New("the login failed")
	ErrPrivilege = errors.New("the BMC refused the IPMI privilege level")
	ErrFull      = errors.New("all IPMI sessions are in use")
	ErrGarbled   = errors.New("a datagram of the login was duplicated or damaged")
	ErrTooLong   = errors.New("IPMI allows 16 bytes for a username and 20 for a password")
)

// Config describes a BMC and an account.
type Config struct {
	Address            string // host:port
	Username, Password string
	Level              Level         // zero means Operator, which suffices for power and boot
	Timeout            time.Duration // for each answer
	Dial               Dialer        // nil means UDP
}

// Session is a login.
type Session struct {
	line    *line
	timeout time.Duration
	id      uint32

	mu       sync.Mutex // the library numbers its packets without a lock
	client   *client.Client
	answered time.Time
}

// Ping returns an error unless a BMC answers. It sends no account.
func Ping(ctx context.Context, cfg Config) error {
	l, err := dial(ctx, cfg)
	if err != nil {
		return err
	}
	return l.Close()
}

// Open logs in. It uses only the suites that sign and encrypt. The second is tried only if the BMC
// has refused the first before it saw the account.
func Open(ctx context.Context, cfg Config) (*Session, error) {
	if len(cfg.Username) > 16 || len(cfg.Password) > 20 {
		return nil, ErrTooLong
	}
	cfg.Level = cmp.Or(cfg.Level, Operator)
	var refusal error
	for _, suite := range []types.CipherSuiteID{types.CipherSuiteID17, types.CipherSuiteID3} {
		s, err := open(ctx, cfg, suite)
		if !errors.Is(err, ErrSuite) {
			return s, err
		}
		if !errors.Is(refusal, ErrNoAnswer) { // silence may be a lost datagram, which is worth a retry
			refusal = err
		}
	}
	return nil, refusal
}

func open(ctx context.Context, cfg Config, suite types.CipherSuiteID) (*Session, error) {
	c, err := client.NewClient("", 0, cfg.Username, cfg.Password)
	if err != nil {
		return nil, err
	}
	l, err := dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	c.WithUDPProxy(l).WithRetry(0).WithTimeout(cfg.Timeout).WithCipherSuiteID(suite).WithMaxPrivilegeLevel(types.PrivilegeLevel(cfg.Level))
	s := &Session{line: l, timeout: cfg.Timeout, client: c}
	l.handshake.level, l.handshake.tag = cfg.Level, byte(suite)
	if err := s.login(ctx); err != nil {
		_ = l.Close() // the BMC forgets half a login by itself
		return nil, err
	}
	if _, err := s.Send(ctx, Command{Name: "Set Session Privilege Level", Function: fnApp, Code: 0x3b, Data: []byte{byte(cfg.Level)}}); err != nil {
		s.Close(ctx)
		if r, refused := errors.AsType[*Refusal](err); refused && !r.Busy() {
			err = fmt.Errorf("%w: %w", ErrPrivilege, err)
		}
		return nil, err
	}
	return s, nil
}

// login makes the steps of the library's Connect, which hides the kinds of their errors.
func (s *Session) login(ctx context.Context) error {
	opened, err := s.client.OpenSession(ctx)
	if err != nil {
		if err = s.loginError(err); errors.Is(err, ErrFull) {
			return err
		}
		// BMCs refuse a suite with all kinds of statuses, or by silence (ipmitool#363).
		if errors.Is(err, ErrNoAnswer) {
			return fmt.Errorf("%w: %w", ErrSuite, err)
		}
		return ErrSuite
	}
	s.id = opened.ManagedSystemSessionID
	if _, err := s.client.RAKPMessage1(ctx); err != nil {
		return s.loginError(err)
	}
	if _, err := s.client.RAKPMessage3(ctx); err != nil {
		return s.loginError(err)
	}
	return nil
}

// loginError gives an error of a login its kind. An unknown refusal counts as a wrong password,
// because it is then not tried again.
func (s *Session) loginError(err error) error {
	status, refused := errors.AsType[*types.RmcpStatusError](err)
	switch seen := s.line.handshake.progress(); {
	case !seen.responded:
		return fmt.Errorf("%w to the login", ErrNoAnswer)
	case seen.superseded: // RAKP 2 has proven the password, so a retry is safe
		return ErrGarbled
	case errors.Is(err, client.ErrRAKPAuthentication):
		return fmt.Errorf("%w: wrong password", ErrPassword)
	case !refused:
		return ErrGarbled
	}
	kind, known := map[types.RmcpStatusCode]error{
		types.RmcpStatusCodeNoResToCreateSess: ErrFull, types.RmcpStatusCodeNoResToCreateSessAtRole: ErrFull,
		types.RmcpStatusCodeInvalidRole: ErrPrivilege, types.RmcpStatusCodeUnauthorizedRoleOfPriLevel: ErrPrivilege,
	}[status.StatusCode()]
	if !known {
		kind = ErrPassword
	}
	return fmt.Errorf("%w: %w", kind, status)
}

// Send sends a command once. The error is a *Refusal or ErrNoAnswer. After ErrNoAnswer, the command
// may have been carried out, and the session must be closed.
func (s *Session) Send(ctx context.Context, c Command) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer, err := s.client.RawCommand(ctx, types.NetFn(c.Function), c.Code, c.Data, c.Name)
	refusal, refused := types.IsResponseError(err)
	if err != nil && !refused {
		return nil, fmt.Errorf("%w to %s", ErrNoAnswer, c.Name)
	}
	s.answered = time.Now()
	if refused {
		return nil, &Refusal{Command: c.Name, Code: byte(refusal.CompletionCode())}
	}
	return answer.Response, nil
}

// KeepAlive is how often a session must be used. A BMC ends it after 60 s without a command, and
// ipmi_sim after 30 s.
const KeepAlive = 10 * time.Second

// Stale reports whether the BMC may have ended the session. It would then ignore commands in silence.
func (s *Session) Stale() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.answered) > 2*KeepAlive
}

// Close logs out, which also frees the console. It waits only briefly, because a BMC ends an idle
// session by itself.
func (s *Session) Close(ctx context.Context) {
	defer func() { _ = s.line.Close() }() // a socket without a connection has nothing to lose
	if s.post(ctx, &app.CloseSessionRequest{SessionID: s.id}) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.timeout, time.Second))
	defer cancel()
	select {
	case <-s.line.answers:
	case <-s.line.ended:
	case <-ctx.Done():
	}
}

// post sends a packet without waiting for an answer.
func (s *Session) post(ctx context.Context, request types.Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	packet, err := s.client.BuildRmcpRequest(ctx, request)
	if err != nil {
		return err
	}
	_, err = s.line.Write(packet.Pack())
	return err
}
