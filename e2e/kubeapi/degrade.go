package kubeapi

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DegradeDaemonSet reports that no pod of a DaemonSet is Ready, until its template changes.
func (a *API) DegradeDaemonSet(ctx context.Context, namespace, name string) error {
	sets := a.Client.AppsV1().DaemonSets(namespace)
	set, err := sets.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if set.Status.ObservedGeneration != set.Generation {
		return fmt.Errorf("the DaemonSet %s has no current status yet", name)
	}
	set.Status.NumberReady = 0
	set.Status.NumberAvailable = 0
	_, err = sets.UpdateStatus(ctx, set, metav1.UpdateOptions{})
	return err
}
