package bmc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc/internal/ipmi"
	"github.com/talos-provision/provision/inventory/bmcaddr"
)

// schemeIPMI begins the address of a BMC that is asked by IPMI. Nothing falls back to it, because its
// login gives a hash of the password to anybody who knows a user name (CVE-2013-4786).
const schemeIPMI = bmcaddr.IPMI

// errNoRedfish is the error of everything that only Redfish can do.
var errNoRedfish = errors.New("IPMI supports neither virtual media nor HTTP boot")

// lan is the driver for addresses with ipmi://, which speaks IPMI 2.0 over LAN.
type lan struct {
	*Client
	to ipmi.Config
}

// parsePrivilege returns zero if no level is set.
func parsePrivilege(name string) (ipmi.Level, error) {
	for _, level := range []ipmi.Level{0, ipmi.Operator, ipmi.Administrator} {
		if name == level.String() {
			return level, nil
		}
	}
	return 0, fmt.Errorf("unknown privilege level %q; set bmc.ipmiPrivilege to %s or %s", name, ipmi.Operator, ipmi.Administrator)
}

func newLAN(c *Client, address string, level ipmi.Level, p *Pool) lan {
	t := c.cfg.Timeouts
	// A lost datagram shows only by silence, so the long limit of a request would be paid for each.
	to := ipmi.Config{Address: address, Username: c.cfg.Username, Password: c.cfg.Password, Level: level, Timeout: min(t.Dial, t.Request)}
	if p != nil {
		to.Dial = p.DialContext
	}
	return lan{Client: c, to: to}
}

func (c lan) greet(ctx context.Context) (time.Time, error) {
	return time.Time{}, c.observed(ctx, OperationService, "Get Channel Authentication Capabilities", func() error { return ipmi.Ping(ctx, c.to) })
}

func (c lan) connect(ctx context.Context) error {
	return c.persist(ctx, func() error { return c.inSession(ctx, func(*ipmi.Session) error { return nil }) })
}

func (c lan) logout(ctx context.Context) error {
	if c.lanSession != nil {
		c.lanSession.Close(ctx)
		c.lanSession = nil
	}
	return nil
}

// bmc returns the commands. All but the power orders are repeated after silence, and while the BMC is busy.
func (c lan) bmc() ipmi.BMC {
	return func(ctx context.Context, command ipmi.Command) (data []byte, err error) {
		once := func() error {
			return c.inSession(ctx, func(s *ipmi.Session) error {
				data, err = c.command(ctx, s, command)
				return err
			})
		}
		if command.Effect == ipmi.Switches {
			err = once()
		} else {
			err = c.persist(ctx, once)
		}
		return data, err
	}
}

// silentTries limits how often a BMC is asked that does not answer.
const silentTries = 3

// persist repeats what may succeed later. An address that has never answered is not asked again.
func (c lan) persist(ctx context.Context, do func() error) error {
	for try := 1; ; try++ {
		err := do()
		tries := 0
		switch r, refused := errors.AsType[*ipmi.Refusal](err); {
		case refused && r.Busy(), errors.Is(err, ipmi.ErrFull):
			tries = readTries
		case errors.Is(err, ipmi.ErrNoAnswer), errors.Is(err, ipmi.ErrGarbled), errors.Is(err, ipmi.ErrNobody) && c.connected.Load():
			tries = silentTries
		}
		if try >= tries || ctx.Err() != nil {
			return err
		}
		if wait := c.pause(ctx, try); wait != nil {
			return fmt.Errorf("%w (last: %w)", wait, err)
		}
	}
}

// inSession calls do while nothing else is sent to this BMC (I10). It logs in first if the BMC may have
// ended the session. This is not left to an error, because a BMC ignores an order in an ended session.
func (c lan) inSession(ctx context.Context, do func(*ipmi.Session) error) error {
	since := time.Now()
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	login := c.lanSession == nil || c.lanSession.Stale()
	if err := errors.Join(context.Cause(ctx), c.maySend(since, login)); err != nil {
		return err
	}
	if login {
		err := c.reopen(ctx, c.to)
		if errors.Is(err, ErrUnauthorized) {
			c.deny(err)
		}
		if err != nil {
			return &notSent{err}
		}
		c.connected.Store(true)
	}
	return do(c.lanSession)
}

// reopen replaces the session. The caller must hold the gate.
func (c lan) reopen(ctx context.Context, to ipmi.Config) error {
	_ = c.logout(ctx) // it cannot fail
	return c.observed(ctx, OperationSession, "log in", func() (err error) {
		c.lanSession, err = ipmi.Open(ctx, to)
		return err
	})
}

// notSent is the error of a login that a command needed.
type notSent struct{ error }

func (n *notSent) Unwrap() error { return n.error }

// command sends one command once. The caller must hold the gate. If ctx ends, a write continues for a
// moment to learn its result.
func (c lan) command(ctx context.Context, s *ipmi.Session, command ipmi.Command) (data []byte, err error) {
	if command.Effect != ipmi.Reads {
		if c.cfg.Permit != nil {
			if err := c.cfg.Permit(); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrNotPermitted, err)
			}
		}
		var cancel context.CancelFunc
		ctx, cancel = linger(ctx, c.cfg.Timeouts.Logout)
		defer cancel()
	}
	operation := map[ipmi.Effect]Operation{ipmi.Reads: OperationSystem, ipmi.SetsBoot: OperationBoot, ipmi.Switches: OperationPower}[command.Effect]
	start := time.Now()
	err = c.observed(ctx, operation, command.Name, func() error {
		data, err = s.Send(ctx, command)
		return err
	})
	(&tracer{out: c.cfg.Trace, secrets: c.secrets}).writeCommand(c.endpoint, command, start, data, err)
	if errors.Is(err, ipmi.ErrNoAnswer) {
		_ = c.logout(ctx) // the BMC may have restarted; it cannot fail
	}
	return data, err
}

// observed makes one exchange, counts and logs it, and gives its error the kind of this package.
func (c lan) observed(ctx context.Context, operation Operation, name string, exchange func() error) error {
	start := time.Now()
	err := exchange()
	outcome, kind := outcomeOfIPMI(ctx, err)
	if c.cfg.OnRequest != nil {
		c.cfg.OnRequest(Exchange{Operation: operation, Outcome: outcome, Duration: time.Since(start)})
	}
	c.log.DebugContext(ctx, "ipmi", "command", name, "took", time.Since(start), "outcome", outcome)
	switch {
	case kind == nil:
		return err
	case errors.Is(kind, ErrUnreachable):
		return unreachable(ctx, err)
	}
	return fmt.Errorf("%w: %w", kind, err)
}

func outcomeOfIPMI(ctx context.Context, err error) (Outcome, error) {
	r, refused := errors.AsType[*ipmi.Refusal](err)
	switch {
	case err == nil:
		return OutcomeOK, nil
	case errors.Is(err, ipmi.ErrPassword):
		return OutcomeUnauthorized, ErrUnauthorized
	case errors.Is(err, ipmi.ErrPrivilege), ipmi.Forbidden(err):
		return OutcomeForbidden, ErrForbidden
	case errors.Is(err, ipmi.ErrFull):
		return OutcomeRefused, ErrSessionLimit
	case refused && r.Busy():
		return OutcomeServerError, nil
	case errors.Is(err, ipmi.ErrNoAnswer) && ctx.Err() == nil:
		return OutcomeTimeout, ErrUnreachable
	case errors.Is(err, ipmi.ErrNoAnswer), errors.Is(err, ipmi.ErrNobody), errors.Is(err, ipmi.ErrGarbled):
		return failureOf(ctx, err), ErrUnreachable
	}
	return OutcomeRefused, nil
}
