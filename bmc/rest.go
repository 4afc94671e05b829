package bmc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/stmcginnis/gofish/schemas"
)

type request struct {
	method  string
	path    string
	payload any               // sent as JSON; nil means no body
	headers map[string]string // in addition to authentication
	auth    authentication
	limit   time.Duration // of the request; 0 means Timeouts.Request
}

type authentication int

const (
	authCurrent   authentication = iota // the session's token, or Basic instead
	authAnonymous                       // for the service root and the log-in
	authBasic
)

type answer struct {
	status int
	header http.Header
	body   []byte
}

func (a answer) ok() bool { return a.status >= 200 && a.status < 300 }

// readTries limits how often a read is sent. It is based on OpenStack's sushy, which tries 10 times
// with pauses of 3 s. This covers the minute that an iDRAC or iLO needs to start.
const readTries = 10

// get reads a resource into a lenient document, and returns the ETag of the header.
func (c *Client) get(ctx context.Context, path string, into any) (string, error) {
	return c.fetch(ctx, request{method: http.MethodGet, path: path}, readTries, into)
}

// fetch is get with its own authentication and number of tries.
func (c *Client) fetch(ctx context.Context, r request, tries int, into any) (string, error) {
	for try := 1; ; try++ {
		a, err := c.exchange(ctx, r)
		switch {
		case err != nil:
		case !c.usable(ctx, r, a):
			err = c.refuse(r, a)
		default:
			if err = decode(a.body, into); err == nil {
				return a.header.Get("ETag"), nil
			}
			err = &badDocument{path: r.path, err: err}
		}
		if try >= tries || !transient(err) || neverConnected(err) && !c.connected.Load() {
			return "", err
		}
		c.log.DebugContext(ctx, "retrying the read", "path", r.path, "try", try, "reason", c.secrets.scrub(err.Error()))
		if wait := c.pauseFor(ctx, try, err); wait != nil {
			return "", fmt.Errorf("%w (last: %w)", wait, err)
		}
	}
}

// usable reports whether an answer contains the requested document. The status is not enough:
// bmcweb sends a complete document with 500 if one of its sources fails (openbmc/bmcweb#77), and
// other BMCs send an error with 200.
func (c *Client) usable(ctx context.Context, r request, a answer) bool {
	if a.ok() {
		return !bytes.Contains(a.body, []byte(`"error"`)) || isDocument(a.body) || !c.refuse(r, a).wrong
	}
	if a.status < http.StatusInternalServerError || !complete(r.path, a.body) {
		return false
	}
	if _, told := c.warned.LoadOrStore(r.path, true); !told {
		c.log.WarnContext(ctx, "the BMC returned an error with a complete document; using the document", "reason", c.refuse(r, a).Error(), "path", r.path)
	}
	return true
}

// pauseFor is pause, or longer if the BMC sent Retry-After.
func (c *Client) pauseFor(ctx context.Context, try int, err error) error {
	if r, ok := errors.AsType[*refusal](err); ok && r.after > 0 {
		return sleep(ctx, r.after)
	}
	return c.pause(ctx, try)
}

// badDocument is a successful answer without a usable body. Some BMCs send an empty 200 while they
// start.
type badDocument struct {
	path string
	err  error
}

func (b *badDocument) Error() string {
	return fmt.Sprintf("GET %s returned no usable document: %v", b.path, b.err)
}
func (b *badDocument) Unwrap() error { return b.err }

// notReady are messages of a BMC that will answer later (sushy, check_redfish#170).
var notReady = []string{"ResourceNotReadyRetry", "SYS518", "ServiceTemporarilyUnavailable", "ResourceInStandby", "ServiceInUnknownState"}

// transient reports whether a read may be repeated.
func transient(err error) bool {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status >= 500 && r.status != http.StatusNotImplemented ||
			r.status == http.StatusTooManyRequests || r.says(notReady...)
	}
	if _, ok := errors.AsType[*badDocument](err); ok {
		return true
	}
	return errors.Is(err, ErrUnreachable) && !untrustworthy(err) && !errors.Is(err, errBodyTooLarge) && !silent(err)
}

// silent reports whether a request has used up its time without an answer. Another try would take
// as long.
func silent(err error) bool {
	network, ok := errors.AsType[net.Error](err)
	return ok && network.Timeout() && !neverConnected(err)
}

// neverConnected reports whether there was not even a TCP connection.
func neverConnected(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// pause waits before the next try. The pauses grow from an eighth of Poll to Poll. They vary, so
// that a thousand BMCs do not answer at the same moment.
func (c *Client) pause(ctx context.Context, try int) error {
	longest := c.cfg.Timeouts.Poll
	d := min(longest>>3<<min(try-1, 10), longest)
	return sleep(ctx, d/2+rand.N(d/2+1))
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
		return nil
	}
}

// write sends one PATCH or POST once. If ctx ends, it continues for a moment to learn the result.
// The caller decides whether to send it again, after reading the value back.
func (c *Client) write(ctx context.Context, r request) (answer, error) {
	if err := ctx.Err(); err != nil {
		return answer{}, context.Cause(ctx)
	}
	ctx, cancel := linger(ctx, c.cfg.Timeouts.Logout)
	defer cancel()
	if c.cfg.Permit != nil {
		ctx = context.WithValue(ctx, permitKey{}, c.cfg.Permit)
	}
	a, err := c.exchange(ctx, r)
	if err == nil {
		if refused := c.refuse(r, a); !a.ok() || refused.wrong {
			return a, refused
		}
	}
	return a, err
}

// exchange sends one request while no other one is running on this BMC (I10). If the session has
// ended (401), it logs in again and repeats the request, which was not executed.
func (c *Client) exchange(ctx context.Context, r request) (answer, error) {
	if c.api == nil {
		return answer{}, errNoRedfish
	}
	since := time.Now()
	if err := c.acquire(ctx); err != nil {
		return answer{}, err
	}
	defer c.release()
	withPassword := r.auth == authBasic || r.auth == authCurrent && c.basic
	if err := c.maySend(since, withPassword); err != nil {
		return answer{}, err
	}
	a, err := c.once(ctx, r)
	if err != nil || a.status != http.StatusUnauthorized {
		c.proven = c.proven || err == nil && a.ok() && r.auth == authCurrent
		return a, err
	}
	if withPassword { // each further request would be another failed log-in
		if c.denied = c.refuse(r, a); !c.full {
			c.deny(c.denied)
		}
	}
	if withPassword || r.auth != authCurrent || !c.proven { // the session has never worked, and another one would not either
		return a, nil
	}
	if err := c.relogin(ctx); err != nil {
		return answer{}, err
	}
	a, err = c.once(ctx, r)
	c.proven = err == nil && a.ok()
	return a, err
}

// maySend returns an error if a request must not be sent any more, after it has waited since then.
// The caller must hold the gate.
func (c *Client) maySend(since time.Time, withPassword bool) error {
	switch {
	case c.at.hung.After(since): // another request has just found out that the BMC hangs
		return c.at.hangUp
	case c.closed.Load():
		return ErrClosed
	case c.denied != nil:
		return c.denied
	case withPassword:
		return c.mayTry()
	}
	return nil
}

// once sends one request and returns its answer. The caller must hold the gate. If a write is
// redirected to the same path with or without a slash at the end, it is sent there. Nothing was
// done before the redirect (bb-Ricardo/check_redfish#187).
func (c *Client) once(ctx context.Context, r request) (answer, error) {
	a, err := c.send(ctx, r)
	if err != nil || r.method == http.MethodGet {
		return a, err // net/http follows the redirects of reads
	}
	if path := c.slashed(r.path, a); path != "" {
		r.path = path
		return c.send(ctx, r)
	}
	return a, err
}

// send is once without redirects.
func (c *Client) send(ctx context.Context, r request) (answer, error) {
	outer := ctx
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.limit, c.cfg.Timeouts.Request))
	defer cancel()
	var rec recording
	ctx = context.WithValue(ctx, recordingKey{}, &rec)

	var body io.ReadSeeker
	if r.payload != nil {
		b, err := marshal(r.payload)
		if err != nil {
			return answer{}, fmt.Errorf("marshal the body of %s %s: %w", r.method, r.path, err)
		}
		body = bytes.NewReader(b)
	}
	start := time.Now()
	//nolint:bodyclose // closed by the function of gofish in the next line
	resp, err := c.api.WithContext(ctx).RunRawRequestWithHeaders(r.method, r.path, body, "application/json", c.headers(r))
	schemas.DeferredCleanupHTTPResponse(resp)
	c.record(outer, r, rec, time.Since(start), err)
	if rec.done {
		return rec.answer, nil
	}
	if err == nil {
		err = errors.New("no response")
	}
	if rec.reused && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", errStale, err)
	}
	if context.Cause(outer) != nil || !silent(err) {
		return answer{}, unreachable(outer, err)
	}

	kind := errNoResponse
	if rec.accepted {
		kind = errSilent
	}

	err = fmt.Errorf("%w: %w: %w", ErrUnreachable, kind, err)
	c.at.hung, c.at.hangUp = time.Now(), err

	return answer{}, err
}

// marshal does not escape characters such as "&" in a URI, because not every BMC understands these
// escapes.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return bytes.TrimSpace(b.Bytes()), err
}

// errStale means that a reused connection broke before an answer arrived. iLOs reset reused
// connections (NVIDIA libredfish).
var errStale = errors.New("the BMC closed the connection")

func (c *Client) headers(r request) map[string]string {
	h := map[string]string{"OData-Version": "4.0"}
	for k, v := range r.headers {
		h[k] = v
	}
	switch {
	case r.auth == authBasic || r.auth == authCurrent && c.basic:
		h["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(c.cfg.Username+":"+c.cfg.Password))
	case r.auth == authCurrent:
		if c.token != "" {
			h["X-Auth-Token"] = c.token
		}
	}
	return h
}

// record logs one exchange without headers and bodies (I9). Of a session's address it only logs the
// collection, because some BMCs make the token a part of it.
func (c *Client) record(ctx context.Context, r request, rec recording, took time.Duration, err error) {
	attrs := []slog.Attr{slog.String("method", r.method), slog.String("path", safePath(r.path)), slog.Duration("took", took)}
	if rec.done {
		attrs = append(attrs, slog.Int("status", rec.answer.status))
	} else if err != nil {
		attrs = append(attrs, slog.String("error", safePath(c.secrets.scrub(err.Error()))))
	}
	c.log.LogAttrs(ctx, slog.LevelDebug, "redfish", attrs...)
}
