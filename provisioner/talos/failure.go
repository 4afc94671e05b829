package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lost are the codes after which it is not known whether the node executed the request.
var lost = map[codes.Code]bool{
	codes.Unavailable: true, codes.DeadlineExceeded: true, codes.Canceled: true, codes.Aborted: true, codes.Internal: true,
}

// kinds are the meanings of the other codes for all calls.
var kinds = map[codes.Code]error{
	codes.PermissionDenied: ErrNotAuthorized,
	codes.Unimplemented:    ErrNotSupported,
}

// Unanswered reports whether the inspection has timed out or lost its connection. That says nothing about the node, unlike a refusal.
func (r Running) Unanswered() bool {
	isCut := errors.Is(r.Err, io.EOF) || errors.Is(r.Err, syscall.ECONNRESET) || errors.Is(r.Err, syscall.ECONNREFUSED)
	code := status.Code(r.Err)

	return isTimeout(r.Err) || isCut || code == codes.DeadlineExceeded || code == codes.Unavailable
}

// callError explains a failed call. It contains the node's message, so a call that sends a machine config, or acts on
// its values, must pass the error through a redactor first (I9).
func callError(ctx context.Context, what, host string, err error) error {
	err = rewriteStatus(err, withoutCredentials)
	s := status.Convert(err)
	switch kind := kinds[s.Code()]; {
	case ctx.Err() != nil:
		return fmt.Errorf("%s of %s timed out or was interrupted; retry: %w", what, host, context.Cause(ctx))
	case kind != nil:
		return fmt.Errorf("%s of %s: %s: %w", what, host, s.Message(), kind)
	case s.Code() == codes.Unavailable:
		return fmt.Errorf("%s of %s: the connection closed because the node is shutting down or its service is restarting; retry: %w", what, host, err)
	case s.Code() == codes.Unknown, s.Code() == codes.FailedPrecondition, s.Code() == codes.InvalidArgument:
		return fmt.Errorf("%s of %s: the node returned: %s", what, host, s.Message())
	default:
		return fmt.Errorf("%s of %s: %w", what, host, err)
	}
}

// changeError is callError for calls that change the node.
func changeError(ctx context.Context, what, host string, err error) error {
	if lost[status.Code(err)] {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("%s of %s: %w; check the node before retrying: %w", what, host, ErrOutcomeUnknown, err)
	}
	return callError(ctx, what, host, err)
}

// rewriteStatus changes the message of a node's error, and keeps its code.
func rewriteStatus(err error, change func(string) string) error {
	if s, fromNode := status.FromError(err); fromNode && change(s.Message()) != s.Message() {
		return status.Error(s.Code(), change(s.Message()))
	}
	return err
}
