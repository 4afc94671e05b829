package kubernetes

import (
	"context"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// apiService has what is read of an APIService, whose own type is in another module.
type apiService struct {
	Spec struct {
		Group   string                  `json:"group"`
		Service *corev1.ObjectReference `json:"service"`
	} `json:"spec"`
}

var (
	apiServices   = kind[apiService]{Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"}
	services      = kind[corev1.Service](corev1.SchemeGroupVersion.WithResource("services"))
	talosAccounts = kind[metav1.PartialObjectMetadata]{
		Group: constants.ServiceAccountResourceGroup, Version: constants.ServiceAccountResourceVersion, Resource: constants.ServiceAccountResourcePlural,
	}
)

// MetricsPods names the pods that serve the Metrics API, as namespace/name.
func (c *Cluster) MetricsPods(ctx context.Context) (names []string, _ error) {
	all, err := apiServices.list(ctx, c, "")
	if err != nil {
		return nil, c.publicFailure(ctx, "list the APIServices", err)
	}
	i := slices.IndexFunc(all, func(a apiService) bool { return a.Spec.Group == "metrics.k8s.io" && a.Spec.Service != nil })
	if i < 0 {
		return nil, nil
	}
	backend := all[i].Spec.Service
	found, err := services.listIn(ctx, c, backend.Namespace, metav1.ListOptions{FieldSelector: metav1.ObjectNameField + "=" + backend.Name})
	if err != nil {
		return nil, c.publicFailure(ctx, "read the Service of the Metrics API", err)
	}
	if len(found) == 0 || len(found[0].Spec.Selector) == 0 {
		return nil, nil
	}
	serving, err := pods.listIn(ctx, c, backend.Namespace, metav1.ListOptions{LabelSelector: labels.Set(found[0].Spec.Selector).String()})
	if err != nil {
		return nil, c.publicFailure(ctx, "list the pods of the Metrics API", err)
	}
	for i := range serving {
		names = append(names, nameOf(&serving[i]))
	}
	return names, nil
}

// TalosconfigPods names the pods that mount the talosconfig of a Talos ServiceAccount, as namespace/name. Talos keeps that in a
// Secret of the same name, and rewrites it for a new CA (controllers/kubeaccess/serviceaccount/crd_controller.go).
func (c *Cluster) TalosconfigPods(ctx context.Context) (names []string, _ error) {
	accounts, err := talosAccounts.list(ctx, c, "")
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, c.publicFailure(ctx, "list the ServiceAccounts of Talos", err)
	}
	for _, account := range accounts {
		all, err := pods.listIn(ctx, c, account.Namespace, metav1.ListOptions{})
		if err != nil {
			return nil, c.publicFailure(ctx, "list the pods in "+account.Namespace, err)
		}
		for i := range all {
			if pod := &all[i]; !finished(pod) && mountsSecret(pod, func(name string) bool { return name == account.Name }) {
				names = append(names, nameOf(pod))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func mountsSecret(pod *corev1.Pod, matches func(name string) bool) bool {
	projects := func(p corev1.VolumeProjection) bool { return p.Secret != nil && matches(p.Secret.Name) }
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Secret != nil && matches(v.Secret.SecretName) || v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, projects)
	})
}
