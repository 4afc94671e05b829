package standins

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/support/kubeapps"
)

// The names of the attacher's objects. The product does not know its driver.
const (
	AttacherDriver     = "disks.example.test"
	AttacherNamespace  = "disks"
	LeftoverAttachment = "csi-leftover"
)

// AttacherOptions are the settings for StartAttacher.
type AttacherOptions struct {
	// Clients is how many pods of the Deployment "client" share the one ReadWriteOnce volume.
	Clients int
	// Node is where they start.
	Node string
	// HasLeftover gives that node the attachment of a deleted volume.
	HasLeftover bool
}

// attacher follows pkg/controller/csi_handler.go of github.com/kubernetes-csi/external-attacher. Kubernetes' own
// controller makes and deletes the attachments.
type attacher struct {
	cluster *Cluster
	// attachedTo has the nodes of the volume.
	attachedTo []string
}

// StartAttacher runs the controller of a CSI driver as a Deployment, and returns when the clients have their volume.
func (c *Cluster) StartAttacher(t testing.TB, o AttacherOptions) {
	t.Helper()
	a := &attacher{cluster: c}
	t.Cleanup(func() { poll(t, "the removal of the attachments", a.removeAttachments) })

	c.addDriver(t, AttacherDriver)
	c.manageVolumesOfNodes(t)
	c.Apps.Set(AttacherNamespace, a.behave)
	c.run(t, &operator{namespace: AttacherNamespace, manifest: loadManifest(t, "attacher.yaml"), state: o, step: a.step})
	c.AwaitReady(t, AttacherNamespace, 1+o.Clients)

	if o.HasLeftover {
		poll(t, "the deletion of the leftover", func(ctx context.Context) error {
			return c.client.Resource(storageResource("volumeattachments")).Delete(ctx, LeftoverAttachment, metav1.DeleteOptions{})
		})
		c.AwaitRound(t)
	}
}

// manageVolumesOfNodes sets the annotation with which a kubelet leaves attachments to the controller.
func (c *Cluster) manageVolumesOfNodes(t testing.TB) {
	t.Helper()
	patch := []byte(`{"metadata": {"annotations": {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}}}`)

	for _, node := range read(c, func() view { return c.view }).nodes {
		if _, err := c.api.Client.CoreV1().Nodes().Patch(t.Context(), node.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

// behave starts a client only where its volume is.
func (a *attacher) behave(pod *corev1.Pod, _ int) kubeapps.State {
	hasVolume := func() bool { return slices.Contains(a.attachedTo, pod.Spec.NodeName) }
	if len(pod.Spec.Volumes) > 0 && !read(a.cluster, hasVolume) {
		return kubeapps.Creating
	}

	return kubeapps.Ready
}

// step ignores errors, because the next round repeats what has failed.
func (a *attacher) step(ctx context.Context, v view) {
	attachments, err := a.listAttachments(ctx)
	if err != nil {
		return
	}

	a.attachedTo = nil
	hasController := v.findServing(AttacherNamespace, labels.Set{"app": "csi-controller"}) != nil
	for _, at := range attachments {
		if hasController {
			_ = a.handle(ctx, at)
		}
		if at.Status.Attached && at.DeletionTimestamp == nil && at.Name != LeftoverAttachment {
			a.attachedTo = append(a.attachedTo, at.Spec.NodeName)
		}
	}
}

func (a *attacher) handle(ctx context.Context, at storagev1.VolumeAttachment) error {
	name, isDeleted := at.Name, at.DeletionTimestamp != nil

	switch {
	case !isDeleted && len(at.Finalizers) == 0:
		return a.patch(ctx, name, `{"metadata": {"finalizers": ["external-attacher/disks-example-test"]}}`)
	case !isDeleted && !at.Status.Attached:
		return a.patch(ctx, name, `{"status": {"attached": true}}`, "status")
	case isDeleted && at.Name != LeftoverAttachment:
		return a.patch(ctx, name, `{"metadata": {"finalizers": null}}`)
	case isDeleted && at.Status.DetachError == nil:
		return a.patch(ctx, name, `{"status": {"attached": true, "detachError": {"message": "persistentvolume \"deleted\" not found"}}}`, "status")
	default:
		return nil
	}
}

func (a *attacher) patch(ctx context.Context, name, patch string, subresources ...string) error {
	attachments := a.cluster.client.Resource(storageResource("volumeattachments"))
	_, err := attachments.Patch(ctx, name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresources...)

	return err
}

func (a *attacher) listAttachments(ctx context.Context) ([]storagev1.VolumeAttachment, error) {
	body, err := a.cluster.api.Client.CoreV1().RESTClient().Get().AbsPath("/apis/storage.k8s.io/v1/volumeattachments").DoRaw(ctx)
	if err != nil {
		return nil, err
	}

	var list storagev1.VolumeAttachmentList
	err = json.Unmarshal(body, &list)

	return list.Items, err
}

// removeAttachments fails until Kubernetes has deleted them all.
func (a *attacher) removeAttachments(ctx context.Context) error {
	attachments, err := a.listAttachments(ctx)
	if err != nil || len(attachments) == 0 {
		return err
	}

	for _, at := range attachments {
		_ = a.patch(ctx, at.Name, `{"metadata": {"finalizers": null}}`)
	}

	return fmt.Errorf("%d are left", len(attachments))
}
