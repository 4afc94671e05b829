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

func (e *RejectedError) Error() string {
	text := strings.Join(e.Reasons, "; ")
	return strings.Replace(text, applyHint, "", strings.Count(text, applyHint)-1) // once is enough
}

// rejection is an error that another attempt would not change.
type rejection struct{ error }

// showsAnswer follows the command that repeats a request whose answer is not quoted.
const showsAnswer = "shows the full response, which may contain secrets"

const applyHint = " (`kubectl apply --server-side --dry-run=server` " + showsAnswer + ")"

// describeAnswer returns an answer of the API server about an object that was sent to it.
func describeAnswer(answer error, quotable bool) error {
	if quotable || !errors.As(answer, new(*apierrors.StatusError)) {
		return answer
	}
	return fmt.Errorf("%w%s", withoutValues(answer), applyHint)
}

// applyFailure explains why an object was not applied.
func (c *Cluster) applyFailure(ctx context.Context, name string, quotable bool, err error) error {
	answer, answered := errors.AsType[*apierrors.StatusError](err)
	if !answered || apierrors.IsUnauthorized(err) {
		return c.failure(ctx, "apply "+name, err)
	}
	err = fmt.Errorf("apply %s: the Kubernetes API returned: %s", name, describeAnswer(answer, quotable).Error())
	if apierrors.IsInvalid(answer) || apierrors.IsBadRequest(answer) || apierrors.IsRequestEntityTooLargeError(answer) || misfit.MatchString(answer.ErrStatus.Message) {
		return rejection{err}
	}
	return err
}

// manifestFailure is applyFailure for a bootstrap manifest, which is never public: it comes from a machine config (I9).
// In a real run, "forbidden" may come from an API server that has just started. In a dry run, a new object may be refused
// only because what it needs was not created before it.
func (c *Cluster) manifestFailure(ctx context.Context, name string, isNew, dryRun bool, answer error) error {
	name = "the bootstrap manifest " + name
	switch err := c.applyFailure(ctx, name, false, answer); {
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
