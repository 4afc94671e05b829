package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Attached returns the volumes that must still be detached from a drained node, each with its driver.
// The volumes of pods that stay on the node do not count, nor do those that failed to detach before its cordon.
func (c *Cluster) Attached(ctx context.Context, node string) ([]string, error) {
	inUse, err := c.volumesInUse(ctx, node)
	if err != nil {
		return nil, err
	}
	attachments, err := volumeAttachments.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the VolumeAttachments", err)
	}
	var cordoned time.Time
	if slices.ContainsFunc(attachments, func(a storagev1.VolumeAttachment) bool { return a.Status.DetachError != nil }) {
		cordoned = c.readCordonTime(ctx, node)
	}
	var volumes []string
	for i := range attachments {
		a := &attachments[i]
		if a.Spec.NodeName != node || !a.Status.Attached || isStuckBefore(a, cordoned) {
			continue
		}
		if !inUse[volumeNameOf(a)] {
			volumes = append(volumes, describeAttachment(a))
		}
	}
	slices.Sort(volumes)
	return volumes, nil
}

// isStuckBefore reports whether an attachment fails to detach, and was due before a time. That of a deleted volume can stay
// for ever (kubernetes-csi/external-attacher#235).
func isStuckBefore(a *storagev1.VolumeAttachment, t time.Time) bool {
	return a.Status.DetachError != nil && a.DeletionTimestamp != nil && a.DeletionTimestamp.Time.Before(t)
}

func volumeNameOf(a *storagev1.VolumeAttachment) string {
	if name := a.Spec.Source.PersistentVolumeName; name != nil {
		return *name
	}

	return a.Name // an inline volume of a pod has no name of its own
}

func describeAttachment(a *storagev1.VolumeAttachment) string {
	if failed := a.Status.DetachError; failed != nil {
		return fmt.Sprintf("%s (%s, VolumeAttachment %s: %s)", volumeNameOf(a), a.Spec.Attacher, a.Name, shorten(failed.Message))
	}

	return fmt.Sprintf("%s (%s)", volumeNameOf(a), a.Spec.Attacher)
}

// findStuckAttachments describes the attachments on some nodes that fail to detach.
func (c *Cluster) findStuckAttachments(ctx context.Context, nodes []string) (stuck []string) {
	_ = volumeAttachments.each(ctx, c, "", metav1.ListOptions{}, func(a *storagev1.VolumeAttachment) { // the plan only loses a note
		if slices.Contains(nodes, a.Spec.NodeName) && a.Status.DetachError != nil {
			stuck = append(stuck, describeAttachment(a))
		}
	})

	return stuck
}

// isSingleNodeClaim is false if the claim cannot be read.
func (c *Cluster) isSingleNodeClaim(ctx context.Context, namespace, name string) bool {
	claim, err := volumeClaims.get(ctx, c, namespace, name)
	if err != nil {
		return false
	}

	modes := claim.Spec.AccessModes

	return !slices.Contains(modes, corev1.ReadWriteMany) && !slices.Contains(modes, corev1.ReadOnlyMany)
}

// volumesInUse returns the persistent volumes of the pods on a node.
func (c *Cluster) volumesInUse(ctx context.Context, node string) (map[string]bool, error) {
	s, err := c.snapshot(ctx, node)
	if err != nil {
		return nil, err
	}
	inUse := map[string]bool{}
	for i := range s.pods {
		pod := &s.pods[i]
		for _, name := range claimsOf(pod) {
			claim, err := volumeClaims.get(ctx, c, pod.Namespace, name)
			if apierrors.IsNotFound(err) {
				continue
			}
			if err != nil {
				return nil, c.publicFailure(ctx, "read the PersistentVolumeClaim "+pod.Namespace+"/"+name, err)
			}
			inUse[claim.Spec.VolumeName] = true
		}
	}
	return inUse, nil
}

func claimsOf(pod *corev1.Pod) []string {
	var names []string
	for _, volume := range pod.Spec.Volumes {
		switch {
		case volume.PersistentVolumeClaim != nil:
			names = append(names, volume.PersistentVolumeClaim.ClaimName)
		case volume.Ephemeral != nil:
			names = append(names, pod.Name+"-"+volume.Name) // Kubernetes gives the claim this name
		}
	}
	return names
}
