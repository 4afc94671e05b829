package kubernetes

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ResetExtensionCAs makes aggregated API servers stop trusting the client and aggregator CAs that the API servers have dropped.
// It deletes the ConfigMap from which they read them. The API servers only ever add CAs to it, and create it again at once
// (kubernetes, pkg/controlplane/controller/clusterauthenticationtrust).
func (c *Cluster) ResetExtensionCAs(ctx context.Context) error {
	const name = "extension-apiserver-authentication"
	err := configMaps.in(c, metav1.NamespaceSystem).Delete(ctx, name, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return c.publicFailure(ctx, "delete the ConfigMap "+name, err)
	}
	return nil
}
