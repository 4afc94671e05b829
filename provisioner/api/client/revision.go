package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/talos-provision/provision/provisioner/api"
)

// ErrOlderDaemon is the cause of a call's error if the daemon has an older revision of the API than the client.
var ErrOlderDaemon = errors.New("the daemon is older than this command")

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
	told, _ := strconv.Atoi(response.Header.Get(api.RevisionHeader))
	if told >= api.Revision {
		c.isCurrent.Store(true)

		return nil
	}

	kind := response.Header.Get("Content-Type")
	isOfAPI := kind == api.JSONType || kind == api.LinesType || response.StatusCode == http.StatusNoContent
	mayLackRoute := response.StatusCode == http.StatusNotFound
	mayLackKeys := response.StatusCode/100 == 2 && !c.acceptsOlder

	if isOfAPI && (mayLackRoute || mayLackKeys) {
		return c.refuseOlder(response.Header.Get(api.VersionHeader))
	}

	return nil
}

func (c *Client) refuseOlder(version string) error {
	hint := fmt.Sprintf("update the daemon at %s, and restart it", c.endpoint)
	if version != "" {
		hint = fmt.Sprintf("update the daemon at %s from its version %.64q, and restart it", c.endpoint, version)
	}

	return &api.Error{Code: api.CodeInternal, Message: ErrOlderDaemon.Error(), Hint: hint, Cause: ErrOlderDaemon}
}

// requireCurrent comes before an order, because an older daemon would already have followed it when its answer is refused.
func (c *Client) requireCurrent(ctx context.Context) error {
	if c.isCurrent.Load() {
		return nil
	}

	// This path has no route, so its answer costs the daemon nothing, and does not wait for the state.
	response, err := c.send(ctx, http.MethodHead, api.Prefix+"/", nil, "")
	if err != nil {
		return err
	}

	return response.Body.Close()
}
