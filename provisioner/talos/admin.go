package talos

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory/identity"
)

// defaultCallTimeout is generous. A node answers within milliseconds, or within a second on a busy
// control plane.
const defaultCallTimeout = 10 * time.Second

// Admin calls configured nodes with the client certificate of their cluster. It connects
// directly to the node, and never through another node or a virtual address (siderolabs/talos#11830).
// Each call has its own connection, except for the reads of a memo.Share. An Admin is safe for
// concurrent use.
//
// All methods may return these errors, for errors.Is: ErrInMaintenance, ErrWrongPKI,
// ErrAccessExpired, ErrNotAuthorized, ErrNotSupported.
type Admin struct {
	// Access is the cluster's talosconfig.
	Access *Access
	// Port is the port of the Talos API. 0 means 50000.
	Port int
	// Timeout limits each call. 0 means 10 s. Health, Pull, Upgrade and the calls for data disks have their own limits.
	Timeout time.Duration
	// Confirm is called over the same connection before a call that changes the node. If it returns
	// an error, the call is not made, and the result is an ErrNotConfirmed. A certificate proves
	// that the node belongs to the cluster, but not which node it is (I5). It may be nil.
	Confirm func(identity.Facts) error
}

// call passes a connection to do.
func (a Admin) call(ctx context.Context, host string, do func(context.Context, *session) error) error {
	return a.callWithin(ctx, a.timeout(), host, do)
}

func (a Admin) timeout() time.Duration {
	if a.Timeout <= 0 {
		return defaultCallTimeout
	}
	return a.Timeout
}

func (a Admin) callWithin(ctx context.Context, timeout time.Duration, host string, do func(context.Context, *session) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, done, err := a.Access.shareSession(ctx, host, a.Port, func() (*session, error) { return a.Access.dial(ctx, host, a.Port) })
	if err != nil {
		return err
	}
	defer done()
	return do(ctx, c)
}

// change is call for requests that change the node.
func (a Admin) change(ctx context.Context, host string, do func(context.Context, *session) error) error {
	return a.changeWithin(ctx, a.timeout(), host, do)
}

// changeWithin is change with another timeout.
func (a Admin) changeWithin(ctx context.Context, timeout time.Duration, host string, do func(context.Context, *session) error) error {
	defer memo.Forget(ctx, host) // its earlier answers are outdated
	return a.callWithin(ctx, timeout, host, a.confirmed(host, do))
}

// confirmed calls Confirm before do, over the same connection.
func (a Admin) confirmed(host string, do func(context.Context, *session) error) func(context.Context, *session) error {
	return func(ctx context.Context, c *session) error {
		if err := a.confirm(ctx, c, host); err != nil {
			return err
		}
		return do(ctx, c)
	}
}
