package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
)

// revision numbers the states of the API. Raise it when the client begins to depend on a new route or key, because it would
// take a key that an older daemon omits for an empty value.
const revision = 1

// A daemon sends these headers with its answers. One that sends none has the revision 0.
const (
	revisionHeader = "Provision-Revision"
	versionHeader  = "Provision-Version"
)

// ErrOlderDaemon is the cause of a call's error if the daemon has an older revision of the API than the client.
var ErrOlderDaemon = errors.New("the daemon is older than this command")

// tellRevision tells the program's version only to a known caller, because it would show a stranger which flaws to try.
func (s *Server) tellRevision(header http.Header, to caller) {
	header.Set(revisionHeader, strconv.Itoa(revision))

	if to.role > roleNone && s.opts.Version != "" {
		header.Set(versionHeader, s.opts.Version)
	}
}

// acceptingOlder returns a client that only refuses an older daemon if that lacks the route. It is for the calls that an
// operator needs before the daemon is updated, and whose answers have not gained a key that they depend on.
func (c *Client) acceptingOlder() *Client {
	lenient := *c
	lenient.acceptsOlder = true

	return &lenient
}

// checkRevision returns an error for the answer of an older daemon. Other refusals, and the answers of other servers, have
// their own errors.
func (c *Client) checkRevision(response *http.Response) error {
	told, _ := strconv.Atoi(response.Header.Get(revisionHeader))
	if told >= revision {
		c.isCurrent.Store(true)

		return nil
	}

	kind := response.Header.Get("Content-Type")
	isOfAPI := kind == jsonType || kind == linesType || response.StatusCode == http.StatusNoContent
	mayLackRoute := response.StatusCode == http.StatusNotFound
	mayLackKeys := response.StatusCode/100 == 2 && !c.acceptsOlder

	if isOfAPI && (mayLackRoute || mayLackKeys) {
		return c.refuseOlder(response.Header.Get(versionHeader))
	}

	return nil
}

func (c *Client) refuseOlder(version string) error {
	hint := fmt.Sprintf("update the daemon at %s, and restart it", c.endpoint)
	if version != "" {
		hint = fmt.Sprintf("update the daemon at %s from its version %.64q, and restart it", c.endpoint, version)
	}

	return &Error{Code: CodeInternal, Message: ErrOlderDaemon.Error(), Hint: hint, cause: ErrOlderDaemon}
}

// requireCurrent comes before an order, because an older daemon would already have followed it when its answer is refused.
func (c *Client) requireCurrent(ctx context.Context) error {
	if c.isCurrent.Load() {
		return nil
	}

	// This path has no route, so its answer costs the daemon nothing, and does not wait for the state.
	response, err := c.send(ctx, http.MethodHead, Prefix+"/", nil, "")
	if err != nil {
		return err
	}

	return response.Body.Close()
}
