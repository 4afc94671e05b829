package standins

import (
	"encoding/json"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// These types are the part of admission.k8s.io/v1 that the webhook needs.
type (
	admissionReview struct {
		metav1.TypeMeta
		Request  *admissionRequest  `json:"request,omitempty"`
		Response *admissionResponse `json:"response,omitempty"`
	}
	admissionRequest struct {
		UID    types.UID `json:"uid"`
		Name   string    `json:"name"`
		DryRun bool      `json:"dryRun"`
		Object struct {
			DeleteOptions metav1.DeleteOptions `json:"deleteOptions"`
		} `json:"object"`
	}
	admissionResponse struct {
		UID     types.UID      `json:"uid"`
		Allowed bool           `json:"allowed"`
		Status  *metav1.Status `json:"status,omitempty"`
	}
)

// serveEviction follows pkg/virt-api/webhooks/validating-webhook/admitters/pod-eviction-admitter.go.
func (k *KubeVirt) serveEviction(w http.ResponseWriter, r *http.Request) {
	var review admissionReview
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil || review.Request == nil {
		http.Error(w, "this is no AdmissionReview", http.StatusBadRequest)
		return
	}

	denial := read(k.cluster, func() string { return k.judgeEviction(review.Request) })
	review.Response = &admissionResponse{UID: review.Request.UID, Allowed: denial == ""}
	if denial != "" {
		review.Response.Status = &metav1.Status{Code: http.StatusTooManyRequests, Message: denial}
	}

	review.Request = nil
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review)
}

// judgeEviction returns why a pod must stay, or "".
func (k *KubeVirt) judgeEviction(request *admissionRequest) string {
	pod := k.cluster.view.findPod(VMNamespace, request.Name)
	if pod == nil || pod.Status.Phase == corev1.PodSucceeded || hasFailed(pod) {
		return ""
	}

	if pod.Labels["kubevirt.io"] == "hotplug-disk" {
		return k.judgeHotplugPod(pod)
	}

	vm := k.findVM(pod.Annotations["kubevirt.io/domain"])
	if vm == nil || vm.Launcher == nil {
		return ""
	}

	evacuation := fmt.Sprintf("Eviction triggered evacuation of VMI %q", VMNamespace+"/"+vm.Name)
	switch {
	case vm.Strategy == LiveMigrate && vm.CannotMigrate:
		return fmt.Sprintf("VMI %s is configured with an eviction strategy but is not live-migratable", vm.Name)
	case vm.Strategy == "" || vm.CannotMigrate:
		return ""
	case vm.IsEvacuating:
		return "Evacuation in progress: " + evacuation
	case vm.Launcher.Name != pod.Name:
		return "Eviction request for target Pod"
	}

	vm.IsEvacuating = !request.DryRun && len(request.Object.DeleteOptions.DryRun) == 0
	return evacuation
}

func (k *KubeVirt) judgeHotplugPod(pod *corev1.Pod) string {
	owner := k.cluster.view.findPod(VMNamespace, pod.OwnerReferences[0].Name)
	if owner == nil || !isReady(owner) {
		return ""
	}

	return fmt.Sprintf("cannot evict hotplug pod: %s associated with running vmi: %s in namespace %s",
		pod.Name, owner.Annotations["kubevirt.io/domain"], VMNamespace)
}
