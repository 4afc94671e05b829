package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// maxBody is the largest request body in bytes. The names of ten thousand nodes fit.
const maxBody = 1 << 20

// call is a request that is being answered.
type call struct {
	*http.Request
	caller caller
	body   []byte
	// details are additional attributes of the audit line.
	details []slog.Attr
	// refusedLogin is nil unless a login was refused. It is for the audit line only.
	refusedLogin *api.Error
}

func (c *call) note(key, value string) { c.details = append(c.details, slog.String(key, value)) }

// serve returns the handler of a route.
func (s *Server) serve(rt route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.respond(w, r, func(w *response, c *call) error { return s.handle(rt, w, c) }, s.fail)
	}
}

// respond answers a request of the API or the dashboard. fail answers if handle returns an error. A
// POST gets an audit line.
func (s *Server) respond(w http.ResponseWriter, r *http.Request, handle func(*response, *call) error, fail func(*response, *call, error)) {
	started := time.Now()
	answer := &response{ResponseWriter: w}
	c := &call{Request: r}
	defer func() { s.sessions.leave(c.caller.session) }()
	err := s.catchPanic(c, func() error { return handle(answer, c) })
	if err != nil {
		fail(answer, c, err)
	}
	if r.Method != http.MethodPost || errors.Is(err, errGuessing) { // guesses are logged once a minute
		return
	}
	if err == nil && c.refusedLogin != nil {
		err = c.refusedLogin
	}
	if err == nil && answer.status >= http.StatusBadRequest { // the dashboard has answered with an error
		err = &api.Error{Code: api.Code(strings.ToLower(http.StatusText(answer.status)))}
	}
	s.audit(c, answer.status, err, time.Since(started))
}

// catchPanic turns a panic into an error, and logs its stack. Without it, net/http would close the
// connection without an answer.
func (s *Server) catchPanic(c *call, handle func() error) (err error) {
	defer func() {
		switch v := recover(); v {
		case nil:
		case http.ErrAbortHandler:
			panic(v)
		default:
			s.opts.Log.Error("a request to the admin API or the dashboard panicked", "path", c.URL.Path, "panic", v, "stack", string(debug.Stack()))
			err = &api.Error{Code: api.CodeInternal, Message: "the request failed inside the daemon", Hint: "this is a bug: please report it with the daemon log"}
		}
	}()
	return handle()
}

// handle answers a call. It adds what all routes have in common: permissions, and limits of size and
// time.
func (s *Server) handle(rt route, w *response, c *call) error {
	header := w.Header()
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	control := http.NewResponseController(w)
	timeout := s.timeout(rt)
	_ = control.SetWriteDeadline(time.Now().Add(timeout + s.opts.StreamTimeout)) // connections of package net support deadlines
	refusal := s.admit(rt, c)
	s.tellRevision(header, c.caller)
	if refusal != nil {
		return refusal
	}
	ctx := withCaller(c.Context(), c.caller)
	if rt.endless {
		limited, release := c.caller.lifetime.limit(ctx)
		defer release()
		ctx = limited
	}
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if rt.method == http.MethodPost {
		if err := s.readBody(w, c, control); err != nil {
			return err
		}
	}
	c.Request = c.WithContext(ctx)
	if rt.write != nil {
		return rt.write(s, w, c)
	}
	value, err := rt.answer(s, c)
	if err != nil {
		return err
	}
	return writeJSON(w, rt.status, value)
}

// timeout is the time limit of a call. 0 means none.
func (s *Server) timeout(rt route) time.Duration {
	switch {
	case rt.endless:
		return 0
	case rt.slow:
		return s.opts.PlanTimeout
	}
	return s.opts.RequestTimeout
}

// admit finds out who the caller is. It returns an error if the caller may not use the route.
func (s *Server) admit(rt route, c *call) error {
	if err := s.checkHost(c.Request); err != nil {
		return err
	}
	var err error
	if c.caller, err = s.identify(c.Request); err != nil && rt.role > roleNone {
		return err
	}
	if c.caller.role < rt.role {
		return &api.Error{Code: api.CodeForbidden, Message: "this token is read-only", Hint: "use the token in the daemon's token file"}
	}
	if rt.method != http.MethodPost {
		return nil
	}
	// The pages of other sites can neither send JSON nor hide their origin.
	if err := http.NewCrossOriginProtection().Check(c.Request); err != nil {
		return &api.Error{Code: api.CodeForbidden, Message: err.Error(), Hint: "use the command line", Cause: err}
	}
	if kind, _, err := mime.ParseMediaType(c.Header.Get("Content-Type")); err != nil || kind != api.JSONType {
		return &api.Error{Code: api.CodeContentType, Message: "the body must be JSON", Hint: "send Content-Type: application/json"}
	}
	return nil
}

// setBodyDeadline limits the time for reading the body. net/http clears the deadline at the end of a body. Without a
// body it is already reading in the background to notice a disconnect, and a deadline would cancel the request.
func (s *Server) setBodyDeadline(c *call, control *http.ResponseController) {
	if c.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(s.opts.RequestTimeout)) // connections of package net support deadlines
	}
}

// readBody reads the whole body before the call begins, so that a slow client delays only itself.
func (s *Server) readBody(w http.ResponseWriter, c *call, control *http.ResponseController) error {
	s.setBodyDeadline(c, control)
	body, err := io.ReadAll(http.MaxBytesReader(w, c.Body, maxBody))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &api.Error{
			Code: api.CodeTooLarge, Message: fmt.Sprintf("the body has more than %d bytes", maxBody), Hint: "name the nodes as a hostlist, such as node-[01-99]",
		}
	case err != nil:
		return api.Invalid(fmt.Errorf("read the body: %w", err), "send all of it")
	}
	c.body = body
	return nil
}

// fail answers with an error. If a part of the answer was sent already, it closes the connection
// instead, so that the client does not take that part for the whole.
func (s *Server) fail(w *response, c *call, err error) {
	if w.status != 0 {
		level := slog.LevelWarn
		if errors.Is(err, context.Canceled) {
			level = slog.LevelDebug // the client has disconnected
		}
		s.opts.Log.Log(context.Background(), level, "an admin API response was truncated", "path", c.URL.Path, "error", err)
		panic(http.ErrAbortHandler) // net/http closes the connection and logs nothing
	}
	e := asError(err)
	switch e.Code {
	case api.CodeUnauthorized:
		w.Header().Set("WWW-Authenticate", `Bearer realm="provision"`)
	case api.CodeTooMany, api.CodeUnavailable:
		w.Header().Set("Retry-After", "5")
	case api.CodeInternal:
		s.opts.Log.Error("an admin API call failed", "path", c.URL.Path, "error", err)
	default: // a mistake of the client
	}
	_ = writeJSON(w, e.Status(), e) // the client may have disconnected
}

// audit logs who did what, and the result. The line never contains a token.
func (s *Server) audit(c *call, status int, err error, took time.Duration) {
	level, outcome := slog.LevelInfo, "done"
	if err != nil {
		level, outcome = slog.LevelWarn, string(asError(err).Code)
	}
	s.opts.Log.LogAttrs(c.Context(), level, "admin", append([]slog.Attr{
		slog.String("by", c.caller.name), slog.String("from", c.RemoteAddr), slog.String("call", fmt.Sprintf("%s %.200s", c.Method, c.URL.Path)),
		slog.String("outcome", outcome), slog.Int("status", status), slog.Duration("took", took),
	}, c.details...)...)
}

// writeJSON answers with a JSON document, or with status 204 if value is nil. Status 0 means 200.
func writeJSON(w http.ResponseWriter, status int, value any) error {
	if value == nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	raw, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("write the response as JSON: %w", err)
	}
	if status == 0 {
		status = http.StatusOK
	}
	w.Header().Set("Content-Type", api.JSONType)
	w.Header().Set("Content-Length", strconv.Itoa(len(raw)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(raw, '\n')) // the client may have disconnected
	return nil
}

// response is the ResponseWriter of all calls and pages.
type response struct {
	http.ResponseWriter
	// status is 0 until something is sent.
	status int
	// replaceOK is sent instead of status 200, unless it is 0.
	replaceOK int
	// patience is the time limit of each write, unless it is 0. Then a slow reader may take any time
	// for the whole answer, but one that stops reading is cut off.
	patience time.Duration
}

func (r *response) WriteHeader(status int) {
	if status == http.StatusOK && r.replaceOK != 0 {
		status = r.replaceOK
	}
	if r.status == 0 {
		r.status = status
	}
	r.ResponseWriter.WriteHeader(status)
}

func (r *response) Write(b []byte) (int, error) {
	if r.status == 0 {
		r.WriteHeader(http.StatusOK)
	}
	if err := r.extend(); err != nil {
		return 0, err
	}
	return r.ResponseWriter.Write(b)
}

// extend gives the next write its time limit.
func (r *response) extend() error {
	if r.patience == 0 {
		return nil
	}
	return http.NewResponseController(r.ResponseWriter).SetWriteDeadline(time.Now().Add(r.patience))
}

// FlushError sends what was written. http.ResponseController finds it by this name.
func (r *response) FlushError() error {
	if err := r.extend(); err != nil {
		return err
	}
	return http.NewResponseController(r.ResponseWriter).Flush()
}

// Flush is for callers that only know http.Flusher.
func (r *response) Flush() { _ = r.FlushError() }

// Unwrap is for http.ResponseController.
func (r *response) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// asError returns the error that is sent to the client. If err wraps an *Error, the text around it
// stays.
func asError(err error) *api.Error {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		sent := *e
		if text := err.Error(); text != e.Error() {
			sent.Message, sent.Hint = text, ""
		}
		return &sent
	case errors.Is(err, context.DeadlineExceeded):
		return &api.Error{Code: api.CodeTimeout, Message: err.Error(), Hint: "retry; if it still times out, check /readyz and the daemon log", Cause: err}
	case errors.Is(err, context.Canceled):
		return &api.Error{
			Code: api.CodeUnavailable, Message: "the daemon is stopping, or the client has disconnected", Hint: "retry when the daemon has started", Cause: err,
		}
	}
	return &api.Error{Code: api.CodeInternal, Message: err.Error(), Hint: "check the daemon log", Cause: err}
}

// tellRevision tells the program's version only to a known caller, because it would show a stranger which flaws to try.
func (s *Server) tellRevision(header http.Header, to caller) {
	header.Set(api.RevisionHeader, strconv.Itoa(api.Revision))

	if to.role > roleNone && s.opts.Version != "" {
		header.Set(api.VersionHeader, s.opts.Version)
	}
}
