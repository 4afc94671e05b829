package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// RejectedError means that the API server rejects some bootstrap manifests, and that a retry would not help. All other
// objects were applied, and none was pruned.
type RejectedError struct {
	// Reasons has one for each object.
	Reasons []string
}

func (e *RejectedError) Error() string { return strings.Join(e.Reasons, "; ") }

// rejection is an error that another attempt would not change.
type rejection struct{ error }

// applyFailure explains why an object was not applied. The answer may quote it, so a confidential one is not shown (I9).
func (c *Cluster) applyFailure(ctx context.Context, name string, confidential bool, err error) error {
	answer, answered := errors.AsType[*apierrors.StatusError](err)
	if !answered || apierrors.IsUnauthorized(err) {
		return c.failure(ctx, "apply "+name, err)
	}
	text := answer.ErrStatus.Message
	if confidential {
		text = withoutValues(answer.ErrStatus)
	}
	err = fmt.Errorf("apply %s: the Kubernetes API returned: %s", name, text)
	if apierrors.IsInvalid(answer) || apierrors.IsBadRequest(answer) || apierrors.IsRequestEntityTooLargeError(answer) || misfit.MatchString(answer.ErrStatus.Message) {
		return rejection{err}
	}
	return err
}

// manifestFailure is applyFailure for a bootstrap manifest. In a real run, "forbidden" may come from an API server that
// has just started. In a dry run, a new object may be refused only because what it needs was not created before it.
func (c *Cluster) manifestFailure(ctx context.Context, name string, secret, isNew, dryRun bool, answer error) error {
	name = "the bootstrap manifest " + name
	switch err := c.applyFailure(ctx, name, secret, answer); {
	case dryRun && isNew && (apierrors.IsNotFound(answer) || apierrors.IsForbidden(answer) || apierrors.IsBadRequest(answer)):
		return nil
	case dryRun && apierrors.IsForbidden(answer):
		return rejection{err}
	case apierrors.IsForbidden(answer):
		return fmt.Errorf("%w (%w)", err, ErrForbidden)
	default:
		return err
	}
}
