package bmc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

const serviceRoot = "/redfish/v1/" // without the slash, some BMCs answer 404 or 301

// dialTries limits how often the service root is read.
const dialTries = 5

func (c redfish) connect(ctx context.Context) error {
	if err := c.readRoot(ctx); err != nil {
		return err
	}
	c.connected.Store(true)
	c.sessions = c.root.sessions()
	if err := c.firstLogin(ctx); err != nil {
		return err
	}
	if c.basic {
		return c.probeBasic(ctx)
	}
	return nil
}

// readRoot reads the service root. It uses Basic authentication if the BMC requires it even there.
func (c *Client) readRoot(ctx context.Context) error {
	r := rootRequest(c.cfg)
	_, err := c.fetch(ctx, r, dialTries, &c.root)
	switch {
	case c.cfg.ServersOnly && errors.Is(err, ErrUnauthorized):
		return fmt.Errorf("%w: it demands a login even for %s", ErrUnidentified, serviceRoot)
	case c.cfg.ServersOnly && err == nil && c.root.Systems == "":
		return fmt.Errorf("%w: %s has no Systems", ErrUnidentified, serviceRoot)
	case errors.Is(err, ErrUnauthorized):
		r.auth = authBasic
		_, err = c.fetch(ctx, r, dialTries, &c.root)
	}
	return notRedfish(err)
}

func rootRequest(cfg Config) request {
	return request{method: http.MethodGet, path: serviceRoot, auth: authAnonymous, limit: cfg.Timeouts.Dial}
}

// notRedfish explains an error of the service root if something else than Redfish answers.
func notRedfish(err error) error {
	if bad, ok := errors.AsType[*badDocument](err); ok {
		return fmt.Errorf("%w: this does not look like a Redfish service: %w", ErrUnreachable, bad)
	}
	if ref, ok := errors.AsType[*refusal](err); ok && ref.status == http.StatusNotFound {
		return fmt.Errorf("%w: there is no Redfish service: %w", ErrUnreachable, ref)
	}
	return err
}

func (c *Client) firstLogin(ctx context.Context) error {
	for try := 1; ; try++ {
		if err := c.acquire(ctx); err != nil {
			return err
		}
		err := c.login(ctx)
		c.release()
		if errors.Is(err, errStale) && try == 1 {
			c.log.WarnContext(ctx, "the connection broke during login; reconnecting")
			continue
		}
		// Only a BMC that says that it is starting is asked again. Any other error may have counted
		// as a failed log-in.
		if r, ok := errors.AsType[*refusal](err); !ok || try >= dialTries || r.status < 500 || !r.says(notReady...) {
			return err
		}
		if err := c.pause(ctx, try); err != nil {
			return err
		}
	}
}

// Messages that mean a full session table or a wrong password. Only words can tell them apart, because
// Basic authentication after an unknown refusal could be the second try of a wrong password (I10).
var (
	sessionsFull  = []string{"RAC0218", "SessionLimitExceeded", "MaximumSessionsReached", "CreateLimitReachedForResource"}
	loginRefusals = []string{"UnauthorizedLoginAttempt", "InvalidUserNameOrPassword", "AuthenticationFailed", "AccountLocked", "NoValidSession"}
)

// login opens a session, or uses Basic authentication instead. The caller must hold the gate. If
// ctx ends after the request was sent, login waits for a moment, because a session without its
// token cannot be closed.
func (c *Client) login(ctx context.Context) error {
	if c.cfg.BasicAuth {
		c.useBasic(ctx, "it is configured")
		return nil
	}
	if c.sessions == "" {
		c.useBasic(ctx, "the service root shows no sessions")
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := c.mayTry(); err != nil {
		return err
	}
	ctx, cancel := linger(ctx, c.cfg.Timeouts.Logout)
	defer cancel()
	r := request{
		method: http.MethodPost, path: c.sessions, auth: authAnonymous,
		payload: map[string]string{"UserName": c.cfg.Username, "Password": c.cfg.Password},
	}
	a, err := c.once(ctx, r)
	if err != nil {
		return err
	}
	refused := c.refuse(r, a)
	if a.ok() && !refused.wrong {
		err := c.adopt(ctx, a)
		if refused.says(passwordChange...) { // this session cannot be used for anything else
			c.denied = refused
			return refused
		}
		return err
	}
	return c.reactToRefusedLogin(ctx, refused)
}

// reactToRefusedLogin changes to Basic authentication if the refusal was not about the account.
func (c *Client) reactToRefusedLogin(ctx context.Context, refused *refusal) error {
	refused.login = true
	switch {
	case refused.says(sessionsFull...) || refused.mentions("maximum number of user sessions"):
		c.useBasic(ctx, "the BMC has no free session")
		c.full = true
		return nil
	case refused.status == http.StatusNotFound || refused.status == http.StatusMethodNotAllowed || refused.status == http.StatusNotImplemented:
		c.useBasic(ctx, "the BMC has no session service")
		return nil
	case errors.Is(refused, ErrLicence):
	case errors.Is(refused, ErrPasswordChange):
		c.deny(refused) // the BMC may count it as a failed login
	case refused.says("InsufficientPrivilege"):
		c.denied = refused
	case refused.status == http.StatusUnauthorized, refused.status == http.StatusForbidden, refused.says(loginRefusals...):
		c.deny(fmt.Errorf("%w: %w", ErrUnauthorized, refused))
		return c.denied
	}
	return refused
}

// adopt stores the session of a successful log-in.
func (c *Client) adopt(ctx context.Context, a answer) error {
	var body struct {
		ID link `json:"@odata.id"`
	}
	token, session := a.header.Get("X-Auth-Token"), localPath(a.header.Get("Location"))
	if session == "" && decode(a.body, &body) == nil {
		session = string(body.ID)
	}
	c.session, c.proven, c.basic = session, false, false
	c.token = token
	c.secrets.learn(token)
	if token == "" {
		// A session without its token cannot be used, but it is still open.
		c.useBasic(ctx, "the BMC returned no session token")
		return nil
	}
	if session == "" {
		c.log.WarnContext(ctx, "the BMC returned no session location; the session stays open until it times out")
	}
	return nil
}

func (c *Client) useBasic(ctx context.Context, why string) {
	c.basic = true
	c.token = ""
	c.log.DebugContext(ctx, "using Basic authentication", "reason", why)
}

// probeBasic checks whether the BMC accepts the account, because Basic authentication has no
// log-in.
func (c *Client) probeBasic(ctx context.Context) error {
	path := string(c.root.Systems)
	if path == "" {
		path = defaultSystems
	}
	r := request{method: http.MethodGet, path: path}
	a, err := c.exchange(ctx, r)
	if err != nil {
		return err
	}
	refused := c.refuse(r, a)
	switch {
	case c.full && (a.status == http.StatusUnauthorized || refused.says(sessionsFull...)):
		c.denied = fmt.Errorf("%w, and does not accept Basic authentication either: %s", ErrSessionLimit, refused.Error())
		return c.denied
	case a.status == http.StatusUnauthorized, refused.says(passwordChange...):
		return refused
	}
	return nil
}

// relogin replaces a session that the BMC has dropped. The caller must hold the gate.
func (c *Client) relogin(ctx context.Context) error {
	old := c.session
	c.session = ""
	c.log.InfoContext(ctx, "the BMC dropped the session; logging in again")
	if err := c.login(ctx); err != nil {
		c.session = old // Close tries to delete it
		return fmt.Errorf("log in again after the session was dropped: %w", err)
	}
	if old != "" && old != c.session {
		// Usually it has gone already. If the 401 had another reason, it would stay open.
		ctx, cancel := linger(ctx, c.cfg.Timeouts.Logout)
		defer cancel()
		_, _ = c.once(ctx, request{method: http.MethodDelete, path: old})
	}
	return nil
}

// logout deletes the session. The caller must hold the gate.
func (c redfish) logout(ctx context.Context) error {
	if c.session == "" {
		return nil
	}
	var last error
	for range 2 { // iLOs reset idle connections, and a second DELETE does no harm
		a, err := c.once(ctx, request{method: http.MethodDelete, path: c.session})
		switch {
		case err != nil:
			last = err
		case a.ok(), a.status == http.StatusNotFound, a.status == http.StatusUnauthorized, a.status == http.StatusGone:
			c.session = ""
			c.token = ""
			return nil
		default:
			last = fmt.Errorf("deleting the session returned HTTP %d", a.status)
		}
	}
	return fmt.Errorf("the session stays open until it times out: %w", last)
}
