package kubernetes

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Attached returns the volumes that must still be detached from a drained node, each with its driver.
// The volumes of pods that stay on the node do not count.
func (c *Cluster) Attached(ctx context.Context, node string) ([]string, error) {
	inUse, err := c.volumesInUse(ctx, node)
	if err != nil {
		return nil, err
	}
	attachments, err := volumeAttachments.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the VolumeAttachments", err)
	}
	var volumes []string
	for i := range attachments {
		a := &attachments[i]
		if a.Spec.NodeName != node || !a.Status.Attached {
			continue
		}
		name := a.Name // an inline volume of a pod has no name of its own
		if a.Spec.Source.PersistentVolumeName != nil {
			name = *a.Spec.Source.PersistentVolumeName
		}
		if !inUse[name] {
			volumes = append(volumes, fmt.Sprintf("%s (%s)", name, a.Spec.Attacher))
		}
	}
	slices.Sort(volumes)
	return volumes, nil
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
