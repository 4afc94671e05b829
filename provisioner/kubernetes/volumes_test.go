package kubernetes

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func attachment(name, node string, attached bool) *storagev1.VolumeAttachment {
	return &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: "csi-" + name},
		Spec:       storagev1.VolumeAttachmentSpec{Attacher: "rbd.example", NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &name}},
		Status:     storagev1.VolumeAttachmentStatus{Attached: attached},
	}
}

func pvc(name, volume string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume},
	}
}

// Static pods and the pods of a DaemonSet stay on a drained node, and their volumes with them.
func TestVolumesOfPodsThatStayAreNotWaitedFor(t *testing.T) {
	t.Parallel()
	stays := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "proxy"},
		Spec: corev1.PodSpec{NodeName: "silo-1", Volumes: []corev1.Volume{
			{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}},
			{Name: "scratch", VolumeSource: corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}},
			{Name: "lost", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "lost"}}},
		}},
	}
	c := serveObjects(t, map[string][]metav1.Object{
		"pods":                   {stays},
		"persistentvolumeclaims": {pvc("data", "pv-data"), pvc("proxy-scratch", "pv-scratch"), pvc("db-0", "pv-17")},
		"daemonsets":             nil,
		"volumeattachments": {
			attachment("pv-data", "silo-1", true), attachment("pv-scratch", "silo-1", true), attachment("pv-17", "silo-1", true),
			attachment("pv-16", "silo-1", false), attachment("pv-elsewhere", "silo-2", true),
		},
	})
	got, err := c.Attached(t.Context(), "silo-1")
	if diff := cmp.Diff([]string{"pv-17 (rbd.example)"}, got); diff != "" || err != nil {
		t.Errorf("error %v, volumes (-want +got):\n%s", err, diff)
	}
}
