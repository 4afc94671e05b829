package ipmi

import (
	"context"
	"errors"
)

// Level is the privilege level of a session (IPMI 2.0, 6.8).
type Level byte

// The levels that may control power and boot.
const (
	Operator      Level = 3
	Administrator Level = 4
)

// String returns the name of the level.
func (l Level) String() string {
	return map[Level]string{Operator: "operator", Administrator: "administrator"}[l]
}

// MayAdminister reports whether the session's user may log in as an administrator. The BMC is queried
// (IPMI 2.0, 22.20 and 22.27), because a refused login may count towards a lockout.
func (send BMC) MayAdminister(ctx context.Context) bool {
	const thisSession, thisChannel = 0x00, 0x0e
	session, err := send.ask(ctx, 4, Command{Name: "Get Session Info", Function: fnApp, Code: 0x3d, Data: []byte{thisSession}})
	if err != nil {
		return false
	}
	access, err := send.ask(ctx, 4, Command{Name: "Get User Access", Function: fnApp, Code: 0x44, Data: []byte{thisChannel, session[3] & 0x3f}})
	return err == nil && Level(access[3]&0x0f) == Administrator
}

// Forbidden reports whether a command was refused for the level of its session.
func Forbidden(err error) bool {
	r, refused := errors.AsType[*Refusal](err)
	return refused && r.Code == 0xd4
}
