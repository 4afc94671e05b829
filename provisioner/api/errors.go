package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/talos-provision/provision/internal/advice"
)

// Code is the class of an error. The codes are stable, so that programs can use them.
type Code string

// The codes.
const (
	CodeInvalid      Code = "invalid"      // 400: the request is wrong
	CodeUnauthorized Code = "unauthorized" // 401: the caller is unknown
	CodeForbidden    Code = "forbidden"    // 403: the caller may not do this
	CodeNotFound     Code = "not found"    // 404
	CodeMethod       Code = "method"       // 405: the path has another method
	CodeBusy         Code = "busy"         // 409: another run has the nodes
	CodePlanChanged  Code = "plan changed" // 409: the plan is no longer the confirmed one
	CodeTooLarge     Code = "too large"    // 413: the body is too large
	CodeContentType  Code = "content type" // 415: the body is not JSON
	CodeTooMany      Code = "too many"     // 429: there are too many streams, logins or wrong tokens
	CodeInternal     Code = "internal"     // 500
	CodeUnavailable  Code = "unavailable"  // 503: it may work later, or at another daemon, such as the leader
	CodeTimeout      Code = "timeout"      // 504: the daemon took too long
	CodeUnreachable  Code = "unreachable"  // no status: the client got no answer
)

// These errors are for errors.Is. An error of a Controller may wrap them.
var (
	ErrInvalid      = &Error{Code: CodeInvalid, Message: "invalid request"}
	ErrUnauthorized = &Error{Code: CodeUnauthorized, Message: "not authorised"}
	ErrForbidden    = &Error{Code: CodeForbidden, Message: "not allowed"}
	ErrNotFound     = &Error{Code: CodeNotFound, Message: "not found"}
	ErrBusy         = &Error{Code: CodeBusy, Message: "the nodes are in use by another job"}
	ErrPlanChanged  = &Error{Code: CodePlanChanged, Message: "the plan has changed"}
	ErrTooMany      = &Error{Code: CodeTooMany, Message: "too many streams"}
	ErrUnavailable  = &Error{Code: CodeUnavailable, Message: "not available"}
	ErrUnreachable  = &Error{Code: CodeUnreachable, Message: "no response"}
)

// Error is an error of the API on both sides of the wire.
type Error struct {
	Message string `json:"error"`
	// Hint is what a person can do about it.
	Hint string `json:"hint,omitempty"`
	Code Code   `json:"code"`
	// Plan is the new plan. It belongs to CodePlanChanged.
	Plan *PlanAnswer `json:"plan,omitempty"`
	// Busy are the runs that have the nodes. It belongs to CodeBusy.
	Busy []Busy `json:"busy,omitempty"`
	// Locked has the age headers of a snapshot for which the request had no key.
	Locked []AgeHeader `json:"locked,omitempty"`

	// Cause is never sent.
	Cause error `json:"-"`
}

// Busy is a run with nodes that another run needs.
type Busy struct {
	Run     string   `json:"run"`
	Cluster string   `json:"cluster"`
	Nodes   []string `json:"nodes"`
	// Kind names the job, such as installation or reboot. It may be empty.
	Kind string `json:"kind,omitempty"`
}

// Error returns what went wrong, and what to do.
func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + "; " + e.Hint
}

// Unwrap returns the cause. It is not sent to clients.
func (e *Error) Unwrap() error { return e.Cause }

// Is makes errors with the same code equal for errors.Is.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// Invalid returns the error for a wrong request. The hint says what to write instead.
func Invalid(err error, hint string) *Error {
	return &Error{Code: CodeInvalid, Message: err.Error(), Hint: hint, Cause: err}
}

// NotFound returns the error for something that does not exist.
func NotFound(format string, args ...any) *Error {
	return &Error{Code: CodeNotFound, Message: fmt.Sprintf(format, args...)}
}

// Unavailable returns the error for something that this daemon cannot do now. The hint says what to
// do.
func Unavailable(err error, hint string) *Error {
	return &Error{Code: CodeUnavailable, Message: err.Error(), Hint: hint, Cause: err}
}

// PlanChanged returns the error for a run whose plan is no longer the confirmed one.
func PlanChanged(now PlanAnswer) *Error {
	return &Error{
		Code: CodePlanChanged, Message: "the plan has changed since it was confirmed",
		Hint: "review the new plan and confirm it", Plan: &now,
	}
}

// BusyWith returns the error for a run whose nodes belong to other runs at the moment.
func BusyWith(others ...Busy) *Error {
	texts, stop := make([]string, 0, len(others)), "provision stop"
	for _, o := range others {
		has := "is working on the cluster"
		if len(o.Nodes) > 0 {
			has = "has " + someOf(o.Nodes)
		}
		texts = append(texts, fmt.Sprintf("%s %s of %s %s", cmp.Or(o.Kind, "run"), o.Run, o.Cluster, has))
		stop = advice.Stop.Of(o.Cluster).String()
	}
	return &Error{
		Code: CodeBusy, Message: strings.Join(texts, "; "),
		Hint: "wait for it to finish, or stop it with `" + stop + "`", Busy: others,
	}
}

// someOf names as many nodes as fit on a line.
func someOf(nodes []string) string {
	const most = 8
	if len(nodes) <= most {
		return strings.Join(nodes, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(nodes[:most], ", "), len(nodes)-most)
}

// StatusOfCode has the HTTP status with which the server sends each error.
var StatusOfCode = map[Code]int{
	CodeInvalid: http.StatusBadRequest, CodeUnauthorized: http.StatusUnauthorized, CodeForbidden: http.StatusForbidden,
	CodeNotFound: http.StatusNotFound, CodeMethod: http.StatusMethodNotAllowed, CodeBusy: http.StatusConflict,
	CodePlanChanged: http.StatusConflict, CodeTooLarge: http.StatusRequestEntityTooLarge,
	CodeContentType: http.StatusUnsupportedMediaType, CodeTooMany: http.StatusTooManyRequests,
	CodeInternal: http.StatusInternalServerError, CodeUnavailable: http.StatusServiceUnavailable,
	CodeTimeout: http.StatusGatewayTimeout,
}

// Status returns the HTTP status of the error.
func (e *Error) Status() int { return cmp.Or(StatusOfCode[e.Code], http.StatusInternalServerError) }

func errNoCluster() error {
	return Invalid(errors.New("the request names no cluster"), "specify --cluster")
}

// maxReason is the maximum length of a hold's reason.
const maxReason = 1000

func checkReason(reason string) error {
	if utf8.RuneCountInString(reason) > maxReason {
		return Invalid(fmt.Errorf("the reason has more than %d characters", maxReason), "shorten it")
	}
	return nil
}
