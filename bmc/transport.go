package bmc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/inventory/bmcaddr"
)

// maxBody limits a response body, in bytes. The largest document, an Assembly, is much smaller.
const maxBody = 8 << 20

var errBodyTooLarge error = bodyTooLarge{}

// bodyTooLarge means that the BMC answered, but that the answer cannot be used.
type bodyTooLarge struct{}

func (bodyTooLarge) Error() string {
	return fmt.Sprintf("the response is larger than %d MiB", maxBody>>20)
}

func (bodyTooLarge) Unwrap() error { return ErrUnreachable }

// newTransport returns separate connections for each account, because trust is never shared.
func newTransport(cfg Config) (*http.Transport, error) {
	trust, err := tlsConfig(cfg)
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: cfg.Timeouts.Dial, KeepAlive: 15 * time.Second}
	return &http.Transport{
		Proxy:                 nil, // a proxy would see the password, and management networks have none
		DialContext:           dialer.DialContext,
		TLSClientConfig:       trust,
		TLSHandshakeTimeout:   min(cfg.Timeouts.Dial, cfg.Timeouts.Request),
		ResponseHeaderTimeout: cfg.Timeouts.Request,
		IdleConnTimeout:       30 * time.Second,
		MaxIdleConnsPerHost:   1,
		MaxConnsPerHost:       2, // one in use (I10), and one that may be closing
		// Some BMCs send compressed documents with an ETag that they refuse later (gofish#511).
		DisableCompression: true,
	}, nil
}

// client uses the connections of the account, and reports to the observers of this client.
func (a *account) client(endpoint *url.URL, cfg Config) *http.Client {
	g := &guard{next: a.transport, host: endpoint.Hostname(), onRequest: cfg.OnRequest}
	if cfg.Trace != nil {
		g.trace = &tracer{out: cfg.Trace, secrets: a.secrets}
	}
	return &http.Client{Transport: g, CheckRedirect: checkRedirect}
}

// checkRedirect follows redirects of reads on the same host. Client.once handles redirected writes,
// because Go would turn a PATCH into a GET, whose 200 looks like success.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	read := first.Method == http.MethodGet || first.Method == http.MethodHead
	if !read || len(via) > 5 || !sameOrigin(first.URL, next.URL) {
		return http.ErrUseLastResponse
	}
	return nil
}

// sameOrigin also allows the change from HTTP to HTTPS on the same host.
func sameOrigin(from, to *url.URL) bool {
	if from.Scheme == to.Scheme {
		return strings.EqualFold(from.Host, to.Host)
	}
	return from.Scheme == "http" && to.Scheme == "https" && strings.EqualFold(from.Hostname(), to.Hostname())
}

// slashed returns the target of a redirect if it differs from the request only by a slash at its
// end. Otherwise it returns "".
func (c *Client) slashed(path string, a answer) string {
	location := a.header.Get("Location")
	if a.status < 300 || a.status >= 400 || location == "" {
		return ""
	}
	from, err := url.Parse(c.endpoint + path)
	if err != nil {
		return ""
	}
	to, err := from.Parse(location)
	if err != nil || to.Scheme != from.Scheme || hostPort(to) != hostPort(from) || to.RawQuery != from.RawQuery ||
		to.Path == from.Path || strings.TrimSuffix(to.Path, "/") != strings.TrimSuffix(from.Path, "/") {
		return ""
	}
	return to.RequestURI()
}

// hostPort returns the host and port of a URL.
func hostPort(u *url.URL) string {
	a := bmcaddr.Address{URL: *u}
	return net.JoinHostPort(a.CanonicalHost(), a.PortOrDefault())
}

// recording is the result of one HTTP exchange. gofish returns either a response or an error
// without headers, but ETag and Retry-After are needed in both cases.
type recording struct {
	answer answer
	done   bool
	reused bool // the connection was used before
	// accepted means that a new TCP connection has succeeded. A reused one proves nothing, because it outlives a cut cable.
	accepted bool
}

type recordingKey struct{}

// offlineKey marks the one request that gofish sends when it is created.
type offlineKey struct{}

// permitKey marks requests that change something, with the function that permits them.
type permitKey struct{}

// guard is the last step before the network. It keeps credentials on the BMC's own host, limits
// bodies, and records answers.
type guard struct {
	next  http.RoundTripper
	host  string
	trace *tracer // nil means no trace

	onRequest func(Exchange) // nil: nobody counts
}

// RoundTrip implements http.RoundTripper.
func (g *guard) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Context().Value(offlineKey{}) != nil {
		return emptyRoot(req), nil
	}
	if !strings.EqualFold(req.URL.Hostname(), g.host) {
		return nil, fmt.Errorf("refused to send a request for BMC %s to %s", g.host, req.URL.Hostname())
	}
	rec, _ := req.Context().Value(recordingKey{}).(*recording)
	if rec == nil {
		rec = &recording{}
	}
	*rec = recording{}
	if permit, asked := req.Context().Value(permitKey{}).(func() error); asked {
		if err := permit(); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNotPermitted, err)
		}
	}
	start := time.Now()
	resp, err := g.send(req, rec)
	g.observe(req, start, *rec, err)
	g.trace.write(req, start, *rec, err)
	return resp, err
}

// send makes one exchange and stores its answer. A redirect replaces it.
func (g *guard) send(req *http.Request, rec *recording) (*http.Response, error) {
	var accepted atomic.Bool // a dial has its own goroutine, which may outlive the request
	req = req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		TLSHandshakeStart: func() { accepted.Store(true) },
		GotConn: func(i httptrace.GotConnInfo) {
			rec.reused = i.Reused
			accepted.Store(!i.Reused)
		},
	}))
	resp, err := g.next.RoundTrip(req)
	rec.accepted = accepted.Load()
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	_ = resp.Body.Close()
	if err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	if len(body) > maxBody {
		return nil, errBodyTooLarge
	}
	*rec = recording{done: true, answer: answer{status: resp.StatusCode, header: resp.Header, body: body}}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// emptyRoot is an answer for gofish, which reads the service root when it connects. It does so
// without credentials, which some BMCs refuse with 401. It also parses strictly, so that one wrong
// type would make the BMC unusable. The real root is read later.
func emptyRoot(req *http.Request) *http.Response {
	return &http.Response{
		Status: "200 OK", StatusCode: http.StatusOK, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {"application/json"}},
		Body:   io.NopCloser(strings.NewReader("{}")), ContentLength: 2, Request: req,
	}
}

// linger returns a context that ends some time after ctx. If a log-in is interrupted, nobody can
// close its session, and if a write is interrupted, nobody knows its result. Both take only a short
// time.
func linger(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-timer.C:
			cancel(context.Cause(ctx))
		case <-out.Done():
		}
	})
	return out, func() {
		stop()
		cancel(errors.New("done"))
	}
}
