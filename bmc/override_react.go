package bmc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// react decides what to try after a refusal. An error ends the change.
func (a *attempt) react(ctx context.Context, err error, body bootBody, tagged bool) error {
	r, ok := errors.AsType[*refusal](err)
	if ok || a.last == nil { // the BMC's own message says more than a timeout
		a.last = err
	}
	switch {
	case errors.Is(err, ErrUnauthorized), errors.Is(err, ErrLicence), errors.Is(err, ErrNotPermitted), errors.Is(err, ErrClosed), untrustworthy(err):
		return err
	case ok && r.status == http.StatusForbidden: // the account lacks the right, so nothing else will work either
		return fmt.Errorf("%w: %w", ErrOverrideRefused, err)
	case !ok && !errors.Is(err, ErrUnreachable):
		return a.interrupted(err)
	case !ok: // no answer: the next step reads the result
		return a.wait(ctx)
	}
	return a.reactTo(ctx, r, body, tagged)
}

// reactTo is react for a refusal.
func (a *attempt) reactTo(ctx context.Context, r *refusal, body bootBody, tagged bool) error {
	switch {
	case r.status == http.StatusPreconditionRequired || r.says("PreconditionHeaderMissing", "PreconditionRequired"):
		if tagged || a.star {
			a.tag++
		} else {
			a.tag, a.star = 0, true
		}
	case r.status == http.StatusPreconditionFailed || r.says("PreconditionFailed"):
		a.tag++
	case r.says("UnableToModifyDuringSystemPOST"):
		return a.awaitEndOfPOST(ctx, r)
	case r.busy():
		a.writes-- // the time of the operation limits this
		return a.waitFor(ctx, r.after)
	case r.failedInside():
		a.countServerError(r)
		return a.wait(ctx)
	case r.says("OperationSupportedInFutureStateURI"):
		a.nextResource()
		a.full = true
	case body.URI != "" && r.mentions("HttpBootUri"):
		a.nextResource()
	case body.Mode == "" && !a.needsMode && r.mentions("BootSourceOverrideMode"):
		a.needsMode, a.body = true, 0
	case body.Mode != "":
		a.modeRefused = r
		a.body++
	case r.says("PropertyNotWritable") && !a.once, r.status == http.StatusMethodNotAllowed, r.status == http.StatusNotFound:
		a.nextResource()
	default:
		a.body++
	}
	return nil
}

// countServerError goes on to the next body after a repeated 500, which is how some BMCs refuse a value.
// The first body follows the last, because the fault may still be a passing one.
func (a *attempt) countServerError(r *refusal) {
	if r.status != http.StatusInternalServerError {
		return
	}
	a.serverErrors++
	if a.serverErrors >= maxServerErrors {
		a.body = (a.body + 1) % a.bodyCount
	}
}

// reactToUnkept decides what to try after a body was accepted, but is not shown.
func (a *attempt) reactToUnkept(sent bootBody, bodies []bootBody) {
	a.unkept = true
	choseOtherMode := sent.Mode == "" && otherMode(a.now.Mode, a.want.mode)
	if choseOtherMode && !a.needsMode && a.modeRefused == nil {
		a.needsMode = true
		a.body = 0
		return
	}
	for a.body++; a.body < len(bodies); a.body++ {
		if a.saysMore(sent, bodies[a.body]) {
			return
		}
	}
	a.nextResource()
}

// awaitEndOfPOST waits only for a short time, because POST never ends on a machine with nothing to
// boot. If the machine is off, its BMC has not caught up yet, and gets all the time of the operation.
func (a *attempt) awaitEndOfPOST(ctx context.Context, r *refusal) error {
	a.writes--
	if a.postWaits++; a.postWaits > maxPOSTWaits && !a.off {
		return fmt.Errorf("%w: %w: %w", ErrOverrideRefused, ErrMustBeOff, r)
	}
	return a.waitFor(ctx, r.after)
}

// busy reports whether the BMC may accept the same request later. This is not the case for an error
// inside of a successful answer.
func (r *refusal) busy() bool {
	if r.withSuccess() {
		return false
	}
	return r.status == http.StatusServiceUnavailable || r.status == http.StatusConflict ||
		r.status == http.StatusTooManyRequests || r.says(notReady...) || r.says("InvalidOperationForSystemState", "ResourceInUse")
}

// onlyWarned reports whether a write was kept, although its successful answer had messages like an error's.
func (a *attempt) onlyWarned(ctx context.Context, path string, err error) bool {
	if r, ok := errors.AsType[*refusal](err); !ok || !r.withSuccess() {
		return false
	}
	kept, _ := a.shows(ctx, path) // if it cannot be read, it counts as refused
	return kept
}

// withSuccess reports whether the messages came with the status of a success. They may be only warnings.
func (r *refusal) withSuccess() bool { return answer{status: r.status}.ok() }

// failedInside reports whether the BMC knows the request, and had an error of its own.
func (r *refusal) failedInside() bool {
	return r.status >= 500 && r.status != http.StatusNotImplemented
}

func (a *attempt) wait(ctx context.Context) error { return a.waitFor(ctx, 0) }

// waitFor is wait, or longer if the BMC asked for it.
func (a *attempt) waitFor(ctx context.Context, after time.Duration) error {
	if err := sleep(ctx, max(a.c.cfg.Timeouts.Poll, after)); err != nil {
		return a.interrupted(err)
	}
	return nil
}

// interrupted says that the change was stopped in the middle, and why.
func (a *attempt) interrupted(err error) error {
	switch {
	case a.writes == 0 && a.last == nil:
		return err
	case a.last == nil:
		return fmt.Errorf("it was sent, but could not be read back and may be in effect: %w", err)
	case errors.Is(err, errGaveUp):
		return fmt.Errorf("%w: %w; last: %w", ErrOverrideRefused, err, a.last)
	}
	return fmt.Errorf("%w; last: %w; the override may be in effect", err, a.last)
}
