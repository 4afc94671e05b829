// Package client calls the API of a daemon, at its unix socket or over TCP.
package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/transport"
)

// Client uses the API of a daemon. It is safe for concurrent use. Its errors are *Error values:
// ErrUnreachable if there is no answer, and otherwise the error that the daemon sent.
type Client struct {
	endpoint Endpoint
	http     *http.Client
	token    string
	Pace     Pace
	// isCurrent is set once the daemon has shown a revision that suffices. The copy of acceptingOlder shares it.
	isCurrent    *atomic.Bool
	acceptsOlder bool
}

const (
	// callTimeout is the time limit of most calls, and planTimeout that of calls that ask every BMC.
	// They are a little longer than the daemon's own limits.
	callTimeout = 40 * time.Second
	planTimeout = 16 * time.Minute
	// availableTimeout is the time limit of Available. A daemon that is not there refuses at once, so the limit
	// only has to tell a busy daemon from one that hangs.
	availableTimeout = 3 * time.Second
	// maxAnswer is the maximum size of an answer. A hundred thousand nodes fit.
	maxAnswer = 256 << 20
	// maxErrorBody is the maximum size of an error. A plan of ten thousand nodes fits.
	maxErrorBody = 32 << 20
)

// New reads the endpoint's files. It does not connect yet.
func New(e Endpoint) (*Client, error) {
	roundTripper, err := e.transport()
	if err != nil {
		return nil, fmt.Errorf("set up the connection to the daemon: %w", err)
	}
	c := &Client{endpoint: e, Pace: defaultPace, isCurrent: new(atomic.Bool), http: &http.Client{
		Transport: roundTripper,
		// A redirect could send the token to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if e.Socket == "" {
		if c.token, err = transport.ReadToken(e.TokenFile); err != nil {
			return nil, fmt.Errorf("set up the connection to the daemon: %w", err)
		}
	}
	return c, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Available returns whether a daemon answers within three seconds.
func (c *Client) Available(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, availableTimeout)
	defer cancel()
	response, err := c.acceptingOlder().send(ctx, http.MethodGet, "/healthz", nil, "")
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return true
}

// send sends a request and returns the answer, which may be an error. The caller closes its body.
func (c *Client) send(ctx context.Context, method, path string, body []byte, accept string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.endpoint.base()+path, bytes.NewReader(body))
	if err != nil {
		return nil, api.Invalid(fmt.Errorf("connect to %s: %w", c.endpoint, err), "specify another URL")
	}
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/json")
	}
	if accept != "" {
		request.Header.Set("Accept", accept)
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	if caller := system.SudoCaller(); caller != "" && c.endpoint.Socket != "" {
		request.Header.Set(api.SudoHeader, caller)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, c.unreachable(ctx, err)
	}
	if err := c.checkRevision(response); err != nil {
		_ = response.Body.Close()
		return nil, err
	}
	return response, nil
}

// unreachable returns the error for a missing answer, with a hint that suits the reason.
func (c *Client) unreachable(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	hint := "check that `provision serve` runs there, and that the address is right"
	if c.endpoint.Socket != "" {
		hint = "start `provision serve`, or check that it runs as this user and with this state"
	}
	var (
		authority *tls.CertificateVerificationError
		alert     tls.AlertError
	)
	switch {
	case errors.As(err, &authority) && hasExpired(authority.UnverifiedCertificates):
		hint = "the daemon's certificate has expired: on its host, renew admin.certFile, " +
			"and send the daemon SIGHUP, as `sudo systemctl reload provision` does"
	case errors.As(err, &authority):
		hint = "specify the CA of the daemon's certificate, and use a name that is in the certificate"
	case errors.As(err, &alert):
		hint = "the daemon rejected the client certificate: specify one from a CA that it trusts"
	}
	return &api.Error{Code: api.CodeUnreachable, Message: fmt.Sprintf("no response from %s: %v", c.endpoint, err), Hint: hint, Cause: err}
}

// hasExpired looks at the server's own certificate, because x509.Expired also stands for a CA's, and for one that is not valid yet.
func hasExpired(chain []*x509.Certificate) bool {
	return len(chain) > 0 && time.Now().After(chain[0].NotAfter)
}

// ask sends a request and reads the answer into a value. If that is nil, no answer is expected.
func (c *Client) ask(ctx context.Context, timeout time.Duration, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var raw []byte
	if body != nil {
		var err error
		if raw, err = json.Marshal(body); err != nil {
			return fmt.Errorf("write the request: %w", err)
		}
	}
	if method == http.MethodPost {
		if err := c.requireCurrent(ctx); err != nil {
			return err
		}
	}
	response, err := c.send(ctx, method, path, raw, "")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if err := c.refusal(response); err != nil {
		return err
	}
	if into == nil {
		return nil
	}
	return c.read(ctx, response, into)
}

// read decodes an answer of at most maxAnswer bytes.
func (c *Client) read(ctx context.Context, response *http.Response, into any) error {
	limited := &io.LimitedReader{R: response.Body, N: maxAnswer}
	err := json.NewDecoder(limited).Decode(into)
	var syntax *json.SyntaxError
	var mismatch *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case limited.N == 0 || errors.As(err, &syntax) || errors.As(err, &mismatch):
		return &api.Error{Code: api.CodeInternal, Message: fmt.Sprintf("invalid response from %s: %v", c.endpoint, err), Hint: "client and daemon versions may differ", Cause: err}
	}
	return c.unreachable(ctx, err) // it was cut off
}

// refusal returns the error that an answer contains, or nil after success.
func (c *Client) refusal(response *http.Response) error {
	if response.StatusCode/100 == 2 {
		return nil
	}
	var e api.Error
	err := json.NewDecoder(io.LimitReader(response.Body, maxErrorBody)).Decode(&e)
	if err != nil || e.Code == "" {
		return &api.Error{Code: api.CodeInternal, Message: fmt.Sprintf("%s returned %s, which is not an error of this API", c.endpoint, response.Status), Hint: "check that it is a `provision serve` and not another server"}
	}
	return &e
}
