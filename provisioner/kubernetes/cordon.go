package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
)

// These annotations mark a node that this program cordoned. One request changes the annotations and the
// cordon together. So they are right even if the program is killed.
const (
	annotationBy     = "provision.talos/cordoned-by"
	annotationReason = "provision.talos/cordoned-because"
)

// Cordon makes a node unschedulable, and marks it with the run and the reason. For a marked node, it
// only updates these. If somebody else has cordoned the node, Cordon changes nothing and returns false
// (rancher/system-upgrade-controller#341).
func (c *Cluster) Cordon(ctx context.Context, node, run, reason string) (marked bool, err error) {
	err = c.change(ctx, "cordon the node "+node, node, func(n *corev1.Node) map[string]any {
		if marked = cordonedByUs(n) || !n.Spec.Unschedulable; !marked {
			return nil
		}
		if n.Spec.Unschedulable && n.Annotations[annotationBy] == run && n.Annotations[annotationReason] == reason {
			return nil
		}
		return patch(n, true, map[string]any{annotationBy: run, annotationReason: reason})
	})
	return marked && err == nil, err
}

// Uncordon removes the mark and the cordon of Cordon. It does nothing if the node has no mark, or does
// not exist any more.
func (c *Cluster) Uncordon(ctx context.Context, node string) error {
	err := c.change(ctx, "uncordon the node "+node, node, func(n *corev1.Node) map[string]any {
		if _, marked := n.Annotations[annotationBy]; !marked {
			return nil
		}
		// If somebody else cordoned the node later, only the mark is removed.
		keep := n.Spec.Unschedulable && !cordonedByUs(n)
		return patch(n, keep, map[string]any{annotationBy: nil, annotationReason: nil})
	})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// cordonedByUs reports whether this program cordoned the node. The mark is not enough, because a person
// may have uncordoned the node and cordoned it again. Therefore managedFields decides, which says who
// wrote a field last.
func cordonedByUs(n *corev1.Node) bool {
	if _, marked := n.Annotations[annotationBy]; !marked || !n.Spec.Unschedulable {
		return false
	}
	ownerKnown := false
	for _, entry := range n.ManagedFields {
		var fields struct {
			Spec map[string]any `json:"f:spec"`
		}
		if json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		if _, owns := fields.Spec["f:unschedulable"]; !owns {
			continue
		}
		if entry.Manager == manager {
			return true
		}
		ownerKnown = true
	}
	return !ownerKnown
}

// patch returns a merge patch that only applies to this version of the node.
func patch(n *corev1.Node, unschedulable bool, annotations map[string]any) map[string]any {
	spec := map[string]any{"unschedulable": nil}
	if unschedulable {
		spec["unschedulable"] = true
	}
	return map[string]any{
		"metadata": map[string]any{"uid": n.UID, "resourceVersion": n.ResourceVersion, "annotations": annotations},
		"spec":     spec,
	}
}

// conflictPause is the time between two attempts to change a node. It is much shorter than the timeout
// of a call, and does not overload an API server.
const conflictPause = 50 * time.Millisecond

// change reads a node and patches it. If somebody else changes the node in between, it tries again until
// the timeout. The number of attempts has no limit, because kubelets and controllers write to nodes all
// the time.
func (c *Cluster) change(ctx context.Context, what, node string, patch func(*corev1.Node) map[string]any) error {
	var conflict error
	err := wait.PollUntilContextTimeout(ctx, conflictPause, c.timeout, true, func(ctx context.Context) (bool, error) {
		err := c.tryChange(ctx, node, patch)
		if apierrors.IsConflict(err) {
			conflict = err
			return false, nil
		}
		return err == nil, err
	})
	switch {
	case err == nil:
		return nil
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrNoNode, err)
	case conflict != nil && isTimeout(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrBusy, conflict)
	}
	return c.publicFailure(ctx, what, err)
}

// isTimeout reports whether the time of the call is over. The rate limiter of the client fails earlier
// if the request would have to wait for too long. It has no error value to compare with.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "would exceed context deadline")
}

// tryChange reads a node and patches it once. If patch returns nil, it changes nothing.
func (c *Cluster) tryChange(ctx context.Context, node string, patch func(*corev1.Node) map[string]any) error {
	n, err := nodes.get(ctx, c, "", node)
	if err != nil {
		return err
	}
	body := patch(n)
	if body == nil {
		return nil
	}
	text, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("write the patch: %w", err)
	}
	_, err = nodes.in(c, "").Patch(ctx, node, types.MergePatchType, text, metav1.PatchOptions{FieldManager: manager})
	return err
}
