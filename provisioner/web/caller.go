package web

import (
	"context"

	"github.com/talos-provision/provision/provisioner/api"
)

// role is what a caller may do.
type role int

// Each role includes the ones before it.
const (
	roleNone  role = iota // may ask whether the daemon is healthy
	roleRead              // may see everything
	roleAdmin             // may do everything
)

// caller is the sender of a request, as far as it is known.
type caller struct {
	role role
	// name is for logs. It is no secret.
	name string
	// lifetime ends when the caller's credentials are revoked. It is nil if they cannot be revoked.
	lifetime *lifetime
	// session is nil unless the caller was recognised by the cookie of a session.
	session *session
}

type (
	callerKey     struct{} // of a context's caller
	loginErrorKey struct{} // of the reason why a login failed, as a string
)

func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

func withCaller(ctx context.Context, c caller) context.Context {
	return context.WithValue(api.OnBehalfOf(ctx, c.name), callerKey{}, c)
}

// MayAct returns whether the caller may change anything, such as start and stop runs, hold and
// release nodes, and reload. For other callers, the dashboard shows no forms and refuses to accept
// any.
func MayAct(ctx context.Context) bool { return callerOf(ctx).role >= roleAdmin }

// SignedIn returns whether the caller has signed in at /login, so that POST /logout has an effect. A
// caller with a client certificate, for example, needs no login.
func SignedIn(ctx context.Context) bool { return callerOf(ctx).session != nil }

// LoginError returns why the last login failed, and what to do. The page /login shows it. It is
// empty if no login failed. It is plain text, not HTML.
func LoginError(ctx context.Context) string {
	text, _ := ctx.Value(loginErrorKey{}).(string)
	return text
}
