package assets

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// transientError marks failures that may pass.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

// notFoundError is the factory's 404. It may know the version, but not yet the schematic.
type notFoundError struct{ error }

func (e notFoundError) Unwrap() error { return e.error }

func mayPass(err error) bool {
	return errors.As(err, new(transientError))
}

func checkFactory(factory string) error {
	u, err := url.Parse(factory)
	if err != nil {
		return fmt.Errorf("assets.factory: %w", err)
	}
	if u.User != nil {
		return errors.New("assets.factory is not a plain http or https URL, because it contains credentials; use assets.username and assets.passwordFile")
	}
	if (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return fmt.Errorf("assets.factory %q is not a plain http or https URL; an example is %s", u.Redacted(), DefaultFactory)
	}
	return nil
}

func newTransport() *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second,
		// When an image is requested for the first time, the factory builds it before it sends
		// headers.
		ResponseHeaderTimeout: 5 * time.Minute,
		IdleConnTimeout:       90 * time.Second,
		MaxIdleConnsPerHost:   4,
		ForceAttemptHTTP2:     true,
	}
}

// guarded returns a client with a limit for connecting, which refuses redirects from https to http.
// The transfer itself has no limit.
func guarded(client *http.Client) *http.Client {
	if client == nil {
		client = &http.Client{Transport: newTransport()}
	}
	guard := *client
	inner := client.CheckRedirect
	guard.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		if via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https" {
			return fmt.Errorf("redirected from https to %s, refused because an attacker could modify the image; set assets.factory to the address that it should come from", req.URL.Redacted())
		}
		if inner != nil {
			return inner(req, via)
		}
		if len(via) >= 10 {
			return errors.New("stopped after 10 redirects; check assets.factory")
		}
		return nil
	}
	return &guard
}

// nameRedirectHost adds the host of a failed request, if it is not the one that was asked. The rest of that URL may
// have a signature.
func nameRedirectHost(asked *url.URL, failure error) error {
	var last *url.Error
	if !errors.As(failure, &last) {
		return failure
	}
	target, err := asked.Parse(last.URL)
	if err == nil && target.Host != asked.Host {
		return fmt.Errorf("follow the redirect to %s: %w", target.Host, last.Err)
	}
	return failure
}

func unreachable(err error) error {
	// url.Error repeats the method and the URL, which the caller names already.
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		err = wrapped.Err
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(accessError)) {
		return err
	}
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("%w; set assets.caFile to the factory's CA certificate", err)
	}
	return transientError{fmt.Errorf("%w; check assets.factory, the uplink and HTTPS_PROXY", err)}
}

// checkResponse refuses an answer that cannot be the file, before its body is read.
func checkResponse(resp *http.Response, resumed bool) error {
	if resp.StatusCode != http.StatusOK && (resp.StatusCode != http.StatusPartialContent || !resumed) {
		return refusal(resp)
	}
	if encoding := resp.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return fmt.Errorf("the response is encoded as %q, which was not requested; is there a proxy in the path?", wording.Excerpt(encoding))
	}
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")) // if the type cannot be read, the content decides
	if pageTypes[kind] {
		return notAFile(kind + redirected(resp))
	}
	if resp.ContentLength < 0 && resp.ProtoMajor == 1 && len(resp.TransferEncoding) == 0 {
		return errors.New("the response has no Content-Length, so a truncated transfer could not be detected; is there a proxy in the path?")
	}
	return nil
}

// pageTypes are the types that login portals and object stores send instead of a file.
var pageTypes = map[string]bool{
	"text/html": true, "application/xhtml+xml": true,
	"text/xml": true, "application/xml": true,
	"application/json": true, "application/problem+json": true,
}

func notAFile(kind string) error {
	return fmt.Errorf("got a web page (%s) instead of the file; is a proxy or login portal answering for the factory?", kind)
}

// prefix keeps the first bytes of a body, which are enough to detect its type.
type prefix struct{ buf bytes.Buffer }

func (p *prefix) Write(b []byte) (int, error) {
	const enough = 512
	if room := enough - p.buf.Len(); room > 0 {
		p.buf.Write(b[:min(room, len(b))])
	}
	return len(b), nil
}

// page returns the media type if the body is an HTML or XML page, whatever its header says.
// Otherwise it returns "".
func (p *prefix) page() string {
	kind, _, _ := mime.ParseMediaType(http.DetectContentType(p.buf.Bytes())) // always returns a valid type
	if pageTypes[kind] {
		return kind
	}
	return ""
}

type errStalled struct{ after time.Duration }

func (e errStalled) Error() string {
	return fmt.Sprintf("no data received for %v; check the uplink", e.after)
}

// watched cancels a transfer that makes no progress.
type watched struct {
	io.Reader
	timer *time.Timer
	after time.Duration
}

func watch(r io.Reader, after time.Duration, cancel context.CancelCauseFunc) *watched {
	return &watched{Reader: r, after: after, timer: time.AfterFunc(after, func() { cancel(errStalled{after}) })}
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.timer.Reset(w.after)
	}
	return n, err
}

func (w *watched) stop() { w.timer.Stop() }

type progress struct {
	report func(done, total int64)
	done   int64
	total  int64
	last   time.Time
}

func (c *Cache) progress(ref Ref, total int64) *progress {
	p := &progress{total: total, last: time.Now()}
	if c.opts.OnProgress != nil {
		p.report = func(done, total int64) { c.opts.OnProgress(ref, done, total) }
	}
	return p
}

func (p *progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	if p.report != nil && time.Since(p.last) >= 200*time.Millisecond {
		p.last = time.Now()
		p.report(p.done, p.total)
	}
	return len(b), nil
}

func (p *progress) finish(size int64) {
	if p.report != nil {
		p.report(size, size)
	}
}
