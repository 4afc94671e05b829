package api

import (
	"context"
	"errors"
	"time"
)

// Caller returns for whom a method of Controller or the dashboard is called, such as "root", "token"
// or the name of a certificate. It is empty outside of a call, and for an unknown caller. It is no
// secret.
func Caller(ctx context.Context) string {
	name, _ := ctx.Value(callerNameKey{}).(string)

	return name
}

type callerNameKey struct{}

// OnBehalfOf returns a context for a call of a Controller. Caller returns
// name for it.
func OnBehalfOf(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, callerNameKey{}, name)
}

// LoginLink signs one browser in to the dashboard, once.
type LoginLink struct {
	// URL is a secret until it has been used.
	URL string `json:"url"`
	// Role is what the browser may do: read or admin.
	Role string `json:"role"`
	// Expires is when the link stops working. The session that it starts lasts longer.
	Expires time.Time `json:"expires"`
}

// LoginRequest is the body of POST /logins.
type LoginRequest struct {
	Role string `json:"role"` // read or admin; required
}

// Check refuses a role other than read and admin.
func (r LoginRequest) Check() error {
	if r.Role != "read" && r.Role != "admin" {
		return Invalid(errors.New("the role must be read or admin"), "")
	}
	return nil
}
