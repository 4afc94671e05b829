package kubeapi

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// LocalVolume is a PersistentVolume on one node, which is bound to a claim.
type LocalVolume struct {
	Namespace, Claim string
	Node, Path       string
}

// AddLocalVolume also sets the phase, because no controller may run that would.
func (a *API) AddLocalVolume(ctx context.Context, v LocalVolume) error {
	onNode := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{v.Node}}
	terms := []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{onNode}}}
	volume := corev1.PersistentVolume{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolume"},
		ObjectMeta: metav1.ObjectMeta{Name: v.Namespace + "-" + v.Claim},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			ClaimRef:               &corev1.ObjectReference{Namespace: v.Namespace, Name: v.Claim},
			PersistentVolumeSource: corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: v.Path}},
			NodeAffinity:           &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}},
		},
	}

	body, err := json.Marshal(volume)
	if err != nil {
		return err
	}

	const path = "/api/v1/persistentvolumes"

	client := a.Client.CoreV1().RESTClient()
	err = client.Post().AbsPath(path).SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()
	if err == nil {
		bound := []byte(`{"status": {"phase": "Bound"}}`)
		err = client.Patch(types.MergePatchType).AbsPath(path, volume.Name, "status").Body(bound).Do(ctx).Error()
	}
	if err != nil {
		return fmt.Errorf("add the volume %s: %w", volume.Name, err)
	}

	return nil
}
